// The replies that a grain keeps for idempotency keys, and the calls with a key that run now. The latest
// replies are one text in the record. A store with rows gets the others, and they leave memory
// (docs/internals/stores.md). Owner only.
//
// Without rows, a full grain refuses new keys: a key that it forgot early could run again.

#ifndef QUERN_RUNTIME_SRC_RECORD_STORED_REPLIES_H_
#define QUERN_RUNTIME_SRC_RECORD_STORED_REPLIES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/fiber_sync.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/record_part.h"
#include "record/reply_filter.h"

namespace quern::internal {

class Envelope;

// The id of a derived key begins with this letter, which base64 lacks.
inline constexpr char kDerivedIdMark = '~';
// The id of a step's call is a derived one that begins so.
inline constexpr std::string_view kStepIdMark = "~~";

struct KeyedRequest {
  bool is_derived() const { return id.starts_with(kDerivedIdMark); }
  bool is_of_step() const { return id.starts_with(kStepIdMark); }

  std::string id;       // from StoredReplies::IdOf()
  uint64_t digest = 0;  // of the message
  WallTime expires;
  bool is_first_attempt = false;  // of a step, so no row has its reply
};

struct StoredReply {
  // These are stored as numbers. A lower one is the absl::StatusCode of the reply.
  static constexpr uint8_t kInterrupted = 100;
  static constexpr uint8_t kTooLarge = 101;
  static constexpr uint8_t kResumable = 102;  // the bytes are those of NestedCalls::Encode()
  static constexpr uint8_t kErased = 103;     // it has neither bytes nor a digest

  uint64_t digest = 0;
  uint8_t outcome = 0;
  std::string bytes;  // the reply, or the message of the error
  WallTime expires;
};

class StoredReplies final : public RecordPart {
 public:
  explicit StoredReplies(Record& record) : RecordPart(record, kRepliesPart) {}

  static std::string IdOf(std::string_view caller, std::string_view type, std::string_view key);

  // Waits until no call with this id runs. Returns false after the deadline. Suspends.
  bool AwaitEnd(const std::string& id, Time deadline);

  // Returns the stored reply. If there is none, the call runs from now on, until End() or Forget(). Suspends.
  //   RESOURCE_EXHAUSTED  The record is full of replies.
  //   UNAVAILABLE         The store does not answer.
  StatusOr<std::optional<StoredReply>> FindOrBegin(const Envelope* envelope,
                                                   const KeyedRequest& request);
  // Begins a call whose reply will replace the one that FindOrBegin() has just returned.
  void BeginAgain(const Envelope* envelope, const KeyedRequest& request);
  bool Runs(const Envelope* envelope) const;
  // Returns true if the call runs, and its key is not derived, or is that of a step in a kind with keep_replies.
  bool HoldsSavesOf(const Envelope* envelope) const;
  // Returns true if the record has been saved while the call ran. It counts as interrupted there.
  bool WasWritten(const Envelope* envelope) const;
  // Stores that the call has begun, before anything leaves that its handler sends from now on. A retry after a
  // crash finds it resumable with these `calls`, or for good as interrupted if they are empty. Fails as
  // State::SaveSoon() does. Suspends while another fiber writes.
  Status Note(const Envelope* envelope, std::string calls);
  // Returns the latest expiry of a reply for a derived key that was dropped for lack of room.
  WallTime dropped_until() const { return dropped_until_; }

  // Returns true if a reply to a step that was stored at this time or later may be gone.
  bool MayHaveForgottenStep(WallTime since) const;
  // Removes these replies to steps, unless they are rows by now. It does not wait for the write. Suspends.
  void ForgetSteps(const std::vector<std::string>& ids);

  // Ends a call, and saves its reply without waiting for the write. Suspends.
  void End(const Envelope* envelope, uint8_t outcome, std::string_view bytes);
  // Ends a call that has had no effect, and removes its note. Suspends.
  void Withdraw(const Envelope* envelope);
  // Ends a call that has saved, and may run again all the same. Suspends.
  void Retract(const Envelope* envelope);
  // Ends a call without a reply, if it still runs. It is forgotten, unless it was written or noted.
  void Forget(const Envelope* envelope);

  // Returns when a write should follow the last one, to remove expired replies.
  std::optional<WallTime> due() const { return due_; }
  // Returns such a time for the replies in a record without rows.
  static std::optional<WallTime> DueIn(const RecordContent& content, Duration keep_replies);
  // Writes until no reply is due. Fails as State::Save() does. Suspends.
  Status RemoveExpired();

  // Leaves only the ids of the replies in the record, and of the running calls other than `eraser`. Call it
  // within a PartChange.
  void EraseRecent(const Envelope* eraser);
  // Does the same for the rows, with a write per page. Fails as State::Save() does. Suspends.
  Status EraseRows();

  Status Load() override;
  StatusOr<PartChange> Collect(bool clears) override;
  OnStored BeforeWrite() override;

 private:
  struct Running {
    const Envelope* envelope;
    KeyedRequest request;
    bool has_begun = false;  // false while its id is looked up
    bool was_written = false;
    std::optional<std::string> note = {};  // the `calls` of Note()
    bool is_in_image = true;               // the last write has `was_written` and `note`
    bool needs_no_note = false;            // all that it sends follows a write with "interrupted"
    bool replaces = false;
    bool is_erased = false;
  };

  Running& CallOf(const Envelope* envelope);
  // Returns the entry for a call that has begun, and has no reply.
  static std::string EntryOfBegun(const Running& call);
  void Remove(const Envelope* envelope, std::optional<uint8_t> outcome, std::string_view bytes);
  void Expire(WallTime now);
  void UpdateDue(WallTime now);
  std::string& TextOf(std::string_view id);
  void MoveToRows(std::string_view text);
  void MoveOldStepsToRows(WallTime now);
  // Returns false if the record has no room for another reply to a step.
  bool MakeRoomForStep(WallTime now);
  void TrimDerived();
  std::optional<StoredReply> FindInText(const KeyedRequest& request, WallTime now);
  StatusOr<std::optional<StoredReply>> FindInRows(const std::string& id, WallTime now);
  // Adds a page of the rows of earlier activations to the filter.
  Status LearnRows();

  std::string text_;     // the entries from the oldest on, each followed by a comma
  std::string derived_;  // likewise, for derived keys
  std::string steps_;    // likewise, for steps
  WallTime dropped_until_ = WallTime::min();
  WallTime last_expiry_ = WallTime::min();  // no entry of the texts expires later
  std::optional<WallTime> due_;
  ReplyFilter filter_;
  std::optional<std::string> unknown_from_;  // the filter may lack the ids from this one on
  int lookups_ = 0;
  WallTime first_due_ = WallTime::max();  // no row expires earlier
  std::vector<Running> running_;
  FiberMutex mutex_;  // only for the wait
  FiberCondVar ended_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_STORED_REPLIES_H_
