#include "network/probes.h"

#include <string>
#include <string_view>
#include <utility>

#include "quern/runtime/check.h"

namespace quern::remoting {

// One dial. `done` is called once, never from the constructor. It must not destroy the probe.
class Probes::Probe final : public StreamEvents, private ConnectionActions {
 public:
  Probe(NetworkContext& env, const ProcessId& meant, std::function<void(ProbeResult)> done)
      : meant_(meant),
        clock_(env.clock),
        done_(std::move(done)),
        connection_({.local = &env.local, .dialler = true, .hello = env.NewHello(kProbeLane)},
                    *this, clock_.Now()) {}

  // Handles the result of Transport::Connect.
  void OnDialled(StatusOr<std::unique_ptr<Stream>> stream) {
    if (!done_) return;
    if (!stream.ok()) {
      // A timeout proves nothing, because the host may only be disconnected.
      return Finish(absl::IsUnavailable(stream.status()) ? ProbeResult::kRefused
                                                         : ProbeResult::kInconclusive);
    }
    stream_ = *std::move(stream);
    connection_.Start();
  }

  void OnTimeout() { Finish(ProbeResult::kInconclusive); }

 private:
  void OnBytes(std::string_view bytes) override { connection_.OnBytes(bytes, clock_.Now()); }
  void OnWritable() override {}
  void OnEnd(StreamEnd) override {
    connection_.Abandon();
    Finish(ProbeResult::kInconclusive);
  }

  void Send(std::span<const std::string_view> parts, bool) override {
    stream_->WriteGathered(parts);
  }
  CloseReason Admit(PeerHello&) override { return CloseReason::kNone; }
  void OnOpen(const PeerHello& peer) override {
    Finish(peer.identity.process_id == meant_ ? ProbeResult::kSameProcess
                                              : ProbeResult::kOtherProcess);
  }
  void OnClosed(CloseReason, bool) override { Finish(ProbeResult::kInconclusive); }

  // A probe lane carries no messages.
  void OnBatch(uint64_t) override {}
  CloseReason OnForward() override { return CloseReason::kUnexpectedFrame; }
  bool OnUser(const Arrival&, UserMessage&, const Status&) override { return false; }
  bool OnCancel(uint64_t) override { return false; }
  bool OnReply(const Arrival&, UserReply&) override { return false; }
  bool OnSystem(uint64_t, SystemBody, Time) override { return false; }
  bool OnSystemReply(uint64_t, StatusOr<SystemBody>) override { return false; }

  void Finish(ProbeResult result) {
    if (auto done = std::exchange(done_, nullptr)) {
      if (stream_ != nullptr) stream_->Close();
      done(result);
    }
  }

  const ProcessId meant_;
  Clock& clock_;
  std::function<void(ProbeResult)> done_;
  std::unique_ptr<Stream> stream_;
  Connection connection_;
};

Probes::Probes(NetworkContext& env) : env_(env) {}

Probes::~Probes() = default;

void Probes::Start(const PeerAddress& peer, Duration timeout,
                   std::function<void(ProbeResult)> done) {
  QUERN_DCHECK(env_.executor.IsCallerSerialized());
  const uint64_t id = ++last_id_;
  // The probe is on the call stack when it finishes, so a posted closure destroys it.
  auto finish = [this, id, done = std::move(done)](ProbeResult result) {
    if (!stopped_) {
      env_.executor.Post(lifetime_.Guard([this, id] { probes_.erase(id); }));
    }
    done(result);
  };
  auto& probe = probes_[id] = std::make_unique<Probe>(env_, peer.process_id, std::move(finish));
  env_.executor.PostAfter(timeout, lifetime_.Guard([this, id] {
    if (const auto found = probes_.find(id); found != probes_.end()) found->second->OnTimeout();
  }));
  env_.transport->Connect(peer.address, timeout, probe.get(),
                          lifetime_.Guard([this, id](StatusOr<std::unique_ptr<Stream>> stream) {
                            const auto found = probes_.find(id);
                            if (found != probes_.end()) found->second->OnDialled(std::move(stream));
                          }));
}

// Does not destroy the probes, because one of them may be on the call stack.
void Probes::Stop() {
  stopped_ = true;
  for (auto& [id, probe] : probes_) probe->OnTimeout();
}

}  // namespace quern::remoting
