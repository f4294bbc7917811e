// A ReplyFilter knows the ids of replies that are rows, so that a new key costs no read. It is a scalable
// Bloom filter (Almeida et al., 2007) with about three bytes per reply, whose segments are dropped when their
// replies have expired. Owner only.

#ifndef QUERN_RUNTIME_SRC_RECORD_REPLY_FILTER_H_
#define QUERN_RUNTIME_SRC_RECORD_REPLY_FILTER_H_

#include <xxhash.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "quern/runtime/clock.h"

namespace quern::internal {

class ReplyFilter {
 public:
  void Add(std::string_view id, WallTime expires) {
    if (segments_.empty() || segments_.back().ids * kBitsPerId >= segments_.back().bits.size()) {
      size_t ids = kIdsMin;  // half of those that are kept, so that a steady load has a steady size
      for (const Segment& segment : segments_) ids += segment.ids / 2;
      segments_.push_back({.bits = std::vector<bool>(ids * kBitsPerId)});
    }
    Segment& segment = segments_.back();
    ++segment.ids;
    segment.expires = std::max(segment.expires, expires);
    const XXH128_hash_t hash = XXH3_128bits(id.data(), id.size());
    for (size_t probe = 0; probe < kProbes; ++probe) segment.bits[segment.Bit(hash, probe)] = true;
  }

  void Expire(WallTime now) {
    std::erase_if(segments_, [now](const Segment& segment) { return segment.expires < now; });
  }

  // Returns false only if the id was not added, or has expired.
  bool MayContain(std::string_view id) const {
    const XXH128_hash_t hash = XXH3_128bits(id.data(), id.size());
    return std::ranges::any_of(segments_, [&](const Segment& segment) {
      for (size_t probe = 0; probe < kProbes; ++probe) {
        if (!segment.bits[segment.Bit(hash, probe)]) return false;
      }
      return true;
    });
  }

 private:
  // A full segment errs for about one id in 14,000.
  static constexpr size_t kBitsPerId = 20;
  static constexpr size_t kProbes = 12;
  static constexpr size_t kIdsMin = 128;

  struct Segment {
    size_t Bit(XXH128_hash_t hash, size_t probe) const {
      return (hash.low64 + probe * hash.high64) % bits.size();
    }

    std::vector<bool> bits;
    size_t ids = 0;
    WallTime expires = WallTime::min();
  };

  std::vector<Segment> segments_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_REPLY_FILTER_H_
