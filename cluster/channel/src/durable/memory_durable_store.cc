#include "quern/channel/memory_durable_store.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <utility>

#include "durable/memory_log.h"
#include "durable/memory_queue.h"
#include "quern/channel/internal/durable_checks.h"
#include "quern/remoting/asio_io.h"
#include "quern/runtime/check.h"

namespace quern {
namespace durable {
namespace {

using Records = std::vector<StoredRecord>;

Status Closed() { return absl::UnavailableError("the store was destroyed"); }

// The queues and logs, and the calls that wait for them. Executor only.
class Contents : public std::enable_shared_from_this<Contents> {
 public:
  // Answers a call that waits and returns true, if there are records or if this is the `last` poll.
  using Poll = std::function<bool(bool last)>;

  Contents(const Clock& clock, Executor& executor) : clock_(clock), executor_(executor) {}

  StatusOr<MemoryQueue*> Open(const QueueSpec& spec) {
    if (closed_) return Closed();
    MemoryQueue& queue = queues_.try_emplace(spec.name, spec, clock_).first->second;
    if (Status same = CheckQueueType(queue.type(), spec); !same.ok()) return same;
    return &queue;
  }

  StatusOr<MemoryLog*> Open(const LogSpec& spec) {
    if (closed_) return Closed();
    return &logs_.try_emplace(spec.name, spec, clock_).first->second;
  }

  StatusOr<StoreListing> ListQueues(const ListQuery& query) const {
    if (closed_) return Closed();
    StoreListing listing;
    for (const auto& [name, queue] : queues_) {
      if (query.except.contains(name)) continue;
      listing.queues.push_back({name, queue.type(), queue.Depth()});
    }
    return listing;
  }

  void Await(DurableStore::CallId call, Duration wait, Poll poll) {
    if (poll(wait <= Duration::zero() || waits_.size() >= durable_limits::kCallsMax)) return;
    waits_[call] = {std::move(poll), TimeAfter(clock_.Now(), wait)};
  }

  void EndWait(DurableStore::CallId call) {
    if (const auto wait = waits_.extract(call)) wait.mapped().poll(true);
  }

  // Polls the waits, oldest first, and sets the timer for the next moment at which one may end.
  void Serve() {
    QUERN_DCHECK(executor_.IsCallerSerialized());
    if (closed_) return;
    const Time now = clock_.Now();
    std::erase_if(waits_, [now](auto& wait) { return wait.second.poll(wait.second.end <= now); });
    Time next = kNever;
    for (const auto& [call, wait] : waits_) next = std::min(next, wait.end);
    for (const auto& [name, queue] : queues_) {
      if (!waits_.empty() && queue.next_due() > now) next = std::min(next, queue.next_due());
    }
    if (timer_ != 0) executor_.Cancel(std::exchange(timer_, 0));
    if (next == kNever) return;
    timer_ = executor_.PostAfter(next - now, [self = shared_from_this()] { self->Serve(); });
  }

  void Close() {
    closed_ = true;
    if (timer_ != 0) executor_.Cancel(timer_);
    for (const auto& [call, wait] : std::exchange(waits_, {})) wait.poll(true);
  }

  bool closed() const { return closed_; }

 private:
  struct Wait {
    Poll poll;
    Time end;
  };

  const Clock& clock_;
  Executor& executor_;
  std::map<std::string, MemoryQueue> queues_;
  std::map<std::string, MemoryLog> logs_;
  std::map<DurableStore::CallId, Wait> waits_;
  Executor::TimerId timer_ = 0;
  bool closed_ = false;
};

std::unique_ptr<remoting::AsioIo> StartThread() {
  return remoting::AsioIo::Start({.name = "quern-store", .spin = {}}).value();
}

class Store final : public DurableStore {
 public:
  explicit Store(const MemoryDurableStoreOptions& options)
      : options_(options),
        thread_(options.executor == nullptr ? StartThread() : nullptr),
        executor_(thread_ != nullptr ? *thread_ : *options.executor),
        contents_(std::make_shared<Contents>(*options.clock, executor_)) {}

  ~Store() override {
    if (thread_ == nullptr) {
      contents_->Close();
    } else {
      thread_->Run([this] { contents_->Close(); });
      thread_->Stop();
    }
  }

  void Enqueue(const QueueSpec& queue, DurableRecord record, Duration,
               Done<DurableWrite> done) override {
    const Status valid = CheckValue(record);
    Run(queue, valid, done, [record = std::move(record), done](MemoryQueue& found) mutable {
      const StatusOr<DurableWrite> written = found.Enqueue(std::move(record));
      if (written.ok()) done(written);
      return written.status();
    });
  }

  CallId Take(const QueueSpec& queue, size_t count, Duration wait, Duration,
              Done<Records> done) override {
    const CallId call = ++last_call_;
    Run(queue, CheckCount(count), done, [=, contents = contents_.get()](MemoryQueue& found) {
      contents->Await(call, wait, [=, &found](bool last) {
        if (contents->closed()) {
          done(Closed());
          return true;
        }
        Records jobs = found.Take(queue, std::min(count, durable_limits::kBatchMax));
        if (jobs.empty() && !last) return false;
        done(std::move(jobs));
        return true;
      });
      return absl::OkStatus();
    });
    return call;
  }

  void Settle(const QueueSpec& queue, StoredRecord job, Settlement how, Duration,
              StatusDone done) override {
    Run(queue, CheckSettlement(how), done, [=, job = std::move(job)](MemoryQueue& found) {
      Status settled = found.Settle(queue, job, how);
      if (settled.ok()) done(settled);
      return settled;
    });
  }

  void Depth(const QueueSpec& queue, Duration, Done<QueueDepth> done) override {
    Answer(queue, {}, done, [](MemoryQueue& found) { return found.Depth(); });
  }

  void ReadDeadLetters(const QueueSpec& queue, uint64_t from, size_t count, Duration,
                       Done<Records> done) override {
    Answer(queue, CheckCount(count), done, [=](MemoryQueue& found) {
      return found.ReadDeadLetters(from, std::min(count, durable_limits::kBatchMax));
    });
  }

  void RemoveDeadLetter(const QueueSpec& queue, uint64_t sequence, Duration,
                        StatusDone done) override {
    Answer(queue, {}, done, [=](MemoryQueue& found) {
      found.RemoveDeadLetter(sequence);
      return absl::OkStatus();
    });
  }

  void AddDeadLetter(const QueueSpec& queue, const StoredRecord& letter, Duration,
                     const Done<DurableWrite>& done) override {
    Run(queue, CheckValue(letter.record), done, [letter, done](MemoryQueue& found) {
      const StatusOr<DurableWrite> written = found.AddDeadLetter(letter);
      if (written.ok()) done(written);
      return written.status();
    });
  }

  void Append(const LogSpec& log, DurableRecord record, Duration,
              Done<DurableWrite> done) override {
    const Status valid = FirstError({ValidateTopic(record.topic), CheckValue(record)});
    Answer(log, valid, done, [log, record = std::move(record)](MemoryLog& found) {
      return found.Append(log, record);
    });
  }

  CallId Read(const LogSpec& log, LogQuery query, Duration, Done<LogBatch> done) override {
    const CallId call = ++last_call_;
    const Status valid = FirstError({ValidateTopicPattern(query.pattern), CheckCount(query.count)});
    query.count = std::min(query.count, durable_limits::kBatchMax);
    Run(log, valid, done, [=, contents = contents_.get()](MemoryLog& found) {
      contents->Await(call, query.wait, [=, &found, rest = query](bool last) mutable {
        if (contents->closed()) {
          done(Closed());
          return true;
        }
        LogBatch batch = found.Read(rest);
        rest.from = batch.next;
        if (batch.records.empty() && batch.expired == 0 && !last) return false;
        done(std::move(batch));
        return true;
      });
      return absl::OkStatus();
    });
    return call;
  }

  void Seek(const LogSpec& log, WallTime time, Duration, Done<uint64_t> done) override {
    Answer(log, {}, done, [=](MemoryLog& found) { return found.Seek(time); });
  }

  void SavePosition(const LogSpec& log, std::string subscriber, uint64_t next, Duration timeout,
                    StatusDone done) override {
    SaveSubscriber(log, {.subscriber = std::move(subscriber), .next = next}, timeout, done);
  }

  void SaveSubscriber(const LogSpec& log, const LogPosition& position, Duration,
                      const StatusDone& done) override {
    Answer(log, CheckName("name of the subscriber", position.subscriber), done,
           [=](MemoryLog& found) {
             found.SaveSubscriber(position);
             return absl::OkStatus();
           });
  }

  void LoadPosition(const LogSpec& log, std::string subscriber, Duration,
                    Done<uint64_t> done) override {
    Answer(log, CheckName("name of the subscriber", subscriber), done,
           [=](MemoryLog& found) { return found.LoadPosition(subscriber); });
  }

  void List(const ListQuery& query, Duration, const Done<StoreListing>& done) override {
    if (query.queues) {
      return executor_.Post([=, contents = contents_] { done(contents->ListQueues(query)); });
    }
    Answer(query.log, {}, done, [=](MemoryLog& found) { return found.List(query); });
  }

  void Cancel(CallId call) override {
    executor_.Post([contents = contents_, call] { contents->EndWait(call); });
  }

  void After(Duration delay, std::function<void()> closure) override {
    executor_.PostAfter(delay, [contents = contents_, closure = std::move(closure)] {
      if (!contents->closed()) closure();
    });
  }

  const Clock& clock() const override { return *options_.clock; }

 private:
  static Status Check(const QueueSpec& queue) { return CheckQueue(queue); }
  static Status Check(const LogSpec& log) { return CheckLog(log); }
  static const char* Kind(const QueueSpec&) { return "durable queue"; }
  static const char* Kind(const LogSpec&) { return "durable log"; }

  Status CheckValue(const DurableRecord& record) const {
    return FirstError(
        {CheckRecord(record), CheckValueSize(record.bytes.size(), options_.value_bytes_max)});
  }

  // Runs `action` on the executor, with the queue or the log. Any error goes to `fail`.
  template <typename Spec, typename Action>
  void Run(const Spec& spec, const Status& valid, StatusDone fail, Action action) {
    executor_.Post([=, contents = contents_, action = std::move(action)]() mutable {
      Status status = FirstError({Check(spec), valid});
      if (status.ok()) {
        const auto found = contents->Open(spec);
        status = found.ok() ? action(**found) : found.status();
      }
      if (!status.ok()) fail(Explain(status, Kind(spec), spec.name));
      contents->Serve();
    });
  }

  // As Run(), for an action that cannot fail.
  template <typename Spec, typename Callback, typename Action>
  void Answer(const Spec& spec, const Status& valid, const Callback& done, Action action) {
    Run(spec, valid, done, [done, action = std::move(action)](auto& found) {
      done(action(found));
      return absl::OkStatus();
    });
  }

  const MemoryDurableStoreOptions options_;
  const std::unique_ptr<remoting::AsioIo> thread_;
  Executor& executor_;
  const std::shared_ptr<Contents> contents_;  // closures on a foreign executor outlive the store
  std::atomic<CallId> last_call_{0};
};

}  // namespace
}  // namespace durable

std::shared_ptr<DurableStore> MemoryDurableStore(const MemoryDurableStoreOptions& options) {
  return std::make_shared<durable::Store>(options);
}

}  // namespace quern
