// Fd owns a file descriptor and closes it. A negative number stands for none.
//
// Owner only.

#ifndef QUERN_RUNTIME_INTERNAL_FD_H_
#define QUERN_RUNTIME_INTERNAL_FD_H_

#include <unistd.h>

#include <utility>

namespace quern::internal {

class Fd {
 public:
  Fd() = default;
  explicit Fd(int fd) : fd_(fd) {}
  Fd(Fd&& other) noexcept : fd_(other.release()) {}
  Fd& operator=(Fd&& other) noexcept {
    const Fd former(std::exchange(fd_, other.release()));
    return *this;
  }
  ~Fd() {
    if (valid()) ::close(fd_);
  }

  int get() const { return fd_; }
  bool valid() const { return fd_ >= 0; }
  int release() { return std::exchange(fd_, -1); }

 private:
  int fd_ = -1;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_FD_H_
