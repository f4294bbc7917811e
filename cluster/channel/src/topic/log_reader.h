// A LogReader feeds a durable subscription from the log, as fast as its subscriber reads. If the
// subscription has a name, it saves the position behind the last message that was handled. In a
// cluster it does both only while it holds the claim of that name, and is a standby otherwise.

#ifndef QUERN_CHANNEL_SRC_TOPIC_LOG_READER_H_
#define QUERN_CHANNEL_SRC_TOPIC_LOG_READER_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "durable/store_task.h"
#include "quern/channel/internal/name_claim.h"
#include "topic/name_check.h"
#include "topic/subscription.h"

namespace quern::topic {

class LogReader final : public durable::StoreTask {
 public:
  struct Start {
    LogSpec log;
    std::string name;  // empty: no position is saved
    uint64_t from = 1;
    // If this is set, the reader waits for that time, and then looks up where it begins.
    std::optional<WallTime> time{};
    std::string widened_from{};  // as in SubscriptionOptions
    bool ends_at_gap = false;    // the store cannot keep the unread messages of the name
    // The name may have read another type. So the reader parks the messages of other types that wait when it
    // begins, and then saves this note.
    std::optional<TypeNote> unconfirmed_type{};
  };

  LogReader(std::shared_ptr<durable::StoreLink> link, std::unique_ptr<Subscription> subscription,
            Start start, ClaimName claim_name)
      : StoreTask(std::move(link)),
        subscription_(std::move(subscription)),
        log_(std::move(start.log)),
        name_(std::move(start.name)),
        widened_from_(std::move(start.widened_from)),
        ends_at_gap_(start.ends_at_gap),
        claim_name_(std::move(claim_name)),
        role_(claim_name_ == nullptr ? Role::kReader : Role::kStandby),
        start_time_(start.time),
        unconfirmed_type_(std::move(start.unconfirmed_type)),
        next_(start.from),
        position_(start.from) {}

  // These are thread-safe.
  const std::string& name() const { return name_; }
  Subscription& subscription() { return *subscription_; }
  TopicStats::Subscription Stats() const;
  // Returns when the limits of the log last removed records that the reader had not come to.
  Time overtaken_at() const { return overtaken_at_; }

 private:
  enum class Role : uint8_t { kStandby, kReader, kResigning };
  enum class Fate : uint8_t { kOpen, kHandled, kFailed };
  // A message that is delivered again if its subscriber calls Nack().
  struct Copy {
    StoredRecord stored;
    uint64_t refusals = 0;
  };

  bool Step() override;
  // These are the steps of the three roles. The first two return as Step().
  bool StepAsReader(bool ended);
  bool StepAsStandby(bool ended);
  void Resign();
  // Ends the subscription or pauses, unless the name can continue at its position.
  void OnListed(const StatusOr<StoreListing>& listing);
  // Becomes the reader, at the saved position; 0 stands for none.
  void TakeOver(uint64_t position);
  void Abandon() override {
    End();
    claim_.reset();
  }
  void End() { subscription_->End({.cause = CloseCause::kStopped}); }
  void NoteHandled();
  // Returns true if the message will be delivered again.
  bool Settle(uint64_t ticket, const Status& result);
  void Repeat();
  void Feed();
  bool Deliver(const StoredRecord& stored, uint64_t ticket);
  void Park();
  void SeekStart();
  void SeekBacklogEnd();
  void ConfirmType();
  void Read();
  void Took(StatusOr<LogBatch> batch);
  void Rewind(uint64_t next);
  void Save();
  void ScheduleRefresh();
  void Fail(const Status& why);
  void Pause(Duration pause);
  void SetTrouble(std::string text);

  const std::unique_ptr<Subscription> subscription_;
  const LogSpec log_;
  const std::string name_;
  const std::string widened_from_;
  const bool ends_at_gap_;
  const ClaimName claim_name_;  // null: it is always the reader
  std::unique_ptr<NameClaim> claim_;
  Role role_;
  // Until this is cleared, the reader has no position, and neither reads nor saves.
  std::optional<WallTime> start_time_;
  std::optional<TypeNote> unconfirmed_type_;
  uint64_t backlog_end_ = 0;         // the end of the log when it began to read with that type
  std::deque<StoredRecord> read_;    // one batch, on its way into the buffer
  std::map<uint64_t, Fate> fates_;   // of the messages that the position has not passed
  std::map<uint64_t, Copy> copies_;  // by ticket, until they are handled
  std::deque<uint64_t> due_;         // the tickets of refused copies whose pause is over
  size_t refused_ = 0;               // the copies that were refused at least once
  bool last_has_failed_ = false;     // of the messages that have left fates_
  uint64_t next_;                    // of the next Read()
  uint64_t position_;
  uint64_t saved_ = 0;  // 0: the position must be saved, even if it has not changed
  Time saved_at_{};
  std::atomic<Time> overtaken_at_{Time::min()};
  // The dead letter of read_.front(), which stays there until this is stored.
  std::optional<StoredRecord> letter_;
  // A ticket is a sequence plus this. Tickets up to it are of messages that the log has lost.
  uint64_t ticket_base_ = 0;
  uint64_t rewinds_ = 0;
  DurableStore::CallId reading_ = 0;
  bool seeking_ = false;
  bool saving_ = false;
  bool parking_ = false;
  bool refreshing_ = false;
  bool pausing_ = false;
  bool failing_ = false;  // trouble_ is an error of the store
  bool gave_up_ = false;  // a save has failed after the subscription had ended

  mutable absl::Mutex trouble_mutex_;
  std::string trouble_ ABSL_GUARDED_BY(trouble_mutex_);
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_LOG_READER_H_
