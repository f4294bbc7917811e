// A RequestDigest decides whether two messages with one idempotency key are the same request.
//
// Equal values can have other bytes, and after a release equal bytes can be another value. So a stored reply has a
// digest of the value by its names, behind a mark and the sort of the reply. The low bits of its expiry hold a
// second digest, by which older nodes match it (docs/internals/formats.md). A value type.

#ifndef QUERN_RUNTIME_SRC_GRAIN_REQUEST_DIGEST_H_
#define QUERN_RUNTIME_SRC_GRAIN_REQUEST_DIGEST_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "codec/wire_sort.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/internal/wire_table.h"

namespace quern::internal {

// Returns the digest to store with a reply of this message.
uint64_t WithSortOfReply(uint64_t digest, const WireEntry& wire);
// Returns the sort of a stored reply with this digest and these bytes.
WireSort SortOfStoredReply(uint64_t digest, std::string_view bytes);

class RequestDigest {
 public:
  // Throws what the Codec throws.
  RequestDigest(const WireEntry& wire, const void* message) : wire_(&wire) {
    wire.encode(message, &bytes_);
  }

  const std::string& bytes() const { return bytes_; }
  uint64_t OfValue() const;
  uint64_t OfNames() const;
  // Like OfNames(), but all points in time count as equal.
  uint64_t WithoutTimes() const;

  // Returns the expiry to store, which is at most 17 ms later.
  WallTime AddTo(WallTime expires) const;
  // Takes the two numbers of a stored reply. It mistakes one in 4 billion other values for this one, and
  // one in 16 million if an older node has stored the reply.
  bool Matches(uint64_t stored, WallTime expires) const;

 private:
  const WireEntry* wire_;
  std::string bytes_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_REQUEST_DIGEST_H_
