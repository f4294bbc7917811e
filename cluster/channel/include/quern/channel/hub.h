// Channels is the hub of the named channels of one process. Ends that are opened with the same name
// belong to one channel: in this process, and after Attach() in all members of a gossip cluster. It
// needs no System; a System has a hub of its own behind System::Receive() and System::Send().
//
//   quern::Channels channels;
//   auto orders = channels.Receive<Order>("orders", {.buffer = 10}).value();
//   auto sender = channels.Send<Order>("orders").value();
//   sender.Send(Order{"tea"});
//   std::cout << orders.Receive().value().item << "\n";
//
// A name is 1 to kChannelNameBytesMax bytes of UTF-8, and is compared byte by byte. Values leave the
// process if their type has a Codec with a name (codec.h), or is a variant, vector, optional or pair
// of such types. Channels of other types work within the process.
//
// Thread-safe. It has no thread. "Waits" means that a call suspends the handler of an actor, and
// blocks a plain thread.

#ifndef QUERN_CHANNEL_HUB_H_
#define QUERN_CHANNEL_HUB_H_

#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include <absl/functional/function_ref.h>

#include "quern/channel/internal/handles.h"
#include "quern/channel/internal/value_type.h"
#include "quern/channel/options.h"
#include "quern/channel/receiver.h"
#include "quern/channel/sender.h"
#include "quern/channel/stats.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/random.h"
#include "quern/runtime/status.h"

namespace quern {

namespace gossip {
class Gossip;
}

class DurableStore;

namespace channel {
class HubState;
struct WaitContext;

// The parts of a hub that only Quern's own modules and simulations set. All may be null.
struct HubHooks {
  // Replaces the waits of plain threads (wait/parker.h).
  std::function<bool(Duration, const std::function<void(std::function<void()>)>&)> simulated_wait{};
  // Calls its argument so that the Refs which that decodes belong to a System.
  std::function<void(absl::FunctionRef<void()>)> decode_scope{};
  // Gets the name and the type of the queue of each durable end that has been opened.
  std::function<void(std::string_view name, std::string_view type)> on_queue{};
  // Gets the name of a queue with a job that keeps being postponed, and for how long that holds.
  std::function<void(std::string_view name, Duration lasting)> on_stalled{};
  // Returns true if a grain is in quarantine. A job that has crashed its receivers may be for that grain.
  std::function<bool()> has_quarantine{};
  // Returns the buffer that the calling actor had in this hub before its restart, or an empty handle.
  ReceiveHandle (*reopen)(const void* hub, std::string_view name, const ValueType& type,
                          const ReceiveOptions& options) = nullptr;
  // Runs in each Publish() before a subscriber can get the message, and without a lock.
  void (*before_publish)() = nullptr;
};
}  // namespace channel

// These objects must outlive the hub, and the clock also its handles and receipts.
struct ChannelsOptions {
  Clock* clock = nullptr;    // null: SystemClock(); it must be the clock of the Gossip
  Random* random = nullptr;  // null: SystemRandom()
  Logger* logger = nullptr;  // null: warnings go to standard error
};

class Channels {
 public:
  using ReceiveOptions = quern::ReceiveOptions;
  using SendOptions = quern::SendOptions;

  explicit Channels(const ChannelsOptions& options = {}, channel::HubHooks hooks = {});
  // Calls Stop().
  ~Channels();
  Channels(const Channels&) = delete;
  Channels& operator=(const Channels&) = delete;

  // Open a new receive buffer, or a new sending end. They need no other side, and never wait.
  //   INVALID_ARGUMENT     The name or an option is invalid, or the name is open with another type;
  //                        the message names both types.
  //   RESOURCE_EXHAUSTED   There are too many names or ends (limits.h).
  //   FAILED_PRECONDITION  The mode is kDurable, and the hub has no store.
  //   UNAVAILABLE          The hub has stopped.
  template <typename T>
  StatusOr<Receiver<T>> Receive(std::string_view name, const ReceiveOptions& options = {}) {
    auto handle = OpenReceiver(name, channel::kNamedValueType<T>, options);
    if (!handle.ok()) return handle.status();
    return Receiver<T>(*std::move(handle));
  }
  template <typename T>
  StatusOr<Sender<T>> Send(std::string_view name, const SendOptions& options = {}) {
    auto handle = OpenSender(name, channel::kNamedValueType<T>, options);
    if (!handle.ok()) return handle.status();
    return Sender<T>(*std::move(handle));
  }

  // Connects all channels, open and future, with those of the other members of `gossip`, in place of
  // an earlier one. The hub may outlive the Gossip, and its handles stay open. Waits for Detach().
  //   UNAVAILABLE  The hub has stopped.
  //   Other codes  An open end cannot join the cluster, as in Receive(). All others have joined.
  Status Attach(gossip::Gossip& gossip);

  // Leaves the channels of the cluster; those of this process continue. Idempotent. Waits briefly.
  void Detach();

  // Sets the store of the ends with DeliveryMode::kDurable (docs/use/channels/durable.md), or removes it
  // with null. Call it before they are opened: those on an earlier store get and pass no more values.
  // Opening a durable end waits for the store, and fails as DurableStore does.
  void SetDurableStore(std::shared_ptr<DurableStore> store);

  // Waits up to kChannelStopTimeout for the values that are on their way to other nodes, detaches,
  // and closes all channels with CloseCause::kStopped. Buffered values can still be received.
  // Idempotent.
  void Stop();

  // Returns the state of all channels. Never waits.
  ChannelsStats Stats() const;

  // For Quern's own modules.
  gossip::Gossip* gossip() const;  // null unless one is attached and runs
  const channel::WaitContext& wait_context() const;

 private:
  StatusOr<channel::ReceiveHandle> OpenReceiver(std::string_view name,
                                                const channel::ValueType& type,
                                                const ReceiveOptions& options);
  StatusOr<channel::SendHandle> OpenSender(std::string_view name, const channel::ValueType& type,
                                           const SendOptions& options);

  const std::shared_ptr<channel::HubState> state_;  // shared with a callback of the network
};

}  // namespace quern

#endif  // QUERN_CHANNEL_HUB_H_
