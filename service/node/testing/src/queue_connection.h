// The connection of one process of a TestCluster to the store of durable channels and topics. Answers
// and timers run on the executor of the process, so a paused or crashed process prolongs no job.

#ifndef QUERN_NODE_TESTING_SRC_QUEUE_CONNECTION_H_
#define QUERN_NODE_TESTING_SRC_QUEUE_CONNECTION_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quern/channel/durable_store.h"
#include "quern/runtime/executor.h"

namespace quern::testing::internal {

class QueueConnection final : public DurableStore,
                              public std::enable_shared_from_this<QueueConnection> {
 public:
  QueueConnection(DurableStore& store, Executor& executor) : store_(store), executor_(executor) {}

  // While it is cut off, calls fail, and the store gives it no job.
  void SetCutOff(bool cut_off) {
    cut_off_ = cut_off;
    if (!cut_off) return;
    for (const auto& [number, call] : takes_) store_.Cancel(call);
  }

  void Enqueue(const QueueSpec& queue, DurableRecord record, Duration timeout,
               Done<DurableWrite> done) override {
    if (Admit(done)) store_.Enqueue(queue, record, timeout, Relayed(done));
  }
  CallId Take(const QueueSpec& queue, size_t count, Duration wait, Duration timeout,
              Done<std::vector<StoredRecord>> done) override {
    if (!Admit(done)) return 0;
    const auto relayed = Relayed(done);
    return takes_[calls_] = store_.Take(queue, count, wait, timeout, relayed);
  }
  void Settle(const QueueSpec& queue, StoredRecord job, Settlement how, Duration timeout,
              StatusDone done) override {
    if (Admit(done)) store_.Settle(queue, job, how, timeout, Relayed(done));
  }
  void Depth(const QueueSpec& queue, Duration timeout, Done<QueueDepth> done) override {
    if (Admit(done)) store_.Depth(queue, timeout, Relayed(done));
  }
  void ReadDeadLetters(const QueueSpec& queue, uint64_t from, size_t count, Duration timeout,
                       Done<std::vector<StoredRecord>> done) override {
    if (Admit(done)) store_.ReadDeadLetters(queue, from, count, timeout, Relayed(done));
  }
  void RemoveDeadLetter(const QueueSpec& queue, uint64_t sequence, Duration timeout,
                        StatusDone done) override {
    if (Admit(done)) store_.RemoveDeadLetter(queue, sequence, timeout, Relayed(done));
  }
  void AddDeadLetter(const QueueSpec& queue, const StoredRecord& letter, Duration timeout,
                     const Done<DurableWrite>& done) override {
    if (Admit(done)) store_.AddDeadLetter(queue, letter, timeout, Relayed(done));
  }
  void Append(const LogSpec& log, DurableRecord record, Duration timeout,
              Done<DurableWrite> done) override {
    if (Admit(done)) store_.Append(log, record, timeout, Relayed(done));
  }
  CallId Read(const LogSpec& log, LogQuery query, Duration timeout, Done<LogBatch> done) override {
    return Admit(done) ? store_.Read(log, query, timeout, Relayed(done)) : 0;
  }
  void Seek(const LogSpec& log, WallTime time, Duration timeout, Done<uint64_t> done) override {
    if (Admit(done)) store_.Seek(log, time, timeout, Relayed(done));
  }
  void SavePosition(const LogSpec& log, std::string subscriber, uint64_t next, Duration timeout,
                    StatusDone done) override {
    if (Admit(done)) store_.SavePosition(log, subscriber, next, timeout, Relayed(done));
  }
  void LoadPosition(const LogSpec& log, std::string subscriber, Duration timeout,
                    Done<uint64_t> done) override {
    if (Admit(done)) store_.LoadPosition(log, subscriber, timeout, Relayed(done));
  }
  void SaveSubscriber(const LogSpec& log, const LogPosition& position, Duration timeout,
                      const StatusDone& done) override {
    if (Admit(done)) store_.SaveSubscriber(log, position, timeout, Relayed(done));
  }
  void List(const ListQuery& query, Duration timeout, const Done<StoreListing>& done) override {
    if (Admit(done)) store_.List(query, timeout, Relayed(done));
  }
  void Cancel(CallId call) override { store_.Cancel(call); }
  void After(Duration delay, std::function<void()> closure) override {
    executor_.PostAfter(delay, std::move(closure));
  }
  const Clock& clock() const override { return store_.clock(); }

 private:
  static Status CutOff() {
    return absl::UnavailableError("this node is cut off from the durable store");
  }

  // Returns false if the connection is cut off, and fails the call then.
  template <typename Callback>
  bool Admit(const Callback& done) {
    if (cut_off_) executor_.Post([done] { done(CutOff()); });
    return !cut_off_;
  }

  // Returns a callback for the store, which outlives the process.
  template <typename Result>
  std::function<void(Result)> Relayed(const std::function<void(Result)>& done) {
    return [weak = weak_from_this(), number = ++calls_, done](Result result) {
      const std::shared_ptr<QueueConnection> self = weak.lock();
      if (self == nullptr) return;
      self->takes_.erase(number);
      if (self->cut_off_) result = absl::DeadlineExceededError(CutOff().message());
      self->executor_.Post([done, result = std::move(result)] { done(result); });
    };
  }

  DurableStore& store_;
  Executor& executor_;
  uint64_t calls_ = 0;
  std::map<uint64_t, CallId> takes_;  // those that wait, by their number among the calls
  bool cut_off_ = false;
};

}  // namespace quern::testing::internal

#endif  // QUERN_NODE_TESTING_SRC_QUEUE_CONNECTION_H_
