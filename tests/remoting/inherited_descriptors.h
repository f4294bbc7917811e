// Shows which descriptors a program would inherit from this process.

#ifndef QUERN_TESTS_REMOTING_INHERITED_DESCRIPTORS_H_
#define QUERN_TESTS_REMOTING_INHERITED_DESCRIPTORS_H_

#include <fcntl.h>

#include <set>

namespace quern {

inline std::set<int> InheritedDescriptors() {
  std::set<int> inherited;
  for (int fd = 0; fd < 4096; ++fd) {
    if (::fcntl(fd, F_GETFD) == 0) inherited.insert(fd);
  }
  return inherited;
}

}  // namespace quern

#endif  // QUERN_TESTS_REMOTING_INHERITED_DESCRIPTORS_H_
