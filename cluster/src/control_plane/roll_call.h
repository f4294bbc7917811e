// The evidence of a loss may lie with another process. So the processes that use a store are listed in it, as its
// witnesses. After a start or an interruption, a RollCall is open until they have written what they know into the
// census (docs/internals/stores.md).
//
// Executor only, unless a method says otherwise. The executor must be stopped before it is destroyed.

#ifndef QUERN_CLUSTER_SRC_CONTROL_PLANE_ROLL_CALL_H_
#define QUERN_CLUSTER_SRC_CONTROL_PLANE_ROLL_CALL_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/internal/typed_records.h"
#include "quern/cluster/store_guard.h"
#include "quern/cluster/v1/roll.pb.h"
#include "quern/support/backoff.h"
#include "quern/support/scoped_executor.h"

namespace quern::cluster::internal {

class RollCall {
 public:
  // A Ticket names what an audit can settle, as of its beginning.
  struct Ticket {
    uint64_t heard = 0;
    uint64_t request = 0;
  };

  // The references must outlive it. `on_change` is called when WantsAudit() or obstacle() may have changed.
  RollCall(ControlPlane& plane, std::shared_ptr<support::ScopedExecutor> executor,
           const StoreGuardOptions& options, std::function<void()> on_change);

  void Start();
  // Ends the watch, which must precede the end of the plane.
  void Stop() { watch_.reset(); }
  // Takes this process off the roll, unless the store fails to answer.
  void Leave(const std::function<void()>& done);

  // Thread-safe.
  void OnInterruption();
  bool is_open() const { return doubts_ != settled_; }

  // Returns true if an audit would close the call, or allow an answer.
  bool WantsAudit() const;
  Ticket BeginAudit() const { return {heard_, request_.value.id()}; }
  // Takes an audit that has passed. `has_reported`: the census has all that this process knows.
  void EndAudit(const Ticket& ticket, bool has_reported);

  // Returns why the call is open. RESOURCE_EXHAUSTED means that the store is full.
  const Status& obstacle() const { return obstacle_; }

 private:
  using Roll = TypedRecord<v1::Roll>;
  using Answers = std::map<std::string, TypedRecord<v1::RollAnswer>>;  // by key

  struct Silence {
    uint64_t revision = 0;  // of the last answer
    Duration length = {};
  };

  // The steps of one turn, in their order.
  void Turn();
  void OnRoll(Roll roll);
  void OnRequest(const TypedRecord<v1::RollRequest>& stored);
  void Answer();
  void Listen();
  void Judge(const Answers& answers);
  void EndTurn(bool repeats);

  void TakeRequest(const TypedRecord<v1::RollRequest>& request);
  // Returns true if a witness that has not answered counts as crashed.
  bool IsGone(const v1::Roll::Witness& witness, uint64_t answer_revision, Duration waited);
  void CallLater();
  void Fail(Status why);
  // These call Fail() instead of `then`, unless they succeed. A missing record is read with revision 0.
  void Read(Table table, const std::string& key, std::function<void(const Record&)> then);
  void Write(Table table, const std::string& key, std::string value, uint64_t revision,
             std::function<void(uint64_t)> then);
  std::string AnswerKey(uint64_t witness) const;

  ControlPlane& plane_;
  const std::shared_ptr<support::ScopedExecutor> executor_;  // shared with the plane's callbacks
  const StoreGuardOptions& options_;
  const std::function<void()> on_change_;
  const uint64_t id_;
  const std::string roll_key_;
  const std::string request_key_;
  const std::string answer_prefix_;

  // The start and each interruption is a doubt. So many are covered by a request, by its answers, and by a later audit.
  std::atomic<uint64_t> doubts_{1};
  uint64_t asked_ = 0;
  uint64_t heard_ = 0;
  std::atomic<uint64_t> settled_{0};
  std::atomic<uint64_t> interruptions_{0};  // that this process has seen itself
  uint64_t told_interruptions_ = 0;

  Roll roll_;
  TypedRecord<v1::RollRequest> request_;
  v1::RollAnswer answer_;  // the last one that an audit has allowed
  uint64_t answered_ = 0;  // the request of the last one that was written
  std::map<uint64_t, Silence> silences_;
  std::optional<Time> listened_at_;
  Status obstacle_ = absl::UnavailableError("its other users have not answered yet");

  bool was_enrolled_ = false;
  bool has_left_ = false;
  bool is_due_ = false;   // a request without a doubt, which only finds crashed witnesses
  bool listens_ = false;  // until each witness has answered or is gone
  bool is_turning_ = false;
  bool turns_again_ = false;
  Time turn_began_ = {};
  std::optional<Executor::TimerId> turn_timer_;
  std::optional<Executor::TimerId> call_timer_;
  support::Backoff backoff_{kStoreBackoffMin, kCensusLag};
  std::unique_ptr<WatchHandle> watch_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_CONTROL_PLANE_ROLL_CALL_H_
