#include "quern/testing/sim_carrier.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "quern/runtime/check.h"

namespace quern::testing {
namespace {

using gossip::Channel;
using gossip::Peer;

constexpr size_t kDatagramOverheadBytes = 28 + 80;          // IP and UDP; the seal
constexpr size_t kSegmentOverheadBytes = 2 * 52 + 22 + 24;  // TCP and its ack; TLS; the frame
constexpr size_t kDialBytes = 1500;  // the handshakes of TCP, TLS and remoting
constexpr Duration kSegmentRetry = std::chrono::milliseconds(200);
constexpr Duration kDialRetry = std::chrono::seconds(1);
constexpr Duration kDialTimeout = std::chrono::seconds(2);
constexpr Duration kIdleTimeout = std::chrono::seconds(5);

bool Matches(const Peer& wanted, const Peer& found) {
  return wanted.process_id == remoting::ProcessId{} || wanted.process_id == found.process_id;
}

}  // namespace

template <typename Closure>
Executor::TimerId SimCarrier::After(Duration delay, Closure closure) {
  return executor_.PostAfter(delay, [running = running_, closure = std::move(closure)]() mutable {
    if (*running) closure();
  });
}

// The callee's end of one call.
class SimCarrier::Responder {
 public:
  Responder(SimCarrier& callee, SimCarrier& caller, uint64_t call)
      : callee_(callee),
        caller_(caller),
        callee_running_(callee.running_),
        caller_running_(caller.running_),
        call_(call) {}
  ~Responder() {
    if (received_) Answer(absl::AbortedError("the member dropped the call without an answer"));
  }
  Responder(const Responder&) = delete;
  Responder& operator=(const Responder&) = delete;

  void MarkReceived() { received_ = true; }

  void Answer(StatusOr<std::string> reply) {
    if (std::exchange(answered_, true) || !*callee_running_ || !*caller_running_) return;
    if (const Status fits = reply.ok() ? callee_.CheckPacket(*reply) : Status(); !fits.ok()) {
      reply = fits;
    }
    SimFabric& fabric = callee_.fabric_;
    callee_.host_.sent.reliable_packets += 1;
    callee_.host_.sent.bytes += kSegmentOverheadBytes + (reply.ok() ? reply->size() : 0);
    if (!fabric.Passes(callee_.host_, caller_.host_)) return;
    caller_.After(fabric.Hold(callee_.host_, caller_.host_) + fabric.ReliableDelay(kSegmentRetry),
                  [caller = &caller_, call = call_, reply = std::move(reply)]() mutable {
                    caller->Finish(call, std::move(reply));
                  });
  }

 private:
  SimCarrier& callee_;
  SimCarrier& caller_;
  const std::shared_ptr<bool> callee_running_;
  const std::shared_ptr<bool> caller_running_;
  const uint64_t call_;
  bool received_ = false;
  bool answered_ = false;
};

SimCarrier::SimCarrier(SimFabric& fabric, const Peer& self, Executor& executor,
                       const std::string& advertised)
    : fabric_(fabric),
      executor_(executor),
      host_(fabric.Host(self.address)),
      self_(std::make_shared<Peer>(
          Peer{advertised.empty() ? self.address : advertised, self.process_id})) {
  QUERN_CHECK(host_.carrier == nullptr);
  host_.carrier = this;
  host_.down = false;
}

void SimCarrier::SetReceiver(Channel channel, gossip::Receiver* receiver) {
  receivers_[static_cast<size_t>(channel)] = receiver;
}

Status SimCarrier::CheckPacket(std::string_view bytes) const {
  if (!*running_) return absl::UnavailableError("the carrier has stopped");
  if (bytes.size() <= packet_bytes_max()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the packet has ", bytes.size(), " bytes; the limit is ", packet_bytes_max()));
}

void SimCarrier::Deliver(SimCarrier& to, Duration delay, Channel channel, std::string_view bytes) {
  to.After(delay, [&to, from = self_, channel, copy = std::string(bytes)] {
    gossip::Receiver* receiver = to.receivers_[static_cast<size_t>(channel)];
    if (receiver != nullptr) receiver->OnPacket({*from, copy});
  });
}

void SimCarrier::Send(const Peer& to, Channel channel, std::string_view bytes) {
  if (bytes.size() > datagram_bytes_max() || !*running_) {
    SendReliable(to, channel, bytes).IgnoreError();
    return;
  }
  host_.sent.datagrams += 1;
  host_.sent.bytes += kDatagramOverheadBytes + bytes.size();
  SimHost& host = fabric_.Host(to.address);
  if (host_.drops_datagrams || host.drops_datagrams || !fabric_.Passes(host_, host)) return;
  if (fabric_.filter_ && fabric_.filter_(self_->address, to.address)) return;
  if (fabric_.Chance(fabric_.faults_.loss)) return;
  if (host.carrier == nullptr) {
    if (!fabric_.Passes(host, host_) || fabric_.Chance(fabric_.faults_.loss)) return;
    After(fabric_.Delay() + fabric_.Delay(), [this, to] { ReportReset(to); });
  } else if (Matches(to, host.carrier->self())) {
    Deliver(*host.carrier, fabric_.Hold(host_, host) + fabric_.Delay(), channel, bytes);
    if (fabric_.Chance(fabric_.faults_.duplication)) {
      Deliver(*host.carrier, fabric_.Hold(host_, host) + fabric_.Delay(), channel, bytes);
    }
  }
}

SimCarrier::Passage SimCarrier::Transmit(const Peer& to, size_t bytes) {
  const Time now = fabric_.time_.Now();
  SimHost& host = fabric_.Host(to.address);
  const auto found = connections_.find(to.address);
  Passage passage{.was_open = found != connections_.end() && now - found->second < kIdleTimeout};
  if (!passage.was_open) {
    host_.sent.dials += 1;
    passage.delay = fabric_.ReliableDelay(kDialRetry) + fabric_.ReliableDelay(kDialRetry);
  }
  if (!fabric_.Passes(host_, host) || !fabric_.Passes(host, host_) ||
      passage.delay > kDialTimeout) {
    passage.delay = kDialTimeout;
    return passage;
  }
  if (host.carrier == nullptr || !Matches(to, host.carrier->self())) {
    connections_.erase(to.address);
    After(passage.delay, [this, to] { ReportReset(to); });
    passage.refused = true;
    return passage;
  }

  host_.sent.reliable_packets += 1;
  host_.sent.bytes += kSegmentOverheadBytes + bytes + (passage.was_open ? 0 : kDialBytes);
  passage.delay += fabric_.Hold(host_, host);
  Time& last = connections_[to.address];
  last = std::max(last, TimeAfter(now, passage.delay + fabric_.ReliableDelay(kSegmentRetry)));
  Time& back = host.carrier->connections_[self_->address];
  back = std::max(back, now);
  passage.to = host.carrier;
  passage.delay = last - now;
  return passage;
}

Status SimCarrier::SendReliable(const Peer& to, Channel channel, std::string_view bytes) {
  if (Status fits = CheckPacket(bytes); !fits.ok()) return fits;
  const Passage passage = Transmit(to, bytes.size());
  if (passage.to != nullptr) Deliver(*passage.to, passage.delay, channel, bytes);
  return absl::OkStatus();
}

void SimCarrier::Call(const Peer& to, Channel channel, std::string_view bytes, Duration timeout,
                      OnReply done) {
  if (!*running_) return;
  const uint64_t call = ++last_call_;
  const auto fail_after = [&](Duration delay, Status why) {
    const auto timer = After(delay, [this, call, why = std::move(why)] { Finish(call, why); });
    calls_[call] = {&fabric_.Host(to.address), timer, std::move(done)};
  };
  if (Status fits = CheckPacket(bytes); !fits.ok()) return fail_after({}, std::move(fits));
  if (&fabric_.Host(to.address) == &host_ && Matches(to, *self_)) {
    return fail_after({}, absl::AlreadyExistsError(to.address + " is this member's own address"));
  }
  const Passage passage = Transmit(to, bytes.size());
  if (passage.to == nullptr && (passage.refused || !passage.was_open)) {
    const char* why = passage.refused ? ": connection refused" : ": no answer";
    return fail_after(std::min(passage.delay, timeout),
                      absl::UnavailableError("cannot reach " + to.address + why));
  }
  fail_after(timeout, absl::DeadlineExceededError("no reply from " + to.address + " in time"));
  if (passage.to == nullptr) return;
  passage.to->After(passage.delay,
                    [callee = passage.to, from = self_, channel,
                     responder = std::make_shared<Responder>(*passage.to, *this, call),
                     copy = std::string(bytes)] {
                      responder->MarkReceived();
                      gossip::Receiver* receiver = callee->receivers_[static_cast<size_t>(channel)];
                      if (receiver == nullptr) return;
                      receiver->OnCall({*from, copy}, [responder](StatusOr<std::string> reply) {
                        responder->Answer(std::move(reply));
                      });
                    });
}

void SimCarrier::Finish(uint64_t call, StatusOr<std::string> reply) {
  auto pending = calls_.extract(call);
  if (pending.empty()) return;
  executor_.Cancel(pending.mapped().timer);
  pending.mapped().done(std::move(reply));
}

void SimCarrier::Probe(const Peer& peer, Duration timeout,
                       std::function<void(remoting::ProbeResult)> done) {
  using remoting::ProbeResult;
  if (!*running_) return;
  host_.sent.dials += 1;
  const SimHost& host = fabric_.Host(peer.address);
  Duration delay = fabric_.ReliableDelay(kDialRetry) + fabric_.ReliableDelay(kDialRetry);
  ProbeResult result = ProbeResult::kRefused;
  if (host.carrier != nullptr) {
    host_.sent.bytes += kDialBytes;
    delay += fabric_.Hold(host_, host);
    delay += fabric_.ReliableDelay(kSegmentRetry) + fabric_.ReliableDelay(kSegmentRetry);
    result = Matches(peer, host.carrier->self()) ? ProbeResult::kSameProcess
                                                 : ProbeResult::kOtherProcess;
    const auto* executor = dynamic_cast<const VirtualExecutor*>(&host.carrier->executor_);
    if (executor != nullptr && executor->frozen()) delay = Duration::max();
  }
  if (!fabric_.Passes(host_, host) || !fabric_.Passes(host, host_) || delay > timeout) {
    result = ProbeResult::kInconclusive;
    delay = timeout;
  }
  After(delay, [result, done = std::move(done)] { done(result); });
}

void SimCarrier::ReportReset(const Peer& peer) {
  for (size_t channel = 0; channel < receivers_.size() && *running_; ++channel) {
    if (receivers_[channel] != nullptr) receivers_[channel]->OnPeerReset(peer);
  }
}

void SimCarrier::LoseConnection(SimHost* host, const Peer& peer) {
  for (const auto& [call, pending] : calls_) {
    if (pending.host != host) continue;
    After({}, [this, lost = call, address = peer.address] {
      Finish(lost, absl::DeadlineExceededError("the connection to " + address + " was reset"));
    });
  }
  After({}, [this, peer] { ReportReset(peer); });
}

void SimCarrier::Stop() {
  if (!std::exchange(*running_, false)) return;
  host_.carrier = nullptr;
  const Time now = fabric_.time_.Now();
  for (const auto& [address, last] : std::exchange(connections_, {})) {
    SimCarrier* other = fabric_.Host(address).carrier;
    if (other == nullptr || !fabric_.Passes(host_, other->host_)) continue;
    other->connections_.erase(self_->address);
    const bool calling = std::ranges::any_of(
        other->calls_, [this](const auto& call) { return call.second.host == &host_; });
    if (!calling && now - last >= kIdleTimeout) continue;
    other->After(std::max(last - now, fabric_.Delay()),
                 [other, host = &host_, self = self_] { other->LoseConnection(host, *self); });
  }
  for (const auto& [call, pending] : std::exchange(calls_, {})) executor_.Cancel(pending.timer);
}

}  // namespace quern::testing
