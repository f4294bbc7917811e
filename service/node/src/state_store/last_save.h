// The other witnesses of a state file lag by a second, in which a process can crash. A LastSave has no lag: it is a
// mapped file in the data folder with the last pulse, and the last save after that (docs/internals/stores.md).
// Both are written after their commits have synced, so the file is never ahead of the store.
//
// Thread-safe.

#ifndef QUERN_NODE_SRC_STATE_STORE_LAST_SAVE_H_
#define QUERN_NODE_SRC_STATE_STORE_LAST_SAVE_H_

#include <cstdint>
#include <memory>
#include <string>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/internal/store_audit.h"

namespace quern::internal {

class LastSave {
 public:
  // Blocks the thread.
  //   FAILED_PRECONDITION  The file cannot be created or mapped.
  static StatusOr<std::unique_ptr<LastSave>> Open(const std::string& path);

  ~LastSave();
  LastSave(const LastSave&) = delete;
  LastSave& operator=(const LastSave&) = delete;

  // Returns the pulse that an earlier process has left, or one without an id. If `store` lacks the save after it,
  // the result is a pulse that no store has. Only before the calls below. Fails as the store does. Blocks the thread.
  StatusOr<StoreMark> Witness(StateStore& store, Duration timeout);

  // Returns the argument for NotePulse(), before that pulse begins.
  uint64_t saves() const;
  void NotePulse(const StoreMark& mark, uint64_t saves_before);

  // Note a write before its caller is answered, and a Clear() before it begins.
  void NoteWrite(const StateClaim& written, bool is_cleared);
  void NoteClearing(const GrainId& id);

 private:
  struct Entry;

  explicit LastSave(Entry* slots);

  void Publish() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const uint64_t boot_;
  mutable absl::Mutex mutex_;
  Entry* const slots_;  // two, so that one is whole after any crash
  const std::unique_ptr<Entry> entry_ ABSL_PT_GUARDED_BY(mutex_);
  uint64_t saves_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_LAST_SAVE_H_
