// The replies that a grain keeps for idempotency keys, and the calls with a key that run now. The replies are
// one text, the name of a mark, so a save copies them at once (docs/internals/record-parts.md). It does no
// I/O. Owner only.

#ifndef QUERN_RUNTIME_SRC_GRAIN_STORED_REPLIES_H_
#define QUERN_RUNTIME_SRC_GRAIN_STORED_REPLIES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/fiber_sync.h"
#include "quern/runtime/state_store.h"

namespace quern::internal {

class Envelope;

struct KeyedRequest {
  std::string id;       // from StoredReplies::IdOf()
  uint64_t digest = 0;  // of the message
  WallTime expires;
};

struct StoredReply {
  // These are stored as numbers. A lower one is the absl::StatusCode of the reply.
  static constexpr uint8_t kInterrupted = 100;
  static constexpr uint8_t kTooLarge = 101;

  uint64_t digest = 0;
  uint8_t outcome = 0;
  std::string bytes;  // the reply, or the message of the error
};

class StoredReplies {
 public:
  static std::string IdOf(std::string_view caller, std::string_view type, std::string_view key);

  // Takes its mark out of a record.
  void Load(StateSnapshot& stored);
  // Adds its mark, in which the running calls count as interrupted.
  void AddTo(StateSnapshot& snapshot);

  void Expire(WallTime now);
  bool empty() const { return text_.empty() && running_.empty(); }
  size_t bytes() const { return text_.size(); }
  std::optional<StoredReply> Find(const std::string& id) const;

  void Begin(const Envelope* envelope, KeyedRequest request);
  // Returns true if a write has been made since Begin().
  bool WasWritten(const Envelope* envelope) const;
  // Ends a call. Without an outcome it is forgotten, unless it was written.
  void End(const Envelope* envelope, std::optional<uint8_t> outcome, std::string_view bytes);
  bool IsRunning(const Envelope* envelope) const;

  // Waits until no call with this id runs. Returns false after the deadline. Suspends.
  bool AwaitEnd(const std::string& id, Time deadline);

 private:
  struct Running {
    const Envelope* envelope;
    KeyedRequest request;
    bool was_written = false;
  };

  std::string text_;  // the entries from the oldest on, each followed by a comma
  std::vector<Running> running_;
  FiberMutex mutex_;  // only for the wait
  FiberCondVar ended_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_STORED_REPLIES_H_
