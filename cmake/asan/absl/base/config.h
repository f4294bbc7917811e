// Hides AddressSanitizer from abseil's headers. With it they lay out and poison hash tables in a way that
// the system's library does not know (raw_hash_set.h), and a table crashes when it grows.

#ifndef QUERN_CMAKE_ASAN_ABSL_BASE_CONFIG_H_
#define QUERN_CMAKE_ASAN_ABSL_BASE_CONFIG_H_

#include_next <absl/base/config.h>

#undef ABSL_HAVE_ADDRESS_SANITIZER

#endif  // QUERN_CMAKE_ASAN_ABSL_BASE_CONFIG_H_
