// The state stores on SQL databases share the stored form of marks, and the refusal of a stale owner. This header also names the records that a store keeps about itself.
//
// Users never include this header. Pure functions.

#ifndef QUERN_RUNTIME_INTERNAL_STATE_ROW_H_
#define QUERN_RUNTIME_INTERNAL_STATE_ROW_H_

#include <cstdint>
#include <cstring>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// Records of this kind belong to no grain, and are neither listed nor exported.
inline constexpr std::string_view kStoreKind = "quern.store";
inline constexpr std::string_view kStoreUserKey = "user";  // the cluster that uses the store
inline constexpr std::string_view kStoreRestoredKey = "restored";  // an import has filled the store

// Encodes the marks one after the other: the length of the source and the sequence number, eight
// bytes each in little-endian order, then the source.
inline std::string EncodeMarks(const std::map<std::string, uint64_t>& marks) {
  std::string bytes;
  for (const auto& [source, sequence] : marks) {
    const uint64_t head[] = {source.size(), sequence};
    bytes.append(reinterpret_cast<const char*>(head), sizeof head);
    bytes.append(source);
  }
  return bytes;
}

inline std::optional<std::map<std::string, uint64_t>> DecodeMarks(std::string_view bytes) {
  std::map<std::string, uint64_t> marks;
  while (!bytes.empty()) {
    uint64_t head[2];
    if (bytes.size() < sizeof head) return std::nullopt;
    std::memcpy(head, bytes.data(), sizeof head);
    bytes.remove_prefix(sizeof head);
    if (bytes.size() < head[0]) return std::nullopt;
    marks.emplace(bytes.substr(0, head[0]), head[1]);
    bytes.remove_prefix(head[0]);
  }
  return marks;
}

inline Status Refusal(const char* operation, const GrainId& id, const Epoch& epoch,
                      const Epoch& stored) {
  return WithReason(
      absl::AbortedError(std::string(operation) + " " + id.ToString() + " at epoch " +
                         epoch.ToString() + ": claimed by epoch " + stored.ToString()),
      Reason::kStaleEpoch);
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_STATE_ROW_H_
