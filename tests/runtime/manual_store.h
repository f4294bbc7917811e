// A store in memory whose saves wait until the test lets them land or fail. For one thread.

#ifndef QUERN_TESTS_RUNTIME_MANUAL_STORE_H_
#define QUERN_TESTS_RUNTIME_MANUAL_STORE_H_

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <utility>

#include "quern/runtime/memory_state_store.h"

namespace quern::testing {

class ManualStore : public MemoryStateStore {
 public:
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            std::function<void(StatusOr<StateClaim>)> done) override {
    if (claim.id.kind != held_kind) {
      return MemoryStateStore::Save(claim, std::move(snapshot), timeout, std::move(done));
    }
    ++writes;
    waiting_.push_back({claim, std::move(snapshot), std::move(done)});
  }

  size_t waiting() const { return waiting_.size(); }

  // Apply or drop the oldest save that waits, and answer it.
  void Land() {
    Write write = Take();
    MemoryStateStore::Save(write.claim, std::move(write.snapshot), {}, std::move(write.done));
  }
  void Fail(const Status& why) { Take().done(why); }

  std::string held_kind;  // saves of other kinds land at once
  int writes = 0;         // of that kind

 private:
  struct Write {
    StateClaim claim;
    StateSnapshot snapshot;
    std::function<void(StatusOr<StateClaim>)> done;
  };

  Write Take() {
    Write write = std::move(waiting_.at(0));
    waiting_.pop_front();
    return write;
  }

  std::deque<Write> waiting_;
};

}  // namespace quern::testing

#endif  // QUERN_TESTS_RUNTIME_MANUAL_STORE_H_
