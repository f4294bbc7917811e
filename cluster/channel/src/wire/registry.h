// The Registry knows the receivers of all live members. Each member lists its own in its metadata, so
// each entry has a single writer and needs no consensus, as in Erlang's pg.
//
// The key of an entry is the hash of the channel's name and the receiver's id, as 32 hexadecimal
// digits, and its value is the name of the type. A receiver compares the whole name when a flow opens.
//
// A plain value.

#ifndef QUERN_CHANNEL_SRC_WIRE_REGISTRY_H_
#define QUERN_CHANNEL_SRC_WIRE_REGISTRY_H_

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "quern/channel/receipt.h"
#include "quern/gossip/member.h"

namespace quern::channel {

// One receiver.
struct Listing {
  gossip::MemberId member{};
  uint64_t receiver = 0;
  std::string type{};
  NodeName node{};
  bool suspect = false;
};

class Registry {
 public:
  static uint64_t HashOf(std::string_view channel);
  // Returns the key of an entry, without the prefix of the extension.
  static std::string KeyOf(std::string_view channel, uint64_t receiver);

  // Replaces the entries of a member, which has none unless it is live. Returns the hashes of the
  // channels on which it has or had receivers. Malformed entries are skipped.
  std::vector<uint64_t> Update(const gossip::Member& member);

  // Returns the receivers of a channel. They are valid until the next Update().
  std::span<const Listing> Find(uint64_t channel) const;

 private:
  std::map<uint64_t, std::vector<Listing>> channels_;
  std::map<gossip::MemberId, std::vector<uint64_t>> members_;  // their channels
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_WIRE_REGISTRY_H_
