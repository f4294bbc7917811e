// The outbox as a part of its grain's record: it passes saved messages to the Relay, and puts the lanes
// into each write. Owner only.

#ifndef QUERN_DURABLE_SRC_OUTBOX_OUTBOX_PART_H_
#define QUERN_DURABLE_SRC_OUTBOX_OUTBOX_PART_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "outbox/lane_rows.h"
#include "outbox/relay.h"
#include "quern/runtime/internal/erasure.h"
#include "quern/runtime/internal/record_part.h"

namespace quern::outbox {

class OutboxPart final : public internal::RecordPart, public internal::ErasablePart {
 public:
  OutboxPart(GrainBase* grain, internal::OwnActivation own, std::vector<MessageType> types);
  ~OutboxPart() override;

  // Adds a message to the next save, or makes that save fail.
  void Stage(StatusOr<Outgoing> message);
  size_t Discard(const GrainId& receiver);
  Relay& relay() { return relay_; }

  Status Load() override;
  StatusOr<internal::PartChange> Collect(bool clears) override;
  void BeginUpdate() override;
  void EndUpdate(bool undo) override;
  OnStored BeforeWrite() override;
  std::optional<WallTime> HasWork() const override;
  StatusOr<bool> ArrangeWakeUp(bool in_commit) override;
  Status OnWake(bool is_busy) override;
  std::function<void()> Erase() override;

 private:
  enum class Fate : uint8_t { kUnsaved, kSaved, kTakenBack };

  // Ends the activation if there are unsaved messages.
  void TakeBack() const;
  // Keeps a Deferred from taking them back. Returns false if one has done so.
  bool ClaimStaged();
  void NoteWork(bool has_work);
  Status SaveError(const Status& why) const;

  const internal::OwnActivation grain_;
  Relay relay_;
  LaneRows rows_;
  bool is_in_record_ =
      false;  // a program without an outbox can read the record until its first save

  bool has_added_ = false;  // messages, in this activation

  // The messages for the next save, and the first mistake in them.
  std::vector<Outgoing> staged_;
  Status mistake_;
  // Null unless a handler has added some outside an update. Its Deferred may change this on any thread.
  std::shared_ptr<std::atomic<Fate>> fate_;
  // Both as they were when the running Update() began.
  std::vector<std::pair<size_t, Status>> before_;

  std::shared_ptr<void> active_;  // while the record has messages or closings
};

}  // namespace quern::outbox

#endif  // QUERN_DURABLE_SRC_OUTBOX_OUTBOX_PART_H_
