// A SlowStore is a store in memory with a limited rate and a distance, in virtual time. It serves its calls
// in order, and one that has passed its timeout by then uses its share in vain.

#ifndef QUERN_TESTS_NODE_TESTING_SLOW_STORE_H_
#define QUERN_TESTS_NODE_TESTING_SLOW_STORE_H_

#include <algorithm>
#include <chrono>
#include <deque>
#include <functional>
#include <utility>

#include "quern/quern.h"
#include "quern/runtime/memory_state_store.h"

namespace quern::slow_store_test {

class SlowStore : public StateStore {
 public:
  // The store serves while this system runs.
  void RunIn(System& system) {
    clock_ = &system.clock();
    (void)system.Spawn<Server>("store", this).value();
  }

  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
             std::function<void(StatusOr<ClaimedState>)> done) override {
    Queue(timeout, [=, this] { records_.Claim(id, epoch, timeout, done); });
  }
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            std::function<void(StatusOr<StateClaim>)> done) override {
    Queue(timeout, [=, this] {
      ++saves;
      records_.Save(claim, snapshot, timeout, done);
    });
  }
  void Clear(const StateClaim& claim, Duration timeout,
             std::function<void(StatusOr<StateClaim>)> done) override {
    Queue(timeout, [=, this] { records_.Clear(claim, timeout, done); });
  }
  uint64_t refused_writes() const override { return records_.refused_writes(); }

  double calls_per_second = 1e6;
  Duration distance{};
  int saves = 0;
  size_t most_in_flight = 0;

 private:
  static constexpr std::chrono::milliseconds kStep{10};

  struct Step {};
  struct Server : Actor<Protocol<void(Step)>> {
    explicit Server(SlowStore* its_store) : store(its_store) {}
    void On(const Step&) const { store->Serve(); }

    SlowStore* const store;
    const TimerId timer = Every(kStep, Step{});
  };
  struct Call {
    Time sent;
    Duration timeout;
    std::function<void()> apply;
  };

  void Queue(Duration timeout, std::function<void()> apply) {
    calls_.push_back({clock_->Now(), timeout, std::move(apply)});
    most_in_flight = std::max(most_in_flight, calls_.size());
  }

  void Serve() {
    credit_ =
        std::min(credit_, 1.0) + calls_per_second * std::chrono::duration<double>(kStep).count();
    const Time now = clock_->Now();
    while (credit_ >= 1 && !calls_.empty() && calls_.front().sent + distance <= now) {
      --credit_;
      if (now - calls_.front().sent < calls_.front().timeout) calls_.front().apply();
      calls_.pop_front();
    }
  }

  MemoryStateStore records_;
  const Clock* clock_ = nullptr;
  std::deque<Call> calls_;
  double credit_ = 0;
};

}  // namespace quern::slow_store_test

#endif  // QUERN_TESTS_NODE_TESTING_SLOW_STORE_H_
