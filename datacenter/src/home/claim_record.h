// The record in Table::kState of the global control plane that says where one grain belongs
// (docs/internals/datacenters.md). Plain values and pure functions.

#ifndef QUERN_DATACENTER_SRC_HOME_CLAIM_RECORD_H_
#define QUERN_DATACENTER_SRC_HOME_CLAIM_RECORD_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "quern/runtime/grain_id.h"

namespace quern::datacenter {

struct ClaimRecord {
  // The numbers are stored.
  enum class Origin : uint8_t {
    kCall = 0,   // the rule has named no home; the grain is global
    kRule = 1,   // the rule has named the home of a global grain
    kFixed = 2,  // the rule has named the datacenter whose own store has the state
  };

  // Returns the prefix of the keys of all claims.
  static std::string RootOf(std::string_view cluster);
  static std::string KeyOf(std::string_view cluster, const GrainId& id);
  // Returns nothing if `key` is not that of a claim.
  static std::optional<GrainId> IdOf(std::string_view cluster, std::string_view key);

  // Returns nothing if the record is damaged.
  static std::optional<ClaimRecord> Parse(const std::string& bytes);
  std::string Encode() const;

  // Returns words such as "the fixed home eu".
  std::string ToString() const;

  bool operator==(const ClaimRecord&) const = default;

  std::string home = {};
  Origin origin = Origin::kCall;
  bool left_behind = false;  // the grain became global with a state in the own store of its home
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_CLAIM_RECORD_H_
