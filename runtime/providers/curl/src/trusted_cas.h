// TrustedCas is one file with all CAs of the machine, which has them in a bundle and in a folder. If it
// is given a folder, libcurl parses the bundle again for each connection (lib/vtls/openssl.c,
// cache_criteria_met), on the thread of all transfers.
//
// Thread-safe. The constructor blocks the thread while it reads the files.

#ifndef QUERN_RUNTIME_PROVIDERS_CURL_SRC_TRUSTED_CAS_H_
#define QUERN_RUNTIME_PROVIDERS_CURL_SRC_TRUSTED_CAS_H_

#include <string>

#include "quern/runtime/internal/fd.h"

namespace quern::fetch {

struct CaFiles {
  std::string bundle;
  std::string folder;  // with the names that openssl-rehash(1) gives
};

// Returns the defaults of libcurl. Either may be empty.
CaFiles DefaultCaFiles();

class TrustedCas {
 public:
  explicit TrustedCas(const CaFiles& files);

  // Returns the bundle, or a file in memory that adds the other CAs of the folder. Returns "" if
  // there is no bundle or no such file can be made; libcurl then needs its defaults.
  const std::string& file() const { return file_; }

 private:
  internal::Fd merged_;
  std::string file_;
};

}  // namespace quern::fetch

#endif  // QUERN_RUNTIME_PROVIDERS_CURL_SRC_TRUSTED_CAS_H_
