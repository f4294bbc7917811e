#include "state/home_claim.h"

#include "quern/runtime/check.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/row_archive.h"
#include "quern/runtime/internal/state_row.h"
#include "state/record_rows.h"

namespace quern::datacenter {
namespace {

Status CutOff(const GrainId& id) {
  return WithReason(absl::UnavailableError(
                        "claim " + id.ToString() +
                        ": its node cannot reach the global control plane; find that node with "
                        "\"quern check\", and mend its connection or drain it"),
                    Reason::kStorageUnavailable);
}

Status HistoryStaysBehind(const GrainId& id) {
  return absl::FailedPreconditionError(
      "claim " + id.ToString() +
      ": the grain has become global, but its events or JSON are in the store of the datacenter: "
      "give it "
      "its former home, or stop the nodes, call CopyStates(own, global, {.kind = \"" +
      id.kind + "\"}) and delete those states in the datacenter (docs/use/history.md)");
}

Status RowsStayBehind(const GrainId& id, size_t bytes) {
  return absl::FailedPreconditionError(
      "claim " + id.ToString() + ": with its rows the state has " + std::to_string(bytes) +
      " bytes, which is too much for one record of the global store: give the kind its former "
      "placement, or use kGlobalStore with a global_state_store that keeps rows");
}

// A global control plane that has lost writes gives out terms below those of the working copies.
Status WithRestoreAdvice(const Status& refused) {
  return WithReason(
      absl::AbortedError(
          std::string(refused.message()) +
          "; if that lasts after the global control plane was restored or rebuilt, "
          "purge the records of the kinds quern.mirror.* on the server of this datacenter "
          "(docs/operate/backup.md, \"After a restore of the global control plane\")"),
      Reason::kStaleEpoch);
}

}  // namespace

template <typename T>
std::function<void(StatusOr<T>)> HomeClaim::Then(std::function<void(const T&)> next) {
  return context_.executor->Wrap<StatusOr<T>>(
      [self = shared_from_this(), next = std::move(next)](const StatusOr<T>& result) {
        result.ok() ? next(*result) : self->request_.done(result.status());
      });
}

Mirror::Done HomeClaim::IfOk(Step next) {
  return [self = shared_from_this(), next = std::move(next)](const Status& status) {
    status.ok() ? next() : self->request_.done(status);
  };
}

void HomeClaim::StartGlobal() {
  const Step grant = [this] {
    request_.done(std::move(record_).Granted(global_claim_, global_keeps_rows_));
  };
  const Step save = [this, grant] { SaveGlobal(grant); };
  const Step adopt = [this, save] { Adopt(save); };
  ClaimGlobal([this, adopt] { LeaveMirror(adopt); });
}

void HomeClaim::StartMirrored() {
  is_mirrored_ = true;
  const auto claimed = [this](HomeRecord working) {
    if (working.term == request_.epoch.home_term) return GrantWorkingCopy(std::move(working));
    // The working copy of an earlier term may never have been copied. Another datacenter may have
    // served the grain without it, so it must not come back.
    const Step adopt = [this] { Adopt([this] { TakeOver(); }); };
    mirror_.Announce(IfOk([this, adopt] { ClaimGlobal(adopt); }));
  };
  mirror_.AwaitRoom(request_.id, request_.deadline,
                    IfOk([this, claimed] { ClaimWorkingCopy(claimed); }));
}

// A node that is cut off fails at once. Otherwise most callers would give up before they learn why.
void HomeClaim::ClaimGlobal(Step next) {
  QUERN_DCHECK(context_.executor->IsCallerSerialized());
  if (context_.health != nullptr && context_.health->state() == GlobalPlaneHealth::State::kCutOff) {
    return request_.done(CutOff(request_.id));
  }
  context_.global.Claim(request_.id, request_.epoch, Left(),
                        Then<ClaimedState>([this, next](const ClaimedState& state) {
                          global_claim_ = state.claim;
                          record_ = HomeRecord::Decode(state.exists, state.snapshot);
                          global_keeps_rows_ = KeepsRows(context_.global, state);
                          is_mirrored_ ? TakeRows(context_.global, state, next) : next();
                        }));
}

// For a mirrored grain the wake-up lasts until the copy of its first save.
void HomeClaim::SaveGlobal(Step next) {
  if (!std::exchange(changed_, false)) return next();
  StateSnapshot stored = record_.Encode();
  stored.rows = std::exchange(rows_, std::nullopt);
  if (global_keeps_rows_) stored.wake_at = quern::internal::WakeUpOf(record_.snapshot);
  context_.global.Save(global_claim_, std::move(stored), Left(),
                       Then<StateClaim>([this, next](const StateClaim& claim) {
                         global_claim_ = claim;
                         next();
                       }));
}

void HomeClaim::ClaimWorkingCopy(std::function<void(HomeRecord)> next) {
  const auto claimed = [this, next](const ClaimedState& state) {
    working_claim_ = state.claim;
    HomeRecord working = HomeRecord::Decode(state.exists, state.snapshot);
    if (state.exists && (working.grain != request_.id || !working.version.has_value())) {
      return request_.done(absl::DataLossError("claim " + request_.id.ToString() + ": the record " +
                                               state.claim.id.ToString() +
                                               " is not the working copy of this grain"));
    }
    next(std::move(working));
  };
  own().Claim(WorkingCopyOf(request_.id), request_.epoch, Left(),
              [then = Then<ClaimedState>(claimed)](StatusOr<ClaimedState> state) {
                if (ReasonOf(state.status()) != Reason::kStaleEpoch) return then(std::move(state));
                then(WithRestoreAdvice(state.status()));
              });
}

// The working copy must go before the grain saves, which removes the version from the global record.
// Otherwise it would be served again if the kind became mirrored once more in this term.
void HomeClaim::LeaveMirror(Step next) {
  if (!record_.version.has_value()) return next();
  ClaimWorkingCopy([this, next](HomeRecord working) {
    if (std::exchange(working.term, 0) != request_.epoch.home_term) return next();
    changed_ = working.version > record_.version;
    if (changed_) record_ = std::move(working);
    SaveGlobal([this, next] {
      own().Clear(working_claim_, Left(), Then<StateClaim>([next](const StateClaim&) { next(); }));
    });
  });
}

// The old record keeps its data, so a crash before SaveGlobal() loses nothing. After that write the
// global record is never kNeverSaved again, not even by a Clear.
void HomeClaim::Adopt(Step next) {
  if (record_.content != HomeRecord::Content::kNeverSaved) return next();
  if (request_.id.kind == quern::internal::kStoreKind) return next();  // each store has its own
  const auto claimed = [this, next](const ClaimedState& state) {
    HomeRecord former = HomeRecord::Decode(state.exists, state.snapshot);
    // A claim does not return the JSON, and without it neither a query nor a unique index would know the grain.
    const bool has_json =
        request_.keeps_json && former.content == HomeRecord::Content::kState && !former.moved;
    if (has_json || quern::internal::HasEvents(former.snapshot))
      return request_.done(HistoryStaysBehind(request_.id));
    if (former.content == HomeRecord::Content::kState) {
      record_.content = former.content;
      record_.snapshot = std::move(former.snapshot);
      changed_ = true;
    }
    TakeRows(own(), state, [this, state, next] { MarkAsMoved(state, next); });
  };
  own().Claim(request_.id, WithoutTerm(request_.epoch), Left(), Then<ClaimedState>(claimed));
}

// The record keeps its rows, and its wake-up until FormerWakeUps deletes that.
void HomeClaim::MarkAsMoved(const ClaimedState& state, const Step& next) {
  HomeRecord former = HomeRecord::Decode(state.exists, state.snapshot);
  if (std::exchange(former.moved, true)) return next();
  if (KeepsRows(own(), state)) {
    former.snapshot.rows.emplace();
    former.snapshot.wake_at = quern::internal::WakeUpOf(former.snapshot);
  }
  own().Save(state.claim, std::move(former).Encode(), Left(),
             Then<StateClaim>([next](const StateClaim&) { next(); }));
}

void HomeClaim::TakeRows(StateStore& store, const ClaimedState& state, const Step& next) {
  if (!quern::internal::HasRows(record_.snapshot)) return next();
  changed_ = true;
  const auto took = [this, then = IfOk(next)](StatusOr<RecordRows> rows) {
    if (!rows.ok()) return then(rows.status());
    if (global_keeps_rows_ &&
        !is_mirrored_) {  // a record that was never saved has no rows to delete
      rows_.emplace().changes = *std::move(rows);
      return then(absl::OkStatus());
    }
    size_t bytes = 0;
    for (const auto& row : *rows) bytes += quern::internal::BytesOfRow(row);
    if (bytes > quern::internal::kFoldedRowBytesMax)
      return then(RowsStayBehind(request_.id, record_.bytes() + bytes));
    StatusOr<StateSnapshot> whole =
        quern::internal::FoldRows(std::move(record_.snapshot), *std::move(rows));
    if (!whole.ok()) return then(whole.status());
    record_.snapshot = *std::move(whole);
    then(record_.bytes() + cluster::kStateClaimBytes > context_.GlobalBytesMax()
             ? RowsStayBehind(request_.id, record_.bytes())
             : absl::OkStatus());
  };
  ReadRecordRows(context_, store, state, request_.deadline, took);
}

// The global record needs a version below those of this activation's saves. After a failover it has
// one, and is not written again.
void HomeClaim::TakeOver() {
  if (changed_ || !record_.version.has_value() || record_.version->epoch >= request_.epoch) {
    record_.version = SaveVersion{request_.epoch, working_claim_.revision};
    changed_ = true;
  }
  SaveGlobal([this] {
    mirror_.queue().Remember(global_claim_, *record_.version);
    record_.term = request_.epoch.home_term;
    record_.grain = request_.id;
    own().Save(
        working_claim_, record_.Encode(), Left(), Then<StateClaim>([this](const StateClaim& claim) {
          request_.done(std::move(record_).Granted({request_.id, request_.epoch, claim.revision}));
        }));
  });
}

// The node of the last save may have crashed, or may never have learned that it was applied. This
// activation shows that state to its callers, so it also sees to the copy.
void HomeClaim::GrantWorkingCopy(HomeRecord record) {
  if (record.version->epoch.home_term == request_.epoch.home_term) {
    mirror_.queue().Add({request_.id, request_.epoch, record, /*found=*/true});
  }
  request_.done(std::move(record).Granted({request_.id, request_.epoch, working_claim_.revision}));
}

}  // namespace quern::datacenter
