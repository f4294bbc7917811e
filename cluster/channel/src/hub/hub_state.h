// The HubState is the inside of a Channels: its table, and the network and the durable backend that
// serve its ends. hub.h has the contracts.
//
// Thread-safe. Its mutex comes before the lock of a channel, and is not held during calls of the
// network or the backend.

#ifndef QUERN_CHANNEL_SRC_HUB_HUB_STATE_H_
#define QUERN_CHANNEL_SRC_HUB_HUB_STATE_H_

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "durable/store_backend.h"
#include "hub/channel_table.h"
#include "quern/channel/hub.h"
#include "wait/event_count.h"
#include "wire/wire.h"

namespace quern::channel {

class HubState : public std::enable_shared_from_this<HubState> {
 public:
  HubState(const ChannelsOptions& options, HubHooks hooks);

  StatusOr<ReceiveHandle> Open(std::string_view name, const ValueType& type,
                               const ReceiveOptions& options);
  StatusOr<SendHandle> Open(std::string_view name, const ValueType& type,
                            const SendOptions& options);

  Status Attach(gossip::Gossip& gossip);
  void Detach();
  void Stop();
  ChannelsStats Stats() const;

  gossip::Gossip* gossip() const;
  const WaitContext& context() const { return context_; }
  const HubHooks& hooks() const { return hooks_; }
  void SetDurableStore(std::shared_ptr<DurableStore> store);

 private:
  struct Ends {
    std::vector<std::shared_ptr<SendEnd>> senders;
    std::vector<std::shared_ptr<ReceiveEnd>> receivers;
  };

  template <typename Handle, typename Options>
  StatusOr<Handle> OpenEnd(std::string_view name, const ValueType& type, const Options& options);
  // Returns the ends whose values may leave the process, over the network or also into a store.
  Ends TravellingEnds(bool with_durable) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  void SetNode(const NodeName& node) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  Status Connect(Wire& wire, const Ends& ends);
  void OnWireStopped();

  const WaitContext context_;
  const HubHooks hooks_;
  const std::unique_ptr<Logger> own_logger_;
  Logger& logger_;
  EventCount changed_;  // gossip_ has become null, or wire_ was set

  mutable absl::Mutex mutex_;
  Random& random_ ABSL_GUARDED_BY(mutex_);
  ChannelTable table_ ABSL_GUARDED_BY(mutex_);
  gossip::Gossip* gossip_ ABSL_GUARDED_BY(mutex_) = nullptr;  // until the wire has stopped
  bool attaching_ ABSL_GUARDED_BY(mutex_) = false;
  std::shared_ptr<Wire> wire_ ABSL_GUARDED_BY(mutex_);
  NodeName node_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<durable::StoreBackend> durable_ ABSL_GUARDED_BY(mutex_);
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_HUB_HUB_STATE_H_
