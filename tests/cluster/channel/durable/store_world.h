// A DurableStore with the time that it runs in, and its calls in a form that waits.

#ifndef QUERN_TESTS_CHANNEL_DURABLE_STORE_WORLD_H_
#define QUERN_TESTS_CHANNEL_DURABLE_STORE_WORLD_H_

#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../nats_test_server.h"
#include "quern/channel/internal/stream_witness.h"
#include "quern/channel/jetstream_store.h"
#include "quern/channel/memory_durable_store.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/virtual_time.h"

namespace quern::durable {

using Code = absl::StatusCode;
using Records = std::vector<StoredRecord>;
using Strings = std::vector<std::string>;
using ::testing::AllOf, ::testing::ElementsAre, ::testing::HasSubstr, ::testing::IsEmpty;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs;

inline constexpr Duration kPatience = std::chrono::seconds(20);

// Answers as the witness of a node does once a loss is accepted.
struct AcceptingWitness : StreamWitness {
  void Recall(std::string, std::function<void(StatusOr<StreamMarks>)> done) override {
    done(StreamMarks{.round = ++rounds});
  }
  void Note(const std::string&, const StreamMarks&) override {}
  void NoteLoss(std::string, uint64_t, std::string) override {}

  uint64_t rounds = 0;
};

class StoreWorld {
 public:
  // The result of a call that has begun.
  template <typename Result>
  struct Later {
    void operator()(Result result) const { promise->set_value(std::move(result)); }
    std::shared_ptr<std::promise<Result>> promise = std::make_shared<std::promise<Result>>();
  };

  void UseMemory() {
    executor_ = time_.NewExecutor();
    store_ = MemoryDurableStore({.clock = &time_, .executor = executor_.get()});
  }
  void UseJetStream(const std::string& url) {
    store_ = JetStreamStore({.url = url, .logger = &NullLogger()}).value();
  }
  void AcceptLossesOf(const std::string& url) {
    store_ =
        JetStreamStore(
            {.url = url, .logger = &NullLogger(), .witness = std::make_shared<AcceptingWitness>()})
            .value();
  }

  template <typename Result>
  Result Await(const Later<Result>& later) {
    std::future<Result> future = later.promise->get_future();
    if (executor_ != nullptr) {
      time_.RunUntil([&] { return future.wait_for(Duration()) == std::future_status::ready; },
                     std::chrono::hours(1));
    }
    return future.get();
  }

  // Calls a method of the store with a callback after `arguments`, and returns its result.
  template <typename Result, typename Method, typename... Arguments>
  Result Call(Method method, Arguments... arguments) {
    const Later<Result> later;
    (store_.get()->*method)(std::move(arguments)..., later);
    return Await(later);
  }

  void Pass(Duration duration) {
    const Later<bool> later;
    store_->After(duration, [later] { later(true); });
    Await(later);
  }

  StatusOr<DurableWrite> Enqueue(std::string bytes, std::string id = {},
                                 Duration timeout = kPatience) {
    return Call<StatusOr<DurableWrite>>(
        &DurableStore::Enqueue, queue_,
        DurableRecord{.type = queue_.type, .bytes = std::move(bytes), .id = std::move(id)},
        timeout);
  }

  // Returns the first jobs that come within `wait`.
  Records Take(size_t count = 1, Duration wait = kPatience) {
    const Time end = TimeAfter(store_->clock().Now(), wait);
    Records jobs;
    while (jobs.empty() && store_->clock().Now() < end) {
      jobs = Call<StatusOr<Records>>(&DurableStore::Take, queue_, count,
                                     end - store_->clock().Now(), kPatience)
                 .value();
    }
    return jobs;
  }

  Status Settle(const StoredRecord& job, Settlement how = {}) {
    return Call<Status>(&DurableStore::Settle, queue_, job, std::move(how), kPatience);
  }

  QueueDepth Depth() {
    return Call<StatusOr<QueueDepth>>(&DurableStore::Depth, queue_, kPatience).value();
  }

  Records DeadLetters(uint64_t from = 0, size_t count = 100) {
    return Call<StatusOr<Records>>(&DurableStore::ReadDeadLetters, queue_, from, count, kPatience)
        .value();
  }

  StatusOr<DurableWrite> Append(std::string topic, std::string bytes, std::string id = {}) {
    return Call<StatusOr<DurableWrite>>(
        &DurableStore::Append, log_,
        DurableRecord{"T", std::move(bytes), std::move(id), std::move(topic)}, kPatience);
  }

  StatusOr<LogBatch> Read(LogQuery query) {
    return Call<StatusOr<LogBatch>>(&DurableStore::Read, log_, std::move(query), kPatience);
  }

  // Returns the values of all matching records from `from` on.
  Strings ReadAll(std::string pattern, uint64_t from = 1) {
    const uint64_t end = Seek(WallTime::max());
    Strings values;
    while (from < end) {
      const LogBatch batch =
          Read({.pattern = pattern, .from = from, .count = 3, .wait = std::chrono::seconds(2)})
              .value();
      // nats-server 2.15 does not report the records that follow the last match.
      if (batch.next == from) break;
      for (const std::string& value : Values(batch.records)) values.push_back(value);
      from = batch.next;
    }
    return values;
  }

  uint64_t Seek(WallTime time) {
    return Call<StatusOr<uint64_t>>(&DurableStore::Seek, log_, time, kPatience).value();
  }

  static Strings Values(const Records& records) {
    Strings values;
    for (const StoredRecord& stored : records) values.push_back(stored.record.bytes);
    return values;
  }

 protected:
  testing::VirtualTime time_;
  std::unique_ptr<testing::VirtualExecutor> executor_;
  std::shared_ptr<DurableStore> store_;
  QueueSpec queue_{.name = "jobs", .type = "T"};
  LogSpec log_{.name = "events"};
};

}  // namespace quern::durable

#endif  // QUERN_TESTS_CHANNEL_DURABLE_STORE_WORLD_H_
