// A NetworkInbox decodes and delivers the messages that one thread receives from other nodes. It
// does what NetworkPort::Decode() and DeliverToActor() do, but without locks and allocations: it
// remembers the last kinds and actors, and gives its thread the pooled memory of a worker.
//
// Users never include this header. Only the thread that has created it may use it. It is destroyed
// there, or after the end of that thread.

#ifndef QUERN_RUNTIME_NETWORK_INBOX_H_
#define QUERN_RUNTIME_NETWORK_INBOX_H_

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include <absl/functional/any_invocable.h>

#include "quern/runtime/credit.h"
#include "quern/runtime/network_port.h"

namespace quern {

// An InboundMessage that refers to the memory of its caller.
struct ArrivedMessage {
  std::string_view kind;
  std::string_view type_name;
  std::string_view body;
  Time deadline;
  const SenderStamp& sender;
  std::span<const std::string> call_chain;
  const Headers& headers;
  std::weak_ptr<RemoteAsker>* asker;
  Credit credit{};  // returned when the message has been handled or dropped
  absl::AnyInvocable<void(EncodedReply&)> on_reply{};
  std::string_view layouts{};
};

// The grains that a message names. An empty kind stands for none.
struct ExpectedGrains {
  const GrainId* receiver;
  const GrainId* sender;
};

class NetworkInbox {
 public:
  // `port` is System::network_port().
  static std::unique_ptr<NetworkInbox> For(NetworkPort& port);

  virtual ~NetworkInbox() = default;

  // Begins to load the memory that the next messages will need. Among many grains, each message would
  // otherwise wait for several cache misses in a row.
  virtual void Expect(std::span<const ExpectedGrains> messages) = 0;

  // Takes `credit` and `on_reply` out of the message unless it fails. A tell is then a dead letter.
  // The epoch of the sender is checked only when the message is delivered.
  virtual StatusOr<RemoteMessage> Decode(ArrivedMessage& message) = 0;

  virtual TellResult DeliverToActor(std::string_view path, RemoteMessage message) = 0;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_NETWORK_INBOX_H_
