// The recipient's side of Holds: it asks senders to hold a type of message, renews that while their
// messages wait here, and ends it when there is room again.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_MESSAGING_BACK_PRESSURE_H_
#define QUERN_GOSSIP_SRC_MESSAGING_BACK_PRESSURE_H_

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "carrier/carrier.h"
#include "messaging/holds.h"
#include "quern/support/alarm.h"

namespace quern::gossip {

class BackPressure {
 public:
  // The references must outlive it.
  struct Parts {
    Executor& executor;
    const Clock& clock;
    Carrier& carrier;
    Holds& own_holds;  // for what this member sends to itself
    std::function<bool(const MemberId& sender, const std::string& type)> has_room;
  };

  explicit BackPressure(Parts parts)
      : parts_(std::move(parts)), review_(parts_.executor, [this] { Review(); }) {}

  // Call it for each message that finds no room.
  void Hold(const Peer& sender, const std::string& type);

 private:
  using Key = std::pair<Peer, std::string>;

  void Review();
  Status Tell(const Key& key, bool is_held);

  const Parts parts_;
  std::map<Key, Time> told_;
  support::Alarm review_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MESSAGING_BACK_PRESSURE_H_
