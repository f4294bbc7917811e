// One claim of a grain's state under an epoch with a home term (docs/internals/datacenters.md). Each
// step is fenced by the epoch, and a later claim repeats or skips the steps of one that has crashed.
// Executor only.

#ifndef QUERN_DATACENTER_SRC_STATE_HOME_CLAIM_H_
#define QUERN_DATACENTER_SRC_STATE_HOME_CLAIM_H_

#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "state/home_record.h"
#include "state/mirror.h"
#include "state/state_context.h"

namespace quern::datacenter {

class HomeClaim : public std::enable_shared_from_this<HomeClaim> {
 public:
  struct Request {
    GrainId id;
    Epoch epoch;
    Time deadline;
    std::function<void(StatusOr<ClaimedState>)> done;
    bool keeps_json = false;  // as in the options of its kind
  };

  HomeClaim(StateContext& context, Mirror& mirror, Request request)
      : context_(context), mirror_(mirror), request_(std::move(request)) {}

  // Claim the state for HomeState::kGlobalStore and kMirrored. Call one of them, once.
  void StartGlobal();
  void StartMirrored();

 private:
  using Step = std::function<void()>;

  // Reads the global record into `record_`, and fences its earlier writers.
  void ClaimGlobal(Step next);
  // Writes `record_` there, if it has changed.
  void SaveGlobal(Step next);
  // Claims the working copy. `next` gets its content.
  void ClaimWorkingCopy(std::function<void(HomeRecord)> next);
  // Takes the last saves of a kind that was mirrored until now, and removes the working copy.
  void LeaveMirror(Step next);
  // Takes the state that the grain had before it became global, if it has never been saved since.
  void Adopt(Step next);
  void MarkAsMoved(const ClaimedState& state, const Step& next);
  // Takes the rows of `state`, whose snapshot `record_` has: into `rows_` if the grain will keep rows, and
  // otherwise into `record_`.
  void TakeRows(StateStore& store, const ClaimedState& state, const Step& next);
  // Makes the working copy for this term from the global record.
  void TakeOver();
  void GrantWorkingCopy(HomeRecord record);

  // Return a callback that continues with `next` on the executor, or ends the claim with the error.
  template <typename T>
  std::function<void(StatusOr<T>)> Then(std::function<void(const T&)> next);
  Mirror::Done IfOk(Step next);

  StateStore& own() const { return *context_.options.own; }
  Duration Left() const { return request_.deadline - context_.Now(); }

  StateContext& context_;
  Mirror& mirror_;
  const Request request_;
  StateClaim global_claim_;
  StateClaim working_claim_;
  HomeRecord record_;
  std::optional<quern::internal::RowWrite> rows_;  // to be written with `record_`
  bool is_mirrored_ = false;
  bool global_keeps_rows_ = false;
  bool changed_ = false;  // `record_` differs from the global record
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_STATE_HOME_CLAIM_H_
