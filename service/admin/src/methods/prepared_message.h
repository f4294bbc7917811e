// A message from the API, encoded for its target, and a way to wait for the answers to it.

#ifndef QUERN_ADMIN_SRC_METHODS_PREPARED_MESSAGE_H_
#define QUERN_ADMIN_SRC_METHODS_PREPARED_MESSAGE_H_

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "quern/runtime/internal/encoded_target.h"
#include "quern/runtime/system.h"

namespace quern::admin {

// Returns the messages of a kind, or of a target. `target` is as in DescribeRequest.
//   FAILED_PRECONDITION  The target is an actor whose messages cannot be encoded.
StatusOr<const internal::WireTable*> MessagesOf(System& system, const std::string& target);

struct PreparedMessage {
  // Finds the type of a message by its name, and encodes its JSON.
  //   NOT_FOUND         There is no such target, or it has no such message.
  //   INVALID_ARGUMENT  The name is not unique, or the JSON does not fit the type.
  static StatusOr<PreparedMessage> Prepare(System& system, const std::string& target,
                                           const std::string& name, const std::string& json);

  const internal::WireEntry* type = nullptr;
  std::string body{};
  Headers headers{};
};

// Asks that one thread has begun, and whose answers it takes as they come. The destructor gives up the open
// ones. Owner only.
class OpenAsks {
 public:
  struct Answer {
    StatusOr<std::string> reply;
    Duration took;
  };

  // Each ask fails with DEADLINE_EXCEEDED after `timeout`.
  OpenAsks(System& system, Duration timeout);
  ~OpenAsks();
  OpenAsks(const OpenAsks&) = delete;
  OpenAsks& operator=(const OpenAsks&) = delete;

  // Fails as EncodedTarget::Send().
  Status Begin(const internal::EncodedTarget& target, const PreparedMessage& message);

  // Waits until one or more asks have ended, and returns them. Some must be open. Blocks the thread.
  std::vector<Answer> Next();

  size_t size() const { return open_.size(); }

 private:
  struct Open {
    Time began;
    std::weak_ptr<RemoteAsker> asker{};
  };
  struct Inbox;

  System& system_;
  const Duration timeout_;
  const std::shared_ptr<Inbox> inbox_;  // shared with the repliers, which may be late
  std::map<uint64_t, Open> open_;       // the oldest first
  uint64_t begun_ = 0;
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_PREPARED_MESSAGE_H_
