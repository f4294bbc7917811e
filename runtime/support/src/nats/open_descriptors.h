// Visits the descriptors of this process, to find a socket that a library does not show. Thread-safe.

#ifndef QUERN_SUPPORT_SRC_NATS_OPEN_DESCRIPTORS_H_
#define QUERN_SUPPORT_SRC_NATS_OPEN_DESCRIPTORS_H_

#include <dirent.h>

#include <cstdlib>

namespace quern::support {

// Calls `visit` with each open descriptor. Does nothing without /proc.
template <typename Visit>
void ForEachDescriptor(Visit visit) {
  DIR* const descriptors = ::opendir("/proc/self/fd");
  if (descriptors == nullptr) return;
  while (const dirent* const entry = ::readdir(descriptors)) {
    if (entry->d_name[0] != '.') visit(static_cast<int>(std::strtol(entry->d_name, nullptr, 10)));
  }
  ::closedir(descriptors);
}

}  // namespace quern::support

#endif  // QUERN_SUPPORT_SRC_NATS_OPEN_DESCRIPTORS_H_
