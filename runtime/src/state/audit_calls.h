// The calls of a StoreAudit, which block the thread. For a single thread.

#ifndef QUERN_RUNTIME_SRC_STATE_AUDIT_CALLS_H_
#define QUERN_RUNTIME_SRC_STATE_AUDIT_CALLS_H_

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <utility>

#include "quern/runtime/codec.h"
#include "quern/runtime/state_catalog.h"

namespace quern::internal {

struct AuditCalls {
  static constexpr Epoch kEpoch = {.counter = 1};

  // A store of a program's own may break its contract, and never call back.
  template <typename T, typename Start>
  StatusOr<T> Await(const Start& start) const {
    constexpr Duration kSlice = std::chrono::milliseconds(20);
    constexpr Duration kGrace = std::chrono::seconds(1);
    const auto answer = std::make_shared<std::promise<StatusOr<T>>>();
    std::future<StatusOr<T>> result = answer->get_future();
    start([answer](StatusOr<T> given) { answer->set_value(std::move(given)); });
    for (Duration left = timeout; left > -kGrace; left -= kSlice) {
      if (result.wait_for(kSlice) == std::future_status::ready) return result.get();
      if (keeps_waiting != nullptr && !keeps_waiting()) break;
    }
    return absl::DeadlineExceededError("the store has not answered");
  }

  StatusOr<StoredState> Find(const GrainId& id) const {
    return Await<StoredState>([&](auto done) { catalog->Find(id, timeout, done); });
  }
  StatusOr<ClaimedState> Claim(const GrainId& id, const Epoch& epoch = kEpoch) const {
    return Await<ClaimedState>([&](auto done) { store.Claim(id, epoch, timeout, done); });
  }
  StatusOr<StateClaim> Save(const StateClaim& claim, const StateSnapshot& snapshot) const {
    return Await<StateClaim>([&](auto done) { store.Save(claim, snapshot, timeout, done); });
  }

  template <typename T>
  static StateSnapshot Encode(const T& value) {
    StateSnapshot snapshot{.data = {}, .schema_version = 1, .marks = {}};
    DerivedCodec<T>::Encode(value, &snapshot.data);
    return snapshot;
  }
  // A damaged record counts as missing, so that an acceptance replaces it.
  template <typename T>
  static T Decode(const StateSnapshot& snapshot) {
    T value;
    return DerivedCodec<T>::Decode(snapshot.data, &value).ok() ? value : T();
  }

  StateStore& store;
  StateCatalog* catalog = nullptr;
  std::function<bool()> keeps_waiting = nullptr;
  Duration timeout = {};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_STATE_AUDIT_CALLS_H_
