// A ProducerQueue is the data that the handle of a producer and its actor share: the window, its
// stored copy, and whether the producer has ended. Senders append to it under a lock, and wake the
// actor only if that would not look again anyway.
//
// Thread-safe. Nothing here waits, sends or calls the program.

#ifndef QUERN_DURABLE_SRC_DELIVERY_PRODUCER_QUEUE_H_
#define QUERN_DURABLE_SRC_DELIVERY_PRODUCER_QUEUE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "delivery/actor_parts.h"
#include "delivery/census.h"
#include "delivery/send_window.h"
#include "delivery/stored_window.h"
#include "quern/delivery/producer_options.h"

namespace quern::delivery {

class ProducerQueue final : public Counted {
 public:
  struct Pushed {
    uint64_t sequence = 0;  // 0: the window is full
    uint64_t place = 0;     // in line, if the message waits for room
    bool wake = false;      // the caller has to wake the actor
  };
  // The work that the actor has to do now.
  struct Step {
    bool send = false;  // the actor takes a slot, and then calls TakeBatch()
    std::optional<Overdue> park;
    std::optional<Parcel> save;
    StateClaim claim;  // for `save`
    Time due = kNever;
    bool finished = false;  // closed, and nothing is left
  };
  struct Answered {
    SendWindow::Outcome outcome;
    Duration stalled_for;
    Status last_error;
  };

  ProducerQueue(ProducerOptions options, std::string consumer, internal::Sign sign);
  ~ProducerQueue() override { gate_.Close(); }  // Open() may have failed without a handle

  // Begins with `record`, which was read under `claim` if the producer is durable. Call it before
  // Push().
  void Begin(Parcel record, std::optional<StateClaim> claim, WallOffset wall = {});

  // Takes `bytes` unless the window is full. With `may_wait`, the message then waits in line: the caller
  // has to await its place, and then call Leave().
  //   FAILED_PRECONDITION  The producer is closed or has ended.
  StatusOr<Pushed> Push(std::string bytes, bool may_wait);
  // Returns the number of the message at that place, or 0 if it has found no room.
  uint64_t Leave(uint64_t place);
  // Refuses further messages. Returns true if the actor has to be notified.
  bool Close();

  Step Next(Time now, WallTime wall);
  // Returns the batch of the last Step with `send`, unless the producer has ended.
  std::optional<Parcel> TakeBatch(size_t messages_max);
  Answered OnAnswer(const StatusOr<Confirmation>& answer, Time now);
  Answered OnParked(const Status& parked, Time now);
  // Returns an error if the producer has to end.
  Status OnSaved(StatusOr<StateClaim> saved, Time now);
  void Redirect(std::string consumer);
  // While `why` is an error, a Send() waits for the confirmation of its message as well, because no
  // producer would open the queue after a crash.
  void SetWakeUpError(Status why);

  // Ends the producer, and returns the messages that are lost with it. `why` is OK if it has finished.
  // Returns nothing if it has ended before.
  std::optional<std::vector<GivenUp>> End(const Status& why);

  // Returns the parcel that closes the stream of an ended producer, if its consumer wants one.
  std::optional<Parcel> Farewell() const;

  // Returns the answer to `await`, if it has one by now. A message that was given up or parked is
  // reported once.
  std::optional<Status> Result(const Await& await);
  // Returns how many messages are unconfirmed, and why.
  std::string Backlog() const;
  // Returns OK until the producer has ended.
  Status ended() const;

  const ProducerOptions& options() const { return options_; }
  std::string label() const;
  uint64_t last() const;
  ProducerStats stats() const;
  Gate& gate() { return gate_; }

  void AddTo(Totals& totals) const override { totals.Add(stats()); }
  bool IsDurable() const override { return options_.durable; }
  std::string Describe() const override;
  void OnSystemStop() override { (void)End(absl::CancelledError("the system has stopped")); }

 private:
  uint64_t Append(std::string bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::string Label() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  Status Ended() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const ProducerOptions options_;
  const internal::Sign sign_;  // of the messages of this program
  Gate gate_;
  mutable absl::Mutex mutex_;
  std::string consumer_ ABSL_GUARDED_BY(mutex_);
  std::optional<SendWindow> window_ ABSL_GUARDED_BY(mutex_);
  std::optional<StoredWindow> stored_ ABSL_GUARDED_BY(mutex_);
  // By their places: the messages that wait for room, and the numbers of those that have found it.
  std::map<uint64_t, std::string> line_ ABSL_GUARDED_BY(mutex_);
  std::map<uint64_t, uint64_t> admitted_ ABSL_GUARDED_BY(mutex_);
  uint64_t last_place_ ABSL_GUARDED_BY(mutex_) = 0;
  bool asleep_ ABSL_GUARDED_BY(mutex_) = true;  // no event will make the actor see a new message
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  std::optional<Status> end_ ABSL_GUARDED_BY(mutex_);
  Status wake_up_error_ ABSL_GUARDED_BY(mutex_);
  Status unreported_ ABSL_GUARDED_BY(mutex_);  // the first loss since the last Flush()
};

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_PRODUCER_QUEUE_H_
