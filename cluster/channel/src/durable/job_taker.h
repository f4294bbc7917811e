// A JobTaker feeds a durable Receiver from a queue, and settles each job when the program has dealt
// with it. It holds at most ReceiveOptions::prefetch jobs, even after their visibility has passed.
// ReceiveOptions::tries_max and retry_delay decide what happens to a job that keeps failing.
//
// With kTriesAutomatic, a job that fails with a transient error is postponed: a copy with its history
// replaces it, and the taker counts the tries. If the queue takes no copy, the job rests in the taker.
//
// Prefetched jobs that are still unread near the end of their visibility are given back, because the
// store would count them as failed and deliver them twice. Until the program has handled another job,
// the taker then fetches only on demand: one job for each receive that finds the buffer empty. It
// keeps such a job, or a program that polls rarely would never find one.
//
// After the visibility of a job has passed, only an acknowledgement is sent. The server accepts any
// verdict from an earlier holder, so a late failure would take the job from the present one.

#ifndef QUERN_CHANNEL_SRC_DURABLE_JOB_TAKER_H_
#define QUERN_CHANNEL_SRC_DURABLE_JOB_TAKER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "durable/job_history.h"
#include "durable/store_backend.h"
#include "durable/store_task.h"
#include "local/seam.h"
#include "quern/runtime/logger.h"

namespace quern::durable {

class JobTaker final : public StoreTask {
 public:
  JobTaker(std::shared_ptr<StoreLink> link, QueueSpec queue, std::shared_ptr<channel::Inlet> inlet,
           Logger& logger, OnStalled on_stalled, HasQuarantine has_quarantine)
      : StoreTask(std::move(link)),
        queue_(std::move(queue)),
        inlet_(std::move(inlet)),
        logger_(logger),
        on_stalled_(std::move(on_stalled)),
        has_quarantine_(std::move(has_quarantine)) {}

 private:
  struct Held {
    StoredRecord job;
    JobHistory history;
    Time taken{};
    Time hidden_until{};  // after that, another taker may have it
    bool read = false;    // it is known to have left the buffer
  };

  bool Step() override;
  void Abandon() override { inlet_->Unbind(); }
  bool automatic() const { return inlet_->options().tries_max == kTriesAutomatic; }
  // Returns the tries that count against a job, the present delivery included.
  int TriesOf(const Held& held) const;
  void SettleHandled();
  void Fail(uint64_t ticket, Held held, const Status& why);
  void Postpone(uint64_t ticket, const Held& held, const Status& why);
  void Rest(uint64_t ticket, Held held);
  // Returns false if it has settled the job, which is not for the program.
  bool Screen(const Held& held);
  void Offer();
  void Pause();
  void Take();
  void Took(StatusOr<std::vector<StoredRecord>> jobs);
  Time NextReview() const;
  void ScheduleReview();
  void GiveBackUnread();
  Duration ExtensionLimit() const;
  bool MayExtend(const Held& held);
  void NoteRead();
  void Extend();
  void ExtendOne(uint64_t ticket, const StoredRecord& job, Time until);
  void Bury(Held held, const std::string& why);
  // Replaces a job by a copy. Unless `ticket` is 0, the job rests under it if that fails.
  void Replace(const Held& held, uint64_t ticket);
  void GiveBack(const Held& held);
  void Settle(const Held& held, Settlement how);
  void OnUnsettled(const Held& held, bool done, const Status& why);

  const QueueSpec queue_;
  const std::shared_ptr<channel::Inlet> inlet_;
  Logger& logger_;                      // used only within Step()
  const OnStalled on_stalled_;          // likewise; it may be null
  const HasQuarantine has_quarantine_;  // likewise
  std::map<uint64_t, Held> held_;       // by their tickets
  uint64_t last_ticket_ = 0;
  uint64_t last_offered_ = 0;
  DurableStore::CallId take_ = 0;
  size_t writes_ = 0;   // that the store has not answered
  size_t copying_ = 0;  // of these, the copies
  size_t resting_ = 0;  // of held_
  Time next_warning_ = Time::min();
  bool pausing_ = false;
  bool extending_ = false;
  bool reviewing_ = false;
  bool on_demand_ = false;
  bool has_been_late_ = false;
  bool settles_late_ = false;  // a Take() could fetch that job before its acknowledgement arrives
  // Unread jobs wait here for the end of a cancelled Take(), which would fetch them again.
  std::vector<Held> returning_;
};

}  // namespace quern::durable

#endif  // QUERN_CHANNEL_SRC_DURABLE_JOB_TAKER_H_
