// A file descriptor with one owner.

#ifndef QUERN_CLUSTER_SRC_UNIQUE_FD_H_
#define QUERN_CLUSTER_SRC_UNIQUE_FD_H_

#include <utility>

namespace quern::cluster {

class UniqueFd {
 public:
  explicit UniqueFd(int fd = -1) : fd_(fd) {}
  UniqueFd(UniqueFd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  UniqueFd& operator=(UniqueFd&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~UniqueFd();

  int get() const { return fd_; }

 private:
  int fd_;
};

// Returns the same file under a descriptor above 2. In a process that has closed its standard
// streams, newly opened files get their numbers, and a child would mistake them for its input or
// output.
UniqueFd AboveStandardStreams(UniqueFd fd);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_UNIQUE_FD_H_
