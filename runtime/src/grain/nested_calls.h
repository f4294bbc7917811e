// NestedCalls makes the effects of a function happen at most once, although it may run several times under one
// key (docs/internals/stores.md). It derives the keys of the function's calls, and has each call noted in
// the store before it leaves, as a write-ahead log does. A later run repeats the noted calls, which their
// receivers deduplicate, and has no other effect until then. If one effect cannot be deduplicated, the note
// says that no later run may follow.
//
// It lives on the stack of the grain's turn. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_GRAIN_NESTED_CALLS_H_
#define QUERN_RUNTIME_SRC_GRAIN_NESTED_CALLS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include <absl/synchronization/mutex.h>

#include "grain/derived_key.h"
#include "grain/grain_kinds.h"
#include "record/stored_replies.h"
#include "scheduler/call_keys.h"

namespace quern::internal {

class Activation;

// Returns true for an error after which a caller tries again.
bool InvitesRetry(const Status& error);

// Returns true unless the kind answers this message by a Deferred, or not at all.
bool ReturnsReply(const GrainKind& kind, const Signature* signature);

// Returns true for calls to Quern's own grains, which keep no replies, and for batches, which Marks deduplicate.
bool TakesNoDerivedKey(const GrainId& target, std::string_view type);
// Returns true if the kind is known to store no reply for this message. `kind` is null unless it is hosted here.
bool IgnoresKeys(const GrainKind* kind, const Signature* signature);

class NestedCalls final : public CallKeys {
 public:
  // Stores a note before anything leaves that is sent after it. An empty one says that no run may follow.
  using StoreNote = std::function<Status(std::string note)>;

  // `activation` and `request` must outlive it.
  NestedCalls(Activation& activation, const KeyedRequest& request, WallTime now,
              StoreNote store_note)
      : activation_(activation),
        store_note_(std::move(store_note)),
        id_(request.id),
        since_(now),
        expires_(request.expires) {}

  // Takes a note, or the result of Encode(), of an earlier run. Returns false if no run may follow any more.
  bool Resume(std::string_view bytes);

  Status BeforeSend(Cell& target, Envelope& envelope) override;
  Status BeforeOtherWork() override;
  Status BeforeSave() override;
  void OnFailedAsk(const Status& error) override;

  // Call these after the handler has ended.
  bool has_sent() const { return sent_ != 0 || !calls_.empty(); }
  bool has_other_work() const { return has_other_work_; }
  // Returns true if the handler has not made the calls of an earlier run, so that its result ignores them.
  bool has_diverged() const { return has_diverged_ || owed_ != 0; }
  // Returns true if a second run would repeat no call, and take no undone call for done. `error` is transient,
  // or OK after an exception.
  bool MayResume(const Status& error) const;
  std::string Encode() const;

 private:
  struct Call {
    uint64_t topic = 0;    // a digest of the kind and the type of message, for older nodes
    bool is_owed = false;  // an earlier run has made it, and this one has not
  };

  // Returns whether the call is certain to be deduplicated.
  bool AddKey(const GrainId& target, const WireEntry& wire, Envelope& envelope);
  // Returns true if an earlier run has made this call.
  bool AddCall(const std::string& id, const DerivedKey::Call& call);
  // Refuses an effect that no earlier run has had, while this run lacks one of their calls.
  Status CheckNewEffect(std::string_view effect);

  Activation& activation_;
  const StoreNote store_note_;
  const std::string& id_;
  WallTime since_;  // of the first run, like expires_
  WallTime expires_;
  absl::Mutex mutex_;                         // guards the following while the handler runs
  std::map<std::string, uint64_t> ordinals_;  // counts equal calls
  std::map<uint64_t, Call>
      calls_;  // by the digest of their id; at most one beyond kResumableCallsMax
  WallTime kept_until_ = WallTime::max();  // by each receiver of a derived key
  uint64_t sent_ = 0;
  size_t owed_ = 0;  // the calls with `is_owed`
  bool is_resumed_ = false;
  bool has_diverged_ = false;
  bool is_repeatable_ = true;
  bool may_undo_ = false;        // later calls may undo earlier ones
  bool has_later_call_ = false;  // this run has added a call to earlier ones
  bool sent_after_stop_ = false;
  bool met_transient_error_ = false;
  bool has_other_work_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_NESTED_CALLS_H_
