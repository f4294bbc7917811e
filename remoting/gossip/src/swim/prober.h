// The failure detector. It probes the peers in turn, first directly and then through other members
// and on a connection. If a peer's host refuses, it looks for witnesses that the process has ended.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_SWIM_PROBER_H_
#define QUERN_GOSSIP_SRC_SWIM_PROBER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "quern/support/alarm.h"
#include "swim/disseminator.h"
#include "swim/view.h"

namespace quern::gossip {

class Prober {
 public:
  // Gets the answers to the pings that took a connection, and passes them to OnAck().
  using OnFallbackAck = std::function<void(const Peer& from, const v1::SwimPacket::Ack& ack)>;

  Prober(SwimContext& context, View& view, Disseminator& disseminator,
         OnFallbackAck on_fallback_ack);

  // Starts to probe, or applies a changed Timing.
  void Retime();
  void Stop();

  // Shows a member a record that accuses it, and probes it out of turn.
  void Confront(const MemberEntry& entry, const v1::MemberRecord& record);

  // Sends a suspect its record, which it answers with a refutation (Lifeguard's buddy system).
  void Notify(const MemberEntry& suspect);

  // Finds out whether the member's process has ended, and declares it failed if so.
  void CheckExit(MemberEntry& entry);

  v1::SwimPacket AckFor(const Peer& from, const v1::SwimPacket::Ping& ping) const;
  void OnAck(const MemberId& from, uint32_t sequence);
  void OnProbeRequest(const Peer& from, const v1::SwimPacket::ProbeRequest& request);
  void OnReport(const MemberId& from, const v1::SwimPacket::Report& report);

 private:
  using Outcome = v1::SwimPacket::Report::Outcome;
  enum class Kind : uint8_t {
    kOwn,    // decides about a suspicion
    kExit,   // collects witnesses of an exit
    kRelay,  // runs for another member
  };
  struct Probe {
    Probe(Executor& executor, std::function<void()> action) : alarm(executor, std::move(action)) {}

    Kind kind = Kind::kOwn;
    Peer target;
    uint64_t incarnation = 0;  // a refutation in the meantime ends the probe
    bool indirect = false;
    std::vector<MemberId> helpers;  // that have not reported yet
    size_t witnesses_needed = 0;
    Peer client;  // of kRelay
    uint32_t client_sequence = 0;
    Time due{};
    support::Alarm alarm;
  };

  void Tick();
  void Knock();
  Probe* Begin(Kind kind, const Peer& target, Duration timeout);  // its sequence is sequence_
  void Ping(const MemberEntry& entry, v1::SwimPacket packet);
  void OnTimeout(uint32_t sequence);
  void GoIndirect(uint32_t sequence, Probe& probe, const MemberEntry& entry);
  void AskHelpers(uint32_t sequence, Probe& probe, const MemberEntry& entry);
  void OnDialled(uint32_t sequence, remoting::ProbeResult result);
  void EndRelay(uint32_t sequence, Outcome outcome);
  MemberEntry* TargetOf(const Probe& probe);

  SwimContext& context_;
  View& view_;
  Disseminator& disseminator_;
  const OnFallbackAck on_fallback_ack_;
  std::map<uint32_t, Probe> probes_;
  uint32_t sequence_ = 0;
  size_t cursor_ = 0;  // the next target among the peers
  Time tick_due_{};
  support::Alarm tick_;
  support::Alarm knock_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SWIM_PROBER_H_
