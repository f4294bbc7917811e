// The options and the counters of a Gossip. The defaults start a cluster of one on a free port of
// 127.0.0.1.
//
//   quern::gossip::GossipOptions options{
//       .cluster = "shop",
//       .name = "web-1",
//       .transport = {.listen = "10.0.0.5:7946", .security = {.key_file = "shop.keys"}},
//       .discovery = {.seeds = {"shop.internal"}},
//       .expected_members = 3};
//
// Plain values.

#ifndef QUERN_GOSSIP_OPTIONS_H_
#define QUERN_GOSSIP_OPTIONS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "quern/gossip/discovery.h"
#include "quern/gossip/member.h"
#include "quern/gossip/metadata.h"
#include "quern/gossip/timing.h"
#include "quern/gossip/transport_options.h"
#include "quern/runtime/logger.h"

namespace quern::gossip {

struct GossipOptions {
  std::string cluster = "quern";  // members of other clusters are refused
  std::string name{};             // for people; unique among the live members, or empty
  TransportOptions transport{};
  DiscoveryOptions discovery{};

  // The size of the whole cluster, this member included, or 0 if it has no fixed size. A quorum is
  // more than half of it. While fewer members are live, discovery looks for the others.
  size_t expected_members = 0;

  std::vector<std::string> tags{};  // fixed for the life of the member
  Metadata metadata{};              // its first metadata

  // Keeps messages without a handler for Gossip::Receive().
  bool inbox = false;

  std::string application_version{};
  // Decides which application versions may join. Null accepts all. It runs on the I/O thread, and
  // must neither wait nor use the Gossip.
  std::function<bool(std::string_view version)> accept_version{};

  Timing timing{};
  MemberId id{};             // empty: a random one
  Logger* logger = nullptr;  // must outlive the Gossip; null: warnings go to standard error
};

// The counters of a member since its start.
struct GossipStats {
  uint64_t messages_sent = 0;  // requests included; a broadcast counts once
  uint64_t messages_received = 0;
  uint64_t broadcast_repairs = 0;  // requests for broadcasts that were missed
  uint64_t broadcasts_lost = 0;    // missed, and no longer to be had
  uint64_t probes = 0;
  uint64_t suspicions = 0;   // that this member has raised or confirmed
  uint64_t refutations = 0;  // of suspicions against this member
  int health = 0;            // at present: 0 is healthy, limits::kHealthScoreMax the worst
  TransportStats transport{};
  // All that was dropped or refused above the transport, by reason: "no_handler", "queue_full",
  // "unknown_sender", "dns_failed" and so on. The first of each is logged, with what to do.
  std::map<std::string, uint64_t> problems{};
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_OPTIONS_H_
