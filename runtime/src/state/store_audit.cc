#include "quern/runtime/internal/store_audit.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "quern/runtime/internal/loss_id.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/random.h"
#include "state/audit_calls.h"
#include "state/recent_writes.h"

namespace quern::internal {
namespace store_audit {

// Stored. The fields are numbered by their order.
struct Identity {
  bool operator==(const Identity&) const = default;

  uint64_t id = 0;
  uint64_t round = 0;
  bool is_accepted = false;  // in place of each store and round before this round
  uint64_t runs = 0;
  std::string loss = {};
  uint64_t highest_round = 0;  // of the witnesses of that loss
  StoreMark proof = {};        // a pulse that the store had before that loss
};

// A mark, and what the store has been found to lack of its round.
struct Evidence {
  StoreMark mark = {};
  std::string loss = {};
};

namespace {

// Runs share this many records, so those of ended processes need no cleanup.
constexpr uint64_t kPulseRecords = 4096;
constexpr char kSeenByAudit[] = "audit";
constexpr char kWentBack[] = "it has gone back to an earlier time";

GrainId IdentityId() { return {kStoreKind, kImpossibleKeyPrefix + std::string("identity")}; }
GrainId RestoredId() { return {kStoreKind, kStoreRestoredKey}; }
GrainId PulseId(const StoreMark& mark) {
  return {kStoreKind,
          kImpossibleKeyPrefix + ("pulse." + std::to_string(mark.run() % kPulseRecords))};
}

bool Reaches(const StoreMark& stored, const StoreMark& mark) {
  return stored.id == mark.id &&
         std::tie(stored.round, stored.position) >= std::tie(mark.round, mark.position);
}

// The wall clock orders the rounds of two stores that no witness of an acceptance connects.
uint64_t RoundAbove(uint64_t round) {
  const auto now = SystemClock().WallNow().time_since_epoch() / std::chrono::milliseconds(1);
  return std::max(round + 1, static_cast<uint64_t>(now));
}

std::string LossIn(const Identity& identity, const Evidence& evidence) {
  const StoreMark& mark = evidence.mark;
  if (mark.id == 0 || (identity.is_accepted && mark.round < identity.round)) return "";
  if (identity.id == 0) return "it has been emptied, or replaced by an unused one";
  if (identity.id != mark.id) return "it is not the store that this cluster has used";
  return identity.round != mark.round ? kWentBack : evidence.loss;
}

}  // namespace
}  // namespace store_audit

class StoreAudit::Impl {
 public:
  explicit Impl(AuditCalls calls) : calls_(std::move(calls)) {}

  StatusOr<std::string> Run(const Request& request);
  StatusOr<bool> IsNewlyRestored(Duration timeout);

  const std::string& loss() const { return loss_.empty() ? unnoted_ : loss_; }
  const StoreMark& mark() const { return own_.mark; }
  RecentWrites& writes() { return writes_; }

 private:
  using Identity = store_audit::Identity;
  using Evidence = store_audit::Evidence;

  struct Findings {
    std::vector<Evidence> evidence = {};
    bool accepts_loss = false;
    std::vector<std::string> accepted_ids = {};
    bool is_restored = false;
    bool is_reexamined = false;  // the evidence does not rest on an earlier note
  };
  struct Decision {
    Identity identity = {};
    std::string accepted = {};
    bool begins_run = false;
    bool needs_reexamination = false;  // then nothing was written
  };

  bool has_run() const { return own_.mark.position != 0; }

  StatusOr<bool> HasPulse(const StoreMark& mark) const;
  Status AddEvidence(const std::vector<StoreMark>& marks, Findings& findings) const;
  StatusOr<std::string> Reexamine(Findings findings);
  void KeepProofs(const Identity& noted, const Findings& findings);
  bool MustReexamine(const Identity& stored, const Findings& findings) const;
  Status CheckOwnWrites(bool reads_standbys);
  Status Pulse();
  Status SavePulse();
  Status BeginRun(const Identity& identity);

  StatusOr<std::string> Reconcile(Findings findings);
  StatusOr<Decision> UpdateIdentity(const Findings& findings);
  void Announce(const std::string& loss);
  Decision Decide(const Identity& stored, const Findings& findings) const;
  Status NoteRestoreAsSeen() const;

  AuditCalls calls_;
  RecentWrites writes_{StoreProbe::Of(calls_.store)};
  Evidence own_;
  std::optional<StateClaim> pulse_claim_;  // none after a failure
  uint64_t position_sent_ = 0;
  std::string loss_;
  std::vector<StoreMark> proofs_;  // while that lasts: the pulses that an intact store has
  std::string unnoted_;  // a loss that the identity may lack; it has no id before it is written
};

// The marks of witnesses come first, so that the own pulse follows them and stands for them from then on.
StatusOr<std::string> StoreAudit::Impl::Run(const Request& request) {
  calls_.timeout = request.timeout;
  Findings findings{.accepts_loss = request.accepts_loss, .accepted_ids = request.accepted_ids};
  if (Status added = AddEvidence(request.witnessed, findings); !added.ok()) return added;
  if (Status checked = CheckOwnWrites(request.reads_identity); !checked.ok()) return checked;
  if (has_run() && own_.loss.empty() && findings.evidence.empty() && !request.reads_identity) {
    return std::string();
  }
  if (unnoted_.empty()) Announce(own_.loss);
  findings.evidence.push_back(own_);
  return Reconcile(std::move(findings));
}

Status StoreAudit::Impl::AddEvidence(const std::vector<StoreMark>& marks,
                                     Findings& findings) const {
  for (const StoreMark& mark : marks) {
    const StatusOr<bool> has_pulse = HasPulse(mark);
    if (!has_pulse.ok()) return has_pulse.status();
    findings.evidence.push_back({mark, *has_pulse ? "" : store_audit::kWentBack});
  }
  return absl::OkStatus();
}

// The note of a loss ends with an acceptance, with another loss, or because the intact store is back.
bool StoreAudit::Impl::MustReexamine(const Identity& stored, const Findings& findings) const {
  return !proofs_.empty() && stored.loss.empty() && !findings.is_reexamined;
}

// The last evidence is that of this process, which only repeats the note.
StatusOr<std::string> StoreAudit::Impl::Reexamine(Findings findings) {
  findings.is_reexamined = true;
  findings.evidence.pop_back();
  if (Status added = AddEvidence(proofs_, findings); !added.ok()) return added;
  const StatusOr<std::string> loss = writes_.Check(calls_, /*reads_standbys=*/false);
  if (!loss.ok()) return loss.status();
  findings.evidence.push_back({proofs_.front(), *loss});
  return Reconcile(std::move(findings));
}

// The first proof is the own pulse, if this process had one. A foreign store may have a note of its own cluster.
void StoreAudit::Impl::KeepProofs(const Identity& noted, const Findings& findings) {
  if (noted.loss.empty()) return proofs_.clear();
  const auto keep = [this](const StoreMark& mark) {
    if (mark.position != 0 && std::ranges::count(proofs_, mark) == 0) proofs_.push_back(mark);
  };
  keep(own_.mark);
  for (const Evidence& evidence : findings.evidence) keep(evidence.mark);
  if (proofs_.empty() || proofs_.front().id == noted.proof.id) keep(noted.proof);
}

// A claim disturbs the owner of the record, but only a claim is certain to be current.
StatusOr<bool> StoreAudit::Impl::HasPulse(const StoreMark& mark) const {
  const auto has = [&mark](const auto& record) -> StatusOr<bool> {
    if (!record.ok()) return record.status();
    return store_audit::Reaches(AuditCalls::Decode<StoreMark>(record->snapshot), mark);
  };
  const GrainId id = store_audit::PulseId(mark);
  if (calls_.catalog != nullptr) {
    if (StatusOr<bool> found = has(calls_.Find(id)); found.value_or(true)) return found;
  }
  return has(calls_.Claim(id));
}

// A write that is still there after the pulse can only be lost together with that pulse.
Status StoreAudit::Impl::CheckOwnWrites(bool reads_standbys) {
  const uint64_t last_write = writes_.last_number();
  const StoreMark before = own_.mark;
  if (has_run() && own_.loss.empty()) {
    if (Status pulsed = Pulse(); !pulsed.ok()) return pulsed;
  }
  if (own_.loss.empty()) {
    StatusOr<std::string> loss = writes_.Check(calls_, reads_standbys);
    if (!loss.ok()) return loss.status();
    own_.loss = *std::move(loss);
    if (!own_.loss.empty()) own_.mark = before;  // the intact store lacks the pulse after the loss
  }
  if (own_.loss.empty()) writes_.ForgetUpTo(last_write);
  return absl::OkStatus();
}

Status StoreAudit::Impl::Pulse() {
  if (pulse_claim_.has_value()) {
    if (Status saved = SavePulse(); !absl::IsAborted(saved)) return saved;
  }
  const StatusOr<ClaimedState> claimed = calls_.Claim(store_audit::PulseId(own_.mark));
  if (!claimed.ok()) return claimed.status();
  const auto stored = AuditCalls::Decode<StoreMark>(claimed->snapshot);
  const bool is_own_run = stored.round == own_.mark.round && stored.run() == own_.mark.run();
  // A store that has gone back may have given the number of this run to a second process.
  if (!store_audit::Reaches(stored, own_.mark) ||
      (is_own_run && stored.position > position_sent_)) {
    own_.loss = store_audit::kWentBack;
  } else if (is_own_run) {
    pulse_claim_ = claimed->claim;
    return SavePulse();
  } else {
    own_.mark.position = 0;  // a later run has taken the record
  }
  return absl::OkStatus();
}

Status StoreAudit::Impl::SavePulse() {
  const StoreMark next{own_.mark.id, own_.mark.round, ++position_sent_};
  StatusOr<StateClaim> saved = calls_.Save(*pulse_claim_, AuditCalls::Encode(next));
  pulse_claim_.reset();
  if (!saved.ok()) return saved.status();
  pulse_claim_ = *std::move(saved);
  own_.mark = next;
  return absl::OkStatus();
}

Status StoreAudit::Impl::BeginRun(const Identity& identity) {
  const StoreMark first{identity.id, identity.round, identity.runs << StoreMark::kPulseBits};
  const StatusOr<ClaimedState> claimed = calls_.Claim(store_audit::PulseId(first));
  if (!claimed.ok()) return claimed.status();
  if (store_audit::Reaches(AuditCalls::Decode<StoreMark>(claimed->snapshot), first)) {
    return absl::AbortedError("a later run has the record of this one");
  }
  pulse_claim_ = claimed->claim;
  position_sent_ = first.position;
  return SavePulse();
}

StatusOr<std::string> StoreAudit::Impl::Reconcile(Findings findings) {
  const StatusOr<bool> is_restored = IsNewlyRestored(calls_.timeout);
  if (!is_restored.ok()) return is_restored.status();
  findings.is_restored = *is_restored;
  // A store that goes back under this process may show the note of an old import again.
  if (findings.is_restored && loss_.empty() && !own_.loss.empty()) {
    if (Status noted = NoteRestoreAsSeen(); !noted.ok()) return noted;
    findings.is_restored = false;
  }
  const StatusOr<Decision> decision = UpdateIdentity(findings);
  if (!decision.ok()) return decision.status();
  if (decision->needs_reexamination) return Reexamine(std::move(findings));
  const Identity& identity = decision->identity;
  KeepProofs(identity, findings);
  if (identity.loss.empty() && !own_.loss.empty()) writes_.ForgetUpTo(writes_.last_number());
  loss_ = identity.loss;
  unnoted_.clear();
  if (decision->begins_run || !loss_.empty()) own_ = {{identity.id, identity.round, 0}, loss_};
  Status status = decision->begins_run ? BeginRun(identity) : absl::OkStatus();
  if (status.ok() && findings.is_restored) status = NoteRestoreAsSeen();
  if (!status.ok()) return status;
  return decision->accepted;
}

// The caller sees the loss in its callback, so it can refuse while the store is slow to take the note.
void StoreAudit::Impl::Announce(const std::string& loss) {
  if (loss.empty() || !loss_.empty()) return;
  unnoted_ = loss;
  if (calls_.keeps_waiting != nullptr) calls_.keeps_waiting();
}

StatusOr<StoreAudit::Impl::Decision> StoreAudit::Impl::UpdateIdentity(const Findings& findings) {
  const GrainId id = store_audit::IdentityId();
  if (calls_.catalog != nullptr && own_.mark.id != 0) {
    const StatusOr<StoredState> found = calls_.Find(id);
    if (!found.ok()) return found.status();
    const auto seen = AuditCalls::Decode<Identity>(found->snapshot);
    if (MustReexamine(seen, findings)) return Decision{.needs_reexamination = true};
    Decision decision = Decide(seen, findings);
    if (decision.identity == seen) return decision;
    Announce(decision.identity.loss);
  }
  const StatusOr<ClaimedState> claimed = calls_.Claim(id);
  if (!claimed.ok()) return claimed.status();
  const auto stored = AuditCalls::Decode<Identity>(claimed->snapshot);
  if (MustReexamine(stored, findings)) return Decision{.needs_reexamination = true};
  Decision decision = Decide(stored, findings);
  if (decision.identity == stored) return decision;
  Announce(decision.identity.loss);
  const auto saved = calls_.Save(claimed->claim, AuditCalls::Encode(decision.identity));
  if (!saved.ok()) return saved.status();
  if (stored.id != 0) return decision;
  // A store that was written for one kind may drop other records, which must not look like a loss.
  const StatusOr<ClaimedState> kept = calls_.Claim(id);
  if (!kept.ok()) return kept.status();
  if (AuditCalls::Decode<Identity>(kept->snapshot).id == decision.identity.id) return decision;
  return absl::FailedPreconditionError("it does not keep records of the kind " + id.kind);
}

StoreAudit::Impl::Decision StoreAudit::Impl::Decide(const Identity& stored,
                                                    const Findings& findings) const {
  Decision decision{.identity = stored};
  Identity& next = decision.identity;
  if (next.id == 0) next = {.id = SystemRandom().Next() | 1, .round = store_audit::RoundAbove(0)};
  for (const Evidence& evidence : findings.evidence) {
    const std::string loss = store_audit::LossIn(stored, evidence);
    if (loss.empty()) continue;
    // A copy may have the note of a loss that was accepted since. Its return is another loss.
    const bool is_later = evidence.mark.round > std::max(next.round, next.highest_round);
    next.highest_round = std::max(next.highest_round, evidence.mark.round);
    if (!next.loss.empty() && !is_later) continue;
    next.loss = WithoutLossId(loss);
    next.proof = evidence.mark;
  }
  if (LacksLossId(next.loss)) {  // callers may have seen the id of an earlier attempt
    next.loss =
        LossIdIn(unnoted_).empty() ? WithLossId(next.loss, SystemRandom().Next()) : unnoted_;
  }
  const bool is_accepted = findings.accepts_loss || IsLossAmong(next.loss, findings.accepted_ids);
  if (findings.is_restored || (is_accepted && !next.loss.empty())) {
    decision.accepted = findings.is_restored ? stored.loss : next.loss;
    next.loss.clear();
    next.round = store_audit::RoundAbove(std::max(next.round, next.highest_round));
    next.is_accepted = true;
  }
  decision.begins_run = next.loss.empty() && (!has_run() || next.round != own_.mark.round);
  if (decision.begins_run) ++next.runs;
  return decision;
}

// In a store that ignores kinds, a grain may have the key of the note, but not its epoch.
StatusOr<bool> StoreAudit::Impl::IsNewlyRestored(Duration timeout) {
  if (calls_.catalog == nullptr) return false;
  calls_.timeout = timeout;
  const StatusOr<StoredState> note = calls_.Find(store_audit::RestoredId());
  if (!note.ok()) return note.status();
  return note->exists && note->epoch == Epoch() &&
         !note->snapshot.marks.contains(store_audit::kSeenByAudit);
}

// The note stays, because a starting node also needs it to change its database.
Status StoreAudit::Impl::NoteRestoreAsSeen() const {
  StatusOr<ClaimedState> note = calls_.Claim(store_audit::RestoredId(), Epoch());
  if (!note.ok() || !note->exists) return note.status();
  note->snapshot.marks[store_audit::kSeenByAudit] = 1;
  return calls_.Save(note->claim, note->snapshot).status();
}

Status MarkAsRestored(StateStore& store, Duration timeout) {
  const AuditCalls calls{.store = store, .timeout = timeout};
  const StatusOr<ClaimedState> note = calls.Claim(store_audit::RestoredId(), Epoch());
  return note.ok() ? calls.Save(note->claim, {}).status() : note.status();
}

StatusOr<std::string> ReadNotedLoss(StateCatalog& catalog, Duration timeout) {
  const AuditCalls calls{.store = catalog.store(), .catalog = &catalog, .timeout = timeout};
  const StatusOr<StoredState> identity = calls.Find(store_audit::IdentityId());
  if (!identity.ok()) return identity.status();
  std::string loss = AuditCalls::Decode<store_audit::Identity>(identity->snapshot).loss;
  if (loss.empty()) return loss;
  const StatusOr<bool> is_restored = StoreAudit(catalog.store(), &catalog).IsNewlyRestored(timeout);
  if (!is_restored.ok()) return is_restored.status();
  return *is_restored ? std::string() : loss;
}

// ---- StoreAudit

StoreAudit::StoreAudit(StateStore& store, StateCatalog* catalog,
                       std::function<bool()> keeps_waiting)
    : impl_(std::make_unique<Impl>(AuditCalls{store, catalog, std::move(keeps_waiting)})) {}
StoreAudit::~StoreAudit() = default;

StatusOr<std::string> StoreAudit::Run(const Request& request) { return impl_->Run(request); }
StatusOr<bool> StoreAudit::IsNewlyRestored(Duration timeout) {
  return impl_->IsNewlyRestored(timeout);
}
const std::string& StoreAudit::loss() const { return impl_->loss(); }
const StoreMark& StoreAudit::mark() const { return impl_->mark(); }
bool StoreAudit::has_only_async_standbys() const {
  return impl_->writes().has_only_async_standbys();
}
void StoreAudit::NoteWrite(const StateClaim& written) { impl_->writes().Add(written); }
void StoreAudit::NoteRetirement(const GrainId& id) { impl_->writes().Forget(id); }
bool StoreAudit::HasUncheckedWrite(const GrainId& id) const { return impl_->writes().Contains(id); }

}  // namespace quern::internal
