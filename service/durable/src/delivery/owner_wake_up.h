// An OwnerWakeUp says when a durable producer has to store the wake-up entry of the grain that has opened
// it, and keeps that entry while the queue has messages. The rules are those of an outbox
// (docs/internals/durable-work.md). Thread-safe.

#ifndef QUERN_DURABLE_SRC_DELIVERY_OWNER_WAKE_UP_H_
#define QUERN_DURABLE_SRC_DELIVERY_OWNER_WAKE_UP_H_

#include <cstdint>
#include <string>
#include <utility>

#include "quern/runtime/internal/wake_up_users.h"

namespace quern::delivery {

class OwnerWakeUp final : public internal::WakeUpUser {
 public:
  OwnerWakeUp(internal::WakeUpUsers& users, std::string grain)
      : users_(users), grain_(std::move(grain)) {
    users_.Add(grain_, this);
  }
  ~OwnerWakeUp() { users_.Remove(grain_, this); }

  // Notes whether the record that was read, or is about to be written, has messages.
  void NoteRecord(bool has_messages) {
    const absl::MutexLock lock(&mutex_);
    has_messages_ = has_messages;
    is_busy_ |= has_messages;
  }

  // Returns true if the caller has to store the entry now, and then to call OnSet().
  bool BeginSet() {
    const absl::MutexLock lock(&mutex_);
    if (!has_messages_ || entry_ != Entry::kMissing) return false;
    entry_ = Entry::kBeingSet;
    return true;
  }

  void OnSet(bool is_stored) {
    const absl::MutexLock lock(&mutex_);
    entry_ = is_stored ? Entry::kStored : Entry::kMissing;
  }

  bool is_being_set() const {
    const absl::MutexLock lock(&mutex_);
    return entry_ == Entry::kBeingSet;
  }

  bool LetEnd() override {
    const absl::MutexLock lock(&mutex_);
    if (std::exchange(is_busy_, false) || has_messages_ || entry_ == Entry::kBeingSet) return false;
    entry_ = Entry::kMissing;
    return true;
  }

 private:
  enum class Entry : uint8_t { kMissing, kBeingSet, kStored };

  internal::WakeUpUsers& users_;
  const std::string grain_;
  mutable absl::Mutex mutex_;
  Entry entry_ ABSL_GUARDED_BY(mutex_) = Entry::kMissing;
  bool has_messages_ ABSL_GUARDED_BY(mutex_) = true;  // until the queue is read
  bool is_busy_ ABSL_GUARDED_BY(mutex_) = false;      // it has had messages since the last wake-up
};

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_OWNER_WAKE_UP_H_
