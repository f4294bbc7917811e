#include "own_file.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "quern/support/private_files.h"

namespace quern::internal {

// Opens the file under the lock, so that no child is forked before the file is registered.
OwnFile::OwnFile(const std::string& path) {
  All& all = Registered();
  absl::MutexLock lock(&all.mutex);
  fd_ = open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, support::kPrivateFileMode);
  if (fd_ < 0) {
    fd_ = -errno;
  } else {
    all.files.push_back(this);
  }
}

OwnFile::~OwnFile() {
  All& all = Registered();
  absl::MutexLock lock(&all.mutex);
  if (fd_ < 0) return;
  std::erase(all.files, this);
  // A child that was made without fork() may have inherited the descriptor.
  flock(fd_, LOCK_UN);
  close(fd_);
}

OwnFile::All& OwnFile::Registered() {
  static const int registered = [] {
    all_ = new All;
    return pthread_atfork(&BeforeFork, &InParent, &InChild);
  }();
  (void)registered;
  return *all_;
}

// The child needs a new list: the lock of the old one may refer to threads that do not exist here.
void OwnFile::InChild() ABSL_NO_THREAD_SAFETY_ANALYSIS {
  for (OwnFile* file : all_->files) close(std::exchange(file->fd_, -1));
  all_ = new All;
}

}  // namespace quern::internal
