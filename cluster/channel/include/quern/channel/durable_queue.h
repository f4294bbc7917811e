// A DurableQueue<T> is a direct view of the queue behind a durable channel. It shows the depth and the
// dead letters, and adds jobs with an id that makes a retry safe (docs/use/channels/durable.md).
//
//   const quern::DurableQueue<Job> queue(store, "jobs");
//   const auto letters = queue.DeadLetters().value();
//   for (const auto& letter : letters) {
//     std::cout << letter.reason << "\n";
//     if (letter.value.ok() && queue.Add(*letter.value).ok()) (void)queue.Remove(letter);
//   }
//
// Thread-safe. Each call suspends the handler of an actor or blocks a plain thread, for up to the
// timeout. It fails with the codes of DurableStore, or with CANCELLED if the actor is asked to stop.

#ifndef QUERN_CHANNEL_DURABLE_QUEUE_H_
#define QUERN_CHANNEL_DURABLE_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/channel/durable_store.h"
#include "quern/channel/internal/value_type.h"

namespace quern {

struct DurableQueueOptions {
  Duration timeout = durable_limits::kCallTimeout;
  size_t jobs_max = QueueSpec().jobs_max;  // if this view creates the queue
};

// A job that has used up its tries, or that its receiver could not decode.
template <typename T>
struct DeadJob {
  StatusOr<T> value;
  uint64_t sequence = 0;  // among the dead letters
  int tries = 0;
  std::string reason;
  WallTime died_at{};
};

namespace durable {

// The part of DurableQueue<T> that does not depend on T.
struct QueueView {
  StatusOr<DurableWrite> Add(DurableRecord record) const;
  StatusOr<QueueDepth> Depth() const;
  StatusOr<std::vector<StoredRecord>> DeadLetters(uint64_t from, size_t count) const;
  Status Remove(uint64_t sequence) const;

  std::shared_ptr<DurableStore> store;
  QueueSpec queue;
  Duration timeout;
};

}  // namespace durable

template <channel::CanTravel T>
class DurableQueue {
 public:
  // If `store` is null, all calls fail with FAILED_PRECONDITION.
  DurableQueue(std::shared_ptr<DurableStore> store, std::string name,
               const DurableQueueOptions& options = {})
      : view_{std::move(store),
              {.name = std::move(name),
               .type = channel::WireTypeName<T>::Get(),
               .jobs_max = options.jobs_max},
              options.timeout} {}

  // Adds a job, unless one with this id was added within the last two minutes. A nats-server that
  // has restarted knows only the ids of unfinished jobs.
  StatusOr<DurableWrite> Add(const T& value, std::string_view id = {}) const {
    DurableRecord record{.type = view_.queue.type, .id = std::string(id)};
    if (const Status encoded = internal::EncodeToStore(value, &record.bytes); !encoded.ok()) {
      return internal::CannotStore("the value", encoded);
    }
    record.sign = internal::SignBeside(internal::SignOf<T>(), record.bytes);
    return view_.Add(std::move(record));
  }

  StatusOr<QueueDepth> Depth() const { return view_.Depth(); }

  // Returns up to `count` dead letters, and at most kBatchMax, from the sequence `from` on.
  StatusOr<std::vector<DeadJob<T>>> DeadLetters(uint64_t from = 1, size_t count = 100) const {
    const auto letters = view_.DeadLetters(from, count);
    if (!letters.ok()) return letters.status();
    std::vector<DeadJob<T>> jobs;
    for (const StoredRecord& letter : *letters) {
      jobs.push_back(
          {Decode(letter.record), letter.sequence, letter.tries, letter.reason, letter.stored_at});
    }
    return jobs;
  }

  // Removes a dead letter. Idempotent.
  Status Remove(const DeadJob<T>& letter) const { return view_.Remove(letter.sequence); }

 private:
  StatusOr<T> Decode(const DurableRecord& record) const {
    if (record.type != view_.queue.type) return absl::DataLossError("it is a " + record.type);
    Status fits = internal::CheckSign(record.sign, internal::SignOf<T>(), record.bytes);
    if (!fits.ok()) return fits;
    T value{};
    if (Status read = channel::DecodeStored(record.bytes, &value); !read.ok()) return read;
    return value;
  }

  durable::QueueView view_;
};

}  // namespace quern

#endif  // QUERN_CHANNEL_DURABLE_QUEUE_H_
