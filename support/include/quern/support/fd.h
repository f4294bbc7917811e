// Fd owns a file descriptor and closes it. A negative number stands for none.
//
//   Fd file(::open(path, O_RDONLY | O_CLOEXEC));
//   if (!file.valid()) return ErrorOf(errno);
//
// Owner only.

#ifndef QUERN_SUPPORT_FD_H_
#define QUERN_SUPPORT_FD_H_

#include <fcntl.h>
#include <unistd.h>

#include <utility>

namespace quern::support {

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

// Returns the same file under a descriptor above 2. In a process that has closed its standard
// streams, newly opened files get their numbers, and would be mistaken for input or output.
inline Fd AboveStandardStreams(Fd fd) {
  if (!fd.valid() || fd.get() > STDERR_FILENO) return fd;
  return Fd(::fcntl(fd.get(), F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
}

}  // namespace quern::support

#endif  // QUERN_SUPPORT_FD_H_
