// The text that the tests of erasure store, and the search for it.

#ifndef QUERN_TESTS_RECORD_MARKER_H_
#define QUERN_TESTS_RECORD_MARKER_H_

#include <cstddef>
#include <string>

#include <absl/strings/escaping.h>

namespace quern::erasure_test {

inline constexpr char kMarker[] = "17 Secret Marker Road";

// Returns true if the bytes have the marker, in plain text or in base64 at any offset. Either may also be
// in hexadecimal, as PostgreSQL prints bytes.
inline bool HasMarker(const std::string& bytes) {
  const auto has = [&](const std::string& form) {
    return bytes.find(form) != std::string::npos ||
           bytes.find(absl::BytesToHexString(form)) != std::string::npos;
  };
  const std::string marker = kMarker;
  for (size_t skipped = 0; skipped < 3; ++skipped) {
    const std::string groups = marker.substr(skipped, (marker.size() - skipped) / 3 * 3);
    if (has(absl::Base64Escape(groups)) || has(absl::WebSafeBase64Escape(groups))) return true;
  }
  return has(marker);
}

}  // namespace quern::erasure_test

#endif  // QUERN_TESTS_RECORD_MARKER_H_
