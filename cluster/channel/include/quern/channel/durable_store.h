// A DurableStore keeps work queues and logs that outlive the processes that use them. Durable
// channels and topics are built on it, so programs only choose one: JetStreamStore, or
// MemoryDurableStore in tests (docs/use/channels/durable.md).
//
// A queue gives each job to one taker at a time, until the job is acknowledged or becomes a dead
// letter. A log keeps records in one order, and any number of readers replay them. The first call that
// names a queue or a log creates it.
//
// All calls fail with:
//
//   INVALID_ARGUMENT    A name, an option or a record is invalid, or the queue has another type.
//   UNAVAILABLE         The store was not reached in time. Nothing has changed.
//   DEADLINE_EXCEEDED   The store has not answered in time. The outcome is unknown.
//   RESOURCE_EXHAUSTED  The queue or the store is full. Nothing has changed.
//   PERMISSION_DENIED   The store refuses this process. Nothing has changed.
//
// Thread-safe. Nothing blocks or suspends. Each callback is called once, on the store's thread, and
// never inside the call; it may call the store, but must not block or destroy it. The destructor ends
// the calls in progress with an error. Records whose calls overlap may be stored in any order.

#ifndef QUERN_CHANNEL_DURABLE_STORE_H_
#define QUERN_CHANNEL_DURABLE_STORE_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "quern/channel/durable_limits.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern {

// An encoded value.
struct DurableRecord {
  std::string type = {};  // Codec<T>::kName
  std::string bytes = {};
  // Unless this is empty, a record that repeats the id within kDuplicateWindow is not stored again.
  std::string id = {};
  std::string topic = {};  // logs only, where it is required (topic_name.h)
  // Tells a negative bare integer from a large unsigned one. A store returns it as it has got it.
  std::optional<uint8_t> sign = {};
};

// The answer to a write.
struct DurableWrite {
  uint64_t sequence = 0;   // from 1 on, in each queue and log
  bool duplicate = false;  // the id was known; `sequence` is that of the first record
};

// A record in a queue, a log, or among the dead letters.
struct StoredRecord {
  DurableRecord record;
  uint64_t sequence = 0;
  WallTime stored_at{};
  int tries = 0;            // of a job, this one included, or of a dead letter
  std::string lease = {};   // of a job: names this delivery to the store
  std::string reason = {};  // of a dead letter
};

struct QueueSpec {
  std::string name;       // any bytes
  std::string type = {};  // the first call sets it; calls with another one are refused
  // Takers only, and they should all agree; a Receiver sets this and `tries_max` from ReceiveOptions.
  // A job that is neither settled nor extended for this long is delivered again.
  Duration visibility = std::chrono::seconds(30);
  int tries_max = 3;  // takers only: a job that was delivered so often becomes a dead letter
  // Jobs in the queue, and dead letters beside it. The call that creates the queue sets it.
  size_t jobs_max = 1'000'000;
};

// The end, or the extension, of a delivery.
struct Settlement {
  enum class Kind : uint8_t {
    kDone,    // removes the job, also if its visibility has passed
    kRetry,   // delivers it again after `delay`; after the last try it becomes a dead letter
    kDead,    // makes it a dead letter now
    kExtend,  // starts its visibility anew
  };
  Kind kind = Kind::kDone;
  Duration delay{};
  std::string reason = {};  // for the dead letter
};

struct QueueDepth {
  uint64_t jobs = 0;  // waiting or taken
  uint64_t dead_letters = 0;
};

// The call that creates a log sets its limits. Beyond them, the oldest records are removed, unless a
// protected name has not read them.
struct LogSpec {
  std::string name;  // any bytes
  Duration retention = std::chrono::hours(7 * 24);
  size_t records_max = 1'000'000;
  // For hubs of topics, which should all agree: the log keeps the unread messages of a subscription
  // whose name has been in use within this time, and refuses publishes when it is full. 0: it keeps none.
  Duration protect_names_for = Duration::max();
};

// The place of a named subscriber in a log.
struct LogPosition {
  std::string subscriber;
  uint64_t next = 0;
  std::string pattern = {};  // empty if SavePosition() has written it
  // List() sets these two. No record from `next` up to before `unread` matches the pattern.
  WallTime saved_at{};
  uint64_t unread = 0;
};

struct ListQuery {
  LogSpec log;
  // LogPosition::unread must be the first matching record, or the end of the log, if the position has a
  // pattern, was saved after this time, and lags by more than half of the log's records_max.
  WallTime saved_after{};
  // If this is set, the call lists the queues in place of a log, and creates nothing.
  bool queues = false;
  std::set<std::string> except = {};  // the names of queues that it leaves out
  std::string subscriber = {};        // if this is set, the positions of others may be left out
  bool any_lag = false;               // `unread` is also needed for positions that lag by less
  bool only_reads = false;            // the log exists, and the limits in `log` must not act on it
};

struct ListedQueue {
  std::string name;
  std::string type = {};
  QueueDepth depth = {};
};

struct StoreListing {
  uint64_t first = 1;        // the sequence of the log's oldest record, or `end`
  uint64_t end = 1;          // the sequence that the next record will get
  uint64_t records_max = 0;  // that the log really has; 0: no limit
  std::vector<LogPosition> positions = {};
  std::vector<ListedQueue> queues = {};
  // Records before this sequence may have been removed without regard to the names.
  uint64_t protected_from = 1;
};

struct LogQuery {
  std::string pattern = ">";  // selects topics (topic_name.h)
  uint64_t from = 1;          // the lowest sequence
  size_t count = durable_limits::kBatchMax;
  Duration wait{};  // for the first record
};

struct PeekQuery {
  std::string name;          // of a queue, or with a pattern of a log
  std::string pattern = {};  // selects topics (topic_name.h)
  uint64_t from = 1;         // the lowest sequence
  size_t count = durable_limits::kBatchMax;
};

struct LogBatch {
  std::vector<StoredRecord> records;
  // LogQuery::from of the following call. It is lower than that of this call, and there are no
  // records, if the store has lost the log from there on and uses these sequences again.
  uint64_t next = 0;
  // Records from LogQuery::from on that the log's limits had removed, whatever their topics were.
  uint64_t expired = 0;
};

class DurableStore {
 public:
  template <typename T>
  using Done = std::function<void(StatusOr<T>)>;
  using StatusDone = std::function<void(Status)>;
  using CallId = uint64_t;

  virtual ~DurableStore() = default;

  // ---- Queues

  virtual void Enqueue(const QueueSpec& queue, DurableRecord record, Duration timeout,
                       Done<DurableWrite> done) = 0;

  // Takes up to `count` jobs. It waits up to `wait` for the first, and may return none earlier.
  // `timeout` begins after `wait`. Jobs without tries left become dead letters on the way.
  virtual CallId Take(const QueueSpec& queue, size_t count, Duration wait, Duration timeout,
                      Done<std::vector<StoredRecord>> done) = 0;

  // Settles a job that Take() has returned. Once its visibility has passed, another taker may have
  // it, and a store cannot tell the two apart: use only kDone then.
  virtual void Settle(const QueueSpec& queue, StoredRecord job, Settlement how, Duration timeout,
                      StatusDone done) = 0;

  virtual void Depth(const QueueSpec& queue, Duration timeout, Done<QueueDepth> done) = 0;

  // Returns up to `count` dead letters from the sequence `from` on. They have their own sequences.
  virtual void ReadDeadLetters(const QueueSpec& queue, uint64_t from, size_t count,
                               Duration timeout, Done<std::vector<StoredRecord>> done) = 0;

  // Removes a dead letter. Idempotent.
  virtual void RemoveDeadLetter(const QueueSpec& queue, uint64_t sequence, Duration timeout,
                                StatusDone done) = 0;

  // Adds a dead letter that has never been a job, with the record, tries and reason of `letter`. Its
  // id counts among the dead letters only. Without an override, no message is parked in this store.
  //   UNIMPLEMENTED  The store has no override.
  virtual void AddDeadLetter(const QueueSpec& /*queue*/, const StoredRecord& /*letter*/,
                             Duration /*timeout*/, const Done<DurableWrite>& done) {
    After({}, [done] { done(absl::UnimplementedError("the store has no AddDeadLetter()")); });
  }

  // ---- Logs

  // The stores of Quern refuse a record that would remove an unread one of a protected name. In another
  // store, publishers keep a reserve for that.
  virtual void Append(const LogSpec& log, DurableRecord record, Duration timeout,
                      Done<DurableWrite> done) = 0;

  // Returns matching records in their order. It may return none before LogQuery::wait has passed.
  // `timeout` begins after that wait.
  virtual CallId Read(const LogSpec& log, LogQuery query, Duration timeout,
                      Done<LogBatch> done) = 0;

  // Returns the sequence of the oldest record that was stored at `time` or later, or else the
  // sequence that the next record will get. So WallTime::max() finds the end.
  virtual void Seek(const LogSpec& log, WallTime time, Duration timeout, Done<uint64_t> done) = 0;

  // Write and read the sequence at which a named subscriber continues. It is 0 if none was saved,
  // and a write of 0 drops the name.
  virtual void SavePosition(const LogSpec& log, std::string subscriber, uint64_t next,
                            Duration timeout, StatusDone done) = 0;
  virtual void LoadPosition(const LogSpec& log, std::string subscriber, Duration timeout,
                            Done<uint64_t> done) = 0;

  // Acts as SavePosition(), and keeps the pattern for List().
  virtual void SaveSubscriber(const LogSpec& log, const LogPosition& position, Duration timeout,
                              const StatusDone& done) {
    SavePosition(log, position.subscriber, position.next, timeout, done);
  }

  // ---- For the callers of both

  // Lists what a process cannot know by itself. Without overrides of this and SaveSubscriber(),
  // publishers may overtake any subscription, and operators see only the queues that a node has opened.
  //   UNIMPLEMENTED  The store has no override.
  virtual void List(const ListQuery& /*query*/, Duration /*timeout*/,
                    const Done<StoreListing>& done) {
    After({}, [done] { done(absl::UnimplementedError("the store has no List()")); });
  }

  // Returns jobs, taken or not, or records of a log, in their order. It changes and creates nothing.
  //   UNIMPLEMENTED  The store has no override.
  virtual void Peek(const PeekQuery& /*query*/, Duration /*timeout*/,
                    const Done<std::vector<StoredRecord>>& done) {
    After({}, [done] { done(absl::UnimplementedError("the store has no Peek()")); });
  }

  // Ends the wait of a Take() or a Read(), which then returns what it has. Idempotent.
  virtual void Cancel(CallId call) = 0;

  // Runs `closure` on the store's thread after `delay`, unless the store is destroyed first.
  virtual void After(Duration delay, std::function<void()> closure) = 0;

  virtual const Clock& clock() const = 0;
};

}  // namespace quern

#endif  // QUERN_CHANNEL_DURABLE_STORE_H_
