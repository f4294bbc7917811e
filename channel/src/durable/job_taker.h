// A JobTaker feeds a durable Receiver from a queue, and settles each job when the program has dealt
// with it. It holds at most ReceiveOptions::prefetch jobs, even after their visibility has passed.
// ReceiveOptions::tries_max and retry_delay decide what happens to a job that keeps failing.
//
// Prefetched jobs that are still unread near the end of their visibility are given back, because the
// store would count them as failed and deliver them twice. Until the program has handled another job,
// the taker then fetches only on demand: one job for each receive that finds the buffer empty. It
// keeps such a job, or a program that polls rarely would never find one.

#ifndef QUERN_CHANNEL_SRC_DURABLE_JOB_TAKER_H_
#define QUERN_CHANNEL_SRC_DURABLE_JOB_TAKER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "durable/store_task.h"
#include "local/seam.h"
#include "quern/runtime/logger.h"

namespace quern::durable {

class JobTaker final : public StoreTask {
 public:
  JobTaker(std::shared_ptr<StoreLink> link, QueueSpec queue, std::shared_ptr<channel::Inlet> inlet,
           Logger& logger)
      : StoreTask(std::move(link)),
        queue_(std::move(queue)),
        inlet_(std::move(inlet)),
        logger_(logger) {}

 private:
  struct Held {
    StoredRecord job;
    Time taken{};
    Time hidden_until{};  // after that, another taker may have it
    bool read = false;    // it is known to have left the buffer
  };

  bool Step() override;
  void Abandon() override { inlet_->Unbind(); }
  void SettleHandled();
  void Offer();
  void Take();
  void Took(StatusOr<std::vector<StoredRecord>> jobs);
  Time NextReview() const;
  void ScheduleReview();
  void GiveBackUnread();
  void Extend();
  void ExtendOne(uint64_t ticket, const StoredRecord& job, Time until);
  void LogDeadLetter(const Held& held, const Status& why);
  void GiveBack(const Held& held);
  void Settle(const Held& held, Settlement how);
  void OnUnsettled(const Held& held, bool done, const Status& why);

  const QueueSpec queue_;
  const std::shared_ptr<channel::Inlet> inlet_;
  Logger& logger_;                 // used only within Step()
  std::map<uint64_t, Held> held_;  // by their tickets
  uint64_t last_ticket_ = 0;
  uint64_t last_offered_ = 0;
  DurableStore::CallId take_ = 0;
  size_t writes_ = 0;  // that the store has not answered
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
