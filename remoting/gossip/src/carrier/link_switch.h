// A Network has one acceptor for its links, and both the carrier and remoting::Streams use links. A
// LinkSwitch is that acceptor: it passes each link to one of the two, as its first frame says.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_CARRIER_LINK_SWITCH_H_
#define QUERN_GOSSIP_SRC_CARRIER_LINK_SWITCH_H_

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "carrier/dialler.h"
#include "quern/remoting/internal/link.h"

namespace quern::gossip {

// As a Links, it serves the Streams.
class LinkSwitch final : public remoting::Links {
 public:
  LinkSwitch(remoting::Links& links, Dialler& dialler, Accepted on_carrier_link);
  ~LinkSwitch();
  LinkSwitch(const LinkSwitch&) = delete;
  LinkSwitch& operator=(const LinkSwitch&) = delete;

  void Dial(const Peer& peer, Dialled done) override { dialler_.Dial(peer, std::move(done)); }
  void SetAcceptor(Accepted on_link) override { on_stream_link_ = std::move(on_link); }

  // Accepts no more links. Idempotent.
  void Stop();

 private:
  class SwitchedLink;

  remoting::Links* links_;  // null after Stop()
  Dialler& dialler_;
  const Accepted on_carrier_link_;
  Accepted on_stream_link_;
  // By their arrival, so that a simulation closes them in the same order each time. The Network bounds them.
  std::map<uint64_t, std::unique_ptr<remoting::Link>> silent_;
  uint64_t arrivals_ = 0;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_CARRIER_LINK_SWITCH_H_
