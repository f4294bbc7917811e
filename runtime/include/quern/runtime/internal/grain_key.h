// A GrainKey is a grain's id with its hash, so that a call computes the hash once for all tables that it passes.
// A Ref computes it once for all its calls.
//
// Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_GRAIN_KEY_H_
#define QUERN_RUNTIME_INTERNAL_GRAIN_KEY_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "quern/runtime/grain_id.h"
#include "quern/runtime/internal/short_text.h"

namespace quern {
class RemoteMessage;
}

namespace quern::internal {

// A value type, which must not outlive the id.
struct GrainKey {
  explicit(false) GrainKey(const GrainId& grain) : GrainKey(grain, GrainIdHash()(grain)) {}
  GrainKey(const GrainId& grain, size_t known_hash) : id(&grain), hash(known_hash) {}

  // Returns its id in a FlatTable, which other grains may share.
  uint64_t table_id() const { return hash | 1; }
  [[gnu::always_inline]] bool Names(const GrainId& other) const {
    return IsSameText(id->key, other.key) && IsSameText(id->kind, other.kind);
  }

  const GrainId* id;
  size_t hash;
};

// The part of a Ref that a router may use. Thread-safe.
struct KnownGrain {
  explicit KnownGrain(GrainId&& grain) : id(std::move(grain)), hash(GrainIdHash()(id)) {}
  GrainKey key() const { return {id, hash}; }

  const GrainId id;
  const size_t hash;
  // The last call went to another node. A wrong value costs only time, so it needs no ordering.
  std::atomic<bool> was_remote = false;
};

// Returns null unless `target` is the very id inside the Ref by which the message was sent.
KnownGrain* KnownGrainOf(const RemoteMessage& message, const GrainId& target);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_GRAIN_KEY_H_
