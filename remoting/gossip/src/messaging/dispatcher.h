// Passes each received message to the handler of its type, the catch-all handler or the inbox, and
// bounds what waits for them.
//
// Thread-safe. It must outlive the jobs of the bridge's handler queue.

#ifndef QUERN_GOSSIP_SRC_MESSAGING_DISPATCHER_H_
#define QUERN_GOSSIP_SRC_MESSAGING_DISPATCHER_H_

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "messaging/bridge.h"
#include "messaging/byte_budget.h"
#include "quern/gossip/internal/typed_handler.h"

namespace quern::gossip {

// The names of the module's own messages begin with this. Programs never see them.
inline constexpr std::string_view kServicePrefix = "quern.map.";

class Dispatcher {
 public:
  // A handler of the module itself. It runs on the executor.
  using Service = std::function<void(const Message&)>;

  Dispatcher(std::shared_ptr<Bridge> bridge, bool has_inbox)
      : bridge_(std::move(bridge)), has_inbox_(has_inbox) {}

  // Sets a handler, or removes it with null. The empty type is that of the catch-all handler.
  void SetHandler(std::string_view type, typed::Stored handler);
  // Destroys the handlers, which may hold a map and so this object.
  void RemoveHandlers();

  // Returns false if the type has a service already.
  bool AddService(const std::string& type, Service service);
  void RemoveService(const std::string& type);

  // Returns false if a message of this type would be dropped for the lack of a handler.
  bool Accepts(std::string_view type) const;

  // Returns true if the sender has to hold further messages of this type. Without room, it drops or
  // refuses the message unless that `must_be_kept`. Executor only.
  bool Dispatch(Message message, bool must_be_kept);
  // Returns true if that hold may end.
  bool HasRoomFor(const MemberId& sender, std::string_view type) const;
  // Returns true if no message waits for a handler.
  bool IsDrained() const;

  StatusOr<Message> Receive(Duration timeout);  // as Gossip::Receive()

  // Ends the waits for the inbox, once it is empty.
  void Close();

 private:
  // Shared, because a handler may be replaced while it runs.
  using SharedHandler = std::shared_ptr<const typed::Stored>;

  enum class Route : uint8_t { kHandler, kInbox, kNone, kFull };

  // Takes the message's room in a budget, and appends it to the inbox if it belongs there.
  Route Admit(const Message& message, bool must_be_kept, bool* is_exceeded);
  SharedHandler FindHandler(std::string_view type) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  void RunService(const Message& message);
  void RunHandler(const Message& message);
  void RefuseUnhandled(const Message& message);

  const std::shared_ptr<Bridge> bridge_;
  const bool has_inbox_;
  mutable absl::Mutex mutex_;
  std::map<std::string, SharedHandler, std::less<>> handlers_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, Service> services_ ABSL_GUARDED_BY(mutex_);
  std::deque<Message> inbox_ ABSL_GUARDED_BY(mutex_);
  // Two budgets, so that an inbox that is not read does not block the handlers.
  ByteBudget inbox_budget_ ABSL_GUARDED_BY(mutex_);
  ByteBudget handler_budget_ ABSL_GUARDED_BY(mutex_);
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  Wakeups inbox_changed_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MESSAGING_DISPATCHER_H_
