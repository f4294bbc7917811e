// The NetworkPort of one system. It decodes messages from peers, finds actors by path and spawns
// hosted kinds. Calls about grains are forwarded to the grain host.

#ifndef QUERN_RUNTIME_SRC_SYSTEM_SYSTEM_NETWORK_PORT_H_
#define QUERN_RUNTIME_SRC_SYSTEM_SYSTEM_NETWORK_PORT_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/network_port.h"
#include "quern/runtime/network_seat.h"
#include "quern/runtime/state_store.h"
#include "system/spawn_notes.h"

namespace quern::internal {

class SystemCore;

class SystemNetworkPort final : public NetworkPort {
 public:
  explicit SystemNetworkPort(SystemCore& core) : core_(core) {}

  void SetRouter(MessageRouter* router) override;
  std::vector<std::string> HostedKinds() const override;
  bool Hosts(std::string_view kind) const override;
  StatusOr<RemoteMessage> Decode(InboundMessage inbound) override;
  void Activate(const GrainId& id, const Epoch& epoch,
                std::function<void(StatusOr<ActivationInfo>)> done) override;
  GrainDelivery DeliverToGrain(const GrainId& id, const std::optional<Epoch>& expected,
                               RemoteMessage& message, DirectDelivery direct) override;
  bool IsFull(const GrainId& id) override;
  void RevokeDirect(const GrainId& id) override;
  void Deactivate(const GrainId& id, Status why) override;
  std::vector<ActivationInfo> Activations() const override;
  TellResult DeliverToActor(std::string_view path, RemoteMessage message) override;
  void SpawnHosted(std::string_view kind, std::string_view name, std::string encoded_arguments,
                   std::function<void(StatusOr<std::string>)> done) override;
  void SetProcessAddress(std::string process) override;
  StatusOr<LocalActor> SpawnActor(const ActorSpawn& spawn) override;
  StatusOr<FoundActor> HandleRequest(const ActorRequest& request) override;
  StatusOr<bool> AwaitEnd(std::string_view actor, uint64_t watcher,
                          std::function<void()> on_end) override;
  void ForgetEnd(std::string_view actor, uint64_t watcher) override;
  void SetServingUntil(Time until) override;

  SystemCore& core() const { return core_; }
  SpawnNotes& spawn_notes() { return spawn_notes_; }

  // Returns true once a network layer has taken the seat, even if it has left again.
  bool has_had_network() {
    absl::MutexLock lock(&seat_mutex_);
    return seat_number_ != 0;
  }

  // Used by NetworkSeat. Each holder of the seat has a number of its own.
  StatusOr<uint64_t> TakeSeat(NetworkSeat::Holder holder);
  void OfferSeat(uint64_t number);
  void LeaveSeat(uint64_t number);
  void SetUpgradeIsFinal(uint64_t number, bool is_final);
  void SetKindsElsewhere(uint64_t number, std::set<std::string, std::less<>> kinds);

 private:
  SystemCore& core_;
  SpawnNotes spawn_notes_;

  absl::Mutex seat_mutex_;
  NetworkSeat::Holder seat_holder_ ABSL_GUARDED_BY(seat_mutex_);
  bool seat_free_ ABSL_GUARDED_BY(seat_mutex_) = true;
  uint64_t seat_number_ ABSL_GUARDED_BY(seat_mutex_) = 0;  // of the last holder, or 0
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SYSTEM_SYSTEM_NETWORK_PORT_H_
