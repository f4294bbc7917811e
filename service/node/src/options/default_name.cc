#include "options/default_name.h"

#include <unistd.h>

#include "quern/remoting/security.h"
#include "quern/runtime/random.h"

namespace quern::internal {

std::string DefaultName(const std::string& certificate_file) {
  if (!certificate_file.empty()) {
    const auto identity = remoting::IdentityInFile(certificate_file);  // an error is found later
    if (identity.ok() && !identity->name.empty()) return identity->name;
  }
  char host[256] = {};
  gethostname(host, sizeof host - 1);
  std::string name = *host == '\0' ? "node" : host;
  name += '-';
  for (int i = 0; i < 6; ++i) name += "0123456789abcdef"[SystemRandom().Below(16)];
  return name;
}

}  // namespace quern::internal
