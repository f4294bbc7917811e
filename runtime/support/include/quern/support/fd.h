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

#include "quern/runtime/internal/fd.h"

namespace quern::support {

// Installed headers need the class, too.
using Fd = ::quern::internal::Fd;

// Returns the same file under a descriptor above 2. In a process that has closed its standard
// streams, newly opened files get their numbers, and would be mistaken for input or output.
inline Fd AboveStandardStreams(Fd fd) {
  if (!fd.valid() || fd.get() > STDERR_FILENO) return fd;
  return Fd(::fcntl(fd.get(), F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
}

}  // namespace quern::support

#endif  // QUERN_SUPPORT_FD_H_
