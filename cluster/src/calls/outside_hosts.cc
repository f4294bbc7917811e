#include "calls/outside_hosts.h"

#include <chrono>
#include <cstdint>
#include <utility>

#include "calls/route_flush.h"
#include "quern/remoting/internal/lane_losses.h"

namespace quern::cluster {
namespace {

// Longer than a dial and a handshake take.
constexpr Duration kHostProbeTimeout = std::chrono::seconds(5);
// Processes change with each restart. Beyond so many, all are forgotten with their locations.
constexpr size_t kOutsideHostsMax = 4096;

}  // namespace

OutsideHosts::State OutsideHosts::Follow(const remoting::ProcessId& host) {
  if (parts_.locator.IsMember(host)) return State::kReached;
  if (!reports_losses_.has_value()) {
    reports_losses_ = remoting::ObserveLaneLosses(
        parts_.network, [weak = weak_from_this()](const remoting::ProcessId& lost) {
          if (const auto self = weak.lock()) self->OnLost(lost);
        });
  }
  if (!*reports_losses_) return State::kReached;
  if (hosts_.size() >= kOutsideHostsMax && !hosts_.contains(host)) {
    for (const auto& [process, state] : hosts_) OnLost(process);
    hosts_.clear();
  }
  return hosts_.try_emplace(host, State::kUnknown).first->second;
}

// No location of a lost host is cached, so its failed dials cost no further pass over the cache.
void OutsideHosts::OnLost(const remoting::ProcessId& host) {
  const auto found = hosts_.find(host);
  if (found != hosts_.end() && std::exchange(found->second, State::kLost) != State::kLost)
    parts_.locations.RetireProcess(host);
}

// The flush names the grain, because a client may be permitted to call no other. Its epoch is above that of
// any activation, so that it waits for no message at the host.
void OutsideHosts::Probe(const GrainId& id, const Location& at, Probed done) {
  const auto [probe, is_new] = probes_.try_emplace(at.peer.process_id);
  if (done) probe->second.push_back(std::move(done));
  if (!is_new) return;
  remoting::UserMessage flush{.grain = id, .target_epoch = {.home_term = UINT64_MAX}};
  flush.type_name = kFlushType;
  flush.deadline = TimeAfter(parts_.clock.Now(), kHostProbeTimeout);
  parts_.network.Ask(
      at.peer, std::move(flush),
      [weak = weak_from_this(), host = at.peer.process_id](const remoting::UserReply& reply) {
        if (const auto self = weak.lock()) self->OnProbed(host, reply);
      });
}

// A flush that finds no credit shows nothing. Tells find none either, and so stay in their line.
void OutsideHosts::OnProbed(const remoting::ProcessId& host, const remoting::UserReply& reply) {
  if (const auto found = hosts_.find(host); found != hosts_.end() && reply.from_peer)
    found->second = State::kReached;
  const bool may_send = reply.from_peer || absl::IsResourceExhausted(reply.status);
  const Status status = may_send                            ? Status()
                        : absl::IsUnavailable(reply.status) ? reply.status
                                                            : Silence();
  const auto probe = probes_.extract(host);
  for (const Probed& done : probe.mapped()) done(status);
}

}  // namespace quern::cluster
