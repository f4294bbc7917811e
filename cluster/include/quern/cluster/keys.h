// The keys of a cluster's records. A key of a KeySpace contains the id of the store's incarnation,
// so that a writer that still uses a store's previous incarnation cannot touch the records of the
// rebuilt one. Records that must outlive an incarnation have keys without it: grain state, eager
// grains, and the homes and claims of datacenters.
//
//   KeySpace keys("flights", incarnation.id);
//   auto lease = keys.Key("lease", "node-1");  // flights.9f2c4a6b8d0e1f23.lease.node-1
//   auto state = StateKey("flights", GrainId("airport", "ORD"));  // flights.state.airport.ORD
//
// Thread-safe: values and pure functions.

#ifndef QUERN_CLUSTER_KEYS_H_
#define QUERN_CLUSTER_KEYS_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

class KeySpace {
 public:
  // `cluster` is escaped; `incarnation_id` is that of the StoreIncarnation record.
  KeySpace(std::string_view cluster, uint64_t incarnation_id);

  // Returns <cluster>.<incarnation id>.<type>.<escaped id>. `type` is [a-z_]+.
  std::string Key(std::string_view type, std::string_view id) const;

  // Returns the common prefix of all keys of a type, for List and Watch.
  std::string Prefix(std::string_view type) const;

  // Returns the unescaped id of `key`.
  //   INVALID_ARGUMENT  `key` was not made by Key(type, ..).
  StatusOr<std::string> IdOf(std::string_view type, std::string_view key) const;

 private:
  const std::string root_;
};

// Returns <cluster>.state.<escaped kind>.<escaped key>. ControlPlaneStateCatalog lists these keys
// by their prefix and parses them.
std::string StateKey(std::string_view cluster, const GrainId& id);

// Returns <cluster>.incarnation, the key of the record that has the current incarnation id.
std::string StoreIncarnationKey(std::string_view cluster);

// Returns OK if `key` is 1 to kControlPlaneKeyBytesMax bytes long and consists of non-empty tokens
// of [A-Za-z0-9_=-] joined by dots. Otherwise INVALID_ARGUMENT; providers refuse such keys.
Status ValidateKey(std::string_view key);

// Returns true if `key` is `prefix` or starts with `prefix` and a dot. An empty prefix matches
// every key; a trailing dot of the prefix is ignored.
bool KeyHasPrefix(std::string_view key, std::string_view prefix);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_KEYS_H_
