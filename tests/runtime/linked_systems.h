// Two systems of one process, "east" and "west", with a network layer that encodes every message
// between them. It delivers at once, on the sender's thread.

#ifndef QUERN_TESTS_RUNTIME_LINKED_SYSTEMS_H_
#define QUERN_TESTS_RUNTIME_LINKED_SYSTEMS_H_

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/quern.h"
#include "quern/runtime/network_port.h"

namespace quern::testing {

class LinkedSystem : public MessageRouter {
 public:
  explicit LinkedSystem(const std::string& name, Clock* clock = nullptr)
      : system({.name = name, .workers = 1, .clock = clock}), process_(name + "#1") {}
  ~LinkedSystem() override { system.network_port().SetRouter(nullptr); }

  void LinkTo(LinkedSystem& other) {
    other_ = &other;
    system.network_port().SetProcessAddress(process_);
    system.network_port().SetRouter(this);
  }

  TellResult RouteGrain(const GrainId& id, RemoteMessage message) override {
    std::move(message).Fail(absl::UnavailableError("no grains here: " + id.ToString()));
    return TellResult::kUnreachable;
  }

  TellResult RouteActor(const std::string& address, RemoteMessage message) override {
    const std::string& process = other_->process_;
    if (!address.starts_with(process)) {
      std::move(message).Fail(absl::UnavailableError("cannot reach " + address));
      return TellResult::kUnreachable;
    }
    std::optional<RemoteMessage> there = Carry(message);
    if (!there.has_value()) return TellResult::kUnreachable;
    return other_->system.network_port().DeliverToActor(address.substr(process.size()),
                                                        *std::move(there));
  }

  void Spawn(std::string_view, std::string_view, std::string_view, std::string, Duration,
             std::function<void(StatusOr<std::string>)> done) override {
    done(absl::UnimplementedError("no spawns here"));
  }
  void OnDeactivated(const GrainId&, const Epoch&) override {}

  void RequestActor(ActorRequest request, Duration, FoundDone done) override {
    const std::string node = "//" + other_->system.name();
    const std::string prefix = request.actor.starts_with(node) ? node : other_->process_;
    if (!finds_ || !request.actor.starts_with(prefix)) {
      return done(absl::NotFoundError("there is no node for " + request.actor));
    }
    request.actor.erase(0, prefix.size());
    StatusOr<FoundActor> found = other_->system.network_port().HandleRequest(request);
    if (found.ok()) found->actor.insert(0, other_->process_);
    done(std::move(found));
  }

  void WatchActor(const std::string& address, std::shared_ptr<const ActorWatch> watch) override {
    watch->on_begun(absl::OkStatus());
    uint64_t number = 0;
    {
      absl::MutexLock lock(&mutex_);
      number = ++last_watch_;
      watches_[number] = watch;
    }
    const auto lives =
        other_->system.network_port().AwaitEnd(address.substr(other_->process_.size()), number,
                                               [this, number] { EndWatch(number, false); });
    if (!lives.value_or(false)) EndWatch(number, /*node_lost=*/false);
  }

  void UnwatchActor(const std::string&, std::shared_ptr<const ActorWatch> watch) override {
    absl::MutexLock lock(&mutex_);
    std::erase_if(watches_, [&](const auto& entry) { return entry.second == watch; });
  }

  // Ends all watches, as if the other system were lost.
  void LoseOther() {
    for (;;) {
      uint64_t number = 0;
      {
        absl::MutexLock lock(&mutex_);
        if (watches_.empty()) return;
        number = watches_.begin()->first;
      }
      EndWatch(number, /*node_lost=*/true);
    }
  }

  // While false, requests about actors fail as if there were no other system.
  void set_finds(bool finds) { finds_ = finds; }

  size_t watches() const {
    absl::MutexLock lock(&mutex_);
    return watches_.size();
  }

  System system;

 private:
  void EndWatch(uint64_t number, bool node_lost) {
    std::shared_ptr<const ActorWatch> ended;
    {
      absl::MutexLock lock(&mutex_);
      const auto found = watches_.find(number);
      if (found == watches_.end()) return;
      ended = std::move(found->second);
      watches_.erase(found);
    }
    ended->on_ended(node_lost);
  }

  // Encodes the message and decodes it at the other system. Fails it if that refuses it.
  std::optional<RemoteMessage> Carry(RemoteMessage& message) {
    std::string body;
    message.Encode(&body);
    const std::string kind(message.kind());
    const std::string type(message.type_name());
    InboundMessage inbound;
    inbound.kind = kind;
    inbound.type_name = type;
    inbound.body = body;
    inbound.deadline = message.deadline();
    auto held = std::make_shared<std::optional<RemoteMessage>>();
    if (message.expects_reply()) {
      inbound.on_reply = [held](const EncodedReply& reply) {
        RemoteMessage asked = *std::exchange(*held, std::nullopt);
        if (reply.status.ok()) return std::move(asked).Complete(reply.body, reply.sender);
        std::move(asked).Fail(reply.status);
      };
    }
    StatusOr<RemoteMessage> there = other_->system.network_port().Decode(std::move(inbound));
    if (!there.ok()) {
      std::move(message).Fail(there.status());
      return std::nullopt;
    }
    if (message.expects_reply()) {
      held->emplace(std::move(message));
    } else {
      std::move(message).Complete({}, {});
    }
    return *std::move(there);
  }

  const std::string process_;
  LinkedSystem* other_ = nullptr;
  std::atomic<bool> finds_{true};

  mutable absl::Mutex mutex_;
  uint64_t last_watch_ ABSL_GUARDED_BY(mutex_) = 0;
  std::map<uint64_t, std::shared_ptr<const ActorWatch>> watches_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::testing

#endif  // QUERN_TESTS_RUNTIME_LINKED_SYSTEMS_H_
