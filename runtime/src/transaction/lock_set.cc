#include "transaction/lock_set.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>

#include "base/describe_exception.h"
#include "grain/grain_host.h"
#include "grain/grain_proxy.h"
#include "grain/store_call.h"
#include "grain/wake_state.h"
#include "quern/runtime/internal/await_call.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/held_lock.h"
#include "quern/runtime/transaction.h"
#include "quern/support/backoff.h"
#include "record/record_transaction.h"

namespace quern::internal {
namespace {

// A plain handler may wait for a locked grain while the next lock waits for that handler. So a transaction
// that holds locks gives them up after this time, which doubles with each attempt.
constexpr Duration kLockPatienceMin = std::chrono::milliseconds(500);

// The messages of a transaction are no effects of its caller. Only the commit is one.
struct Tentative {
  HarmlessCalls harmless;
  PastTransaction past;
};

// Before the commit no outcome is unknown.
Status NotCommitted(const GrainId& id, const Status& why) {
  const std::string text = absl::StrCat("transaction with ", id.ToString(), ": ", why.message());
  const bool is_transient = absl::IsDeadlineExceeded(why) || absl::IsAborted(why);
  return is_transient ? absl::UnavailableError(text) : Reworded(why, text);
}

Status CannotTakePart(const GrainId& id, const std::string& why) {
  return NotCommitted(id, absl::FailedPreconditionError(why));
}

}  // namespace

bool IsForHeldLock(const RemoteMessage& message) {
  namespace tx = transaction;
  Envelope& envelope = *message.get();
  if (envelope.signature == &kSignature<void(tx::Release)>)
    return static_cast<const tx::Release*>(envelope.message())->was_granted;
  return envelope.signature == &kSignature<tx::Called(tx::Call)> ||
         envelope.signature == &kSignature<tx::Prepared(tx::Prepare)>;
}

Duration LockSet::Left() const {
  return std::max(deadline_ - services_.clock().Now(), Duration(1));
}

Status LockSet::Add(GrainId id) {
  const GrainKind* const kind = services_.grain_kinds().Find(id.kind);
  if (kind == nullptr) {
    return CannotTakePart(id,
                          "this process does not host its kind, and so lacks its store: host the "
                          "kind, or begin the transaction in a grain of a node that does");
  }
  if (!kind->options.transactional)
    return CannotTakePart(id, "host its kind with {.transactional = true}");
  auto proxy = CellPtr<Cell>::Adopt(new GrainProxyCell(services_, &LockWire(), id));
  members_.push_back(
      {Ref<transaction::LockApi>::FromCell(std::move(proxy)), kind, {std::move(id), {}}});
  return absl::OkStatus();
}

Status LockSet::Acquire(std::vector<GrainId> ids) {
  std::ranges::sort(ids);
  ids.erase(std::ranges::unique(ids).begin(), ids.end());
  if (ids.size() > kTransactionGrainsMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        "a transaction has at most ", kTransactionGrainsMax, " grains, not ", ids.size()));
  }
  members_.reserve(ids.size());
  for (GrainId& id : ids) {
    if (Status added = Add(std::move(id)); !added.ok()) return added;
  }
  for (support::Backoff backoff(kLockPatienceMin, Left());;) {
    const Duration patience = backoff.Next();
    id_ = services_.random().Next();
    Status locked = LockNext(Duration::max());
    while (locked.ok() && asked_ < members_.size()) locked = LockNext(patience);
    if (!absl::IsDeadlineExceeded(locked)) return locked;
    if (asked_ == 1 || services_.clock().Now() >= deadline_)
      return NotCommitted(members_[asked_ - 1].claim.id, locked);
    Release(transaction::Outcome::kAborted, /*begins_again=*/true);
    if (first_id_ == 0) first_id_ = id_;
  }
}

Status LockSet::LockNext(Duration patience) {
  const Tentative tentative;
  Member& member = members_[asked_++];
  const GrainId& id = member.claim.id;
  const Duration left = Left();
  patience = std::min(patience, left);
  const auto locked =
      member.grain.Ask(transaction::Lock{id_, left - patience, first_id_}, patience);
  if (absl::IsDeadlineExceeded(locked.status())) return locked.status();
  // The patience has ended while the grain was being located or activated.
  if (absl::IsUnavailable(locked.status()) && patience < left && left - Left() >= patience / 2)
    return absl::DeadlineExceededError(locked.status().message());
  if (!locked.ok()) return NotCommitted(id, locked.status());
  member.is_locked = true;
  member.claim.epoch = locked->epoch;
  member.claim.revision = locked->revision;
  if (asked_ == 1) scope_ = locked->scope;
  if (locked->scope != scope_) {
    return CannotTakePart(id, absl::StrCat("its store is ", locked->scope, ", and that of ",
                                           members_.front().claim.id.ToString(), " is ", scope_));
  }
  if (locked->epoch.home_term == 0 && !services_.router().empty() &&
      !member.kind->state_store->seen_by_other_processes() && !services_.grain_host().Find(id))
    return CannotTakePart(id, "it runs in another process, whose store this one does not see");
  return CheckScope(*member.kind, member.claim);
}

Status LockSet::CheckScope(const GrainKind& kind, const StateClaim& claim) const {
  const Member& first = members_.front();
  if (kind.state_store != first.kind->state_store)
    return CannotTakePart(claim.id, "its kind has another state_store than " + first.kind->kind);
  const StatusOr<std::string> scope = kind.state_store->CommitScopeOf(claim);
  if (!scope.ok()) return CannotTakePart(claim.id, std::string(scope.status().message()));
  if (*scope == scope_) return absl::OkStatus();
  return CannotTakePart(claim.id,
                        absl::StrCat("the caller would write it to ", *scope, ", but the store of ",
                                     first.claim.id.ToString(), " is ", scope_));
}

StatusOr<transaction::Called> LockSet::Call(const GrainId& id, transaction::Call call) {
  const auto member =
      std::ranges::find_if(members_, [&id](const Member& one) { return one.claim.id == id; });
  if (member == members_.end()) {
    return NotCommitted(id, absl::InvalidArgumentError("add it to the grains of Transact()"));
  }
  const Tentative tentative;
  call.id = id_;
  StatusOr<transaction::Called> called = member->grain.Ask(std::move(call), Left());
  if (!called.ok()) return NotCommitted(id, called.status());
  member->has_saved = called->has_saved;
  has_sent_ |= called->has_sent;
  return called;
}

bool LockSet::has_saved() const { return std::ranges::any_of(members_, &Member::has_saved); }

StatusOr<bool> LockSet::Prepare() {
  const Tentative tentative;
  std::vector<Pending<transaction::Prepared>> asks;
  asks.reserve(members_.size());
  writes_.reserve(members_.size() + 1);
  const Duration left = Left();
  for (const Member& member : members_) {
    if (!member.has_saved) continue;
    asks.push_back(member.grain.AskAsync(transaction::Prepare{id_, /*takes_parts=*/true}, left));
    writes_.push_back({member.claim, {}});
  }
  bool must_wait = false;
  size_t next = 0;
  for (const Member& member : members_) {
    if (!member.has_saved) continue;
    StatusOr<transaction::Prepared> prepared = asks[next].Await();
    if (!prepared.ok()) return NotCommitted(member.claim.id, prepared.status());
    must_wait |= prepared->must_wait;
    if (prepared->size != 0) {
      if (Status whole = FetchParts(member, *prepared); !whole.ok())
        return NotCommitted(member.claim.id, whole);
    }
    writes_[next++].snapshot = std::move(prepared->snapshot);
  }
  return must_wait;
}

Status LockSet::FetchParts(const Member& member, transaction::Prepared& first) {
  std::string bytes = std::move(first.part);
  while (bytes.size() < first.size) {
    const auto next = member.grain.Ask(transaction::Prepare{id_, true, bytes.size()}, Left());
    if (!next.ok()) return next.status();
    bytes += next->part;
  }
  return Codec<StateSnapshot>::Decode(bytes, &first.snapshot);
}

StatusOr<StateClaim> LockSet::Write(const StateClaim& claim, StateSnapshot& snapshot) {
  writes_.push_back({claim, std::move(snapshot)});
  StatusOr<std::vector<StateClaim>> stored = StoreAndRelease();
  if (!stored.ok()) return stored.status();
  return std::move(stored->back());
}

StatusOr<std::vector<StateClaim>> LockSet::StoreAndRelease() {
  StatusOr<std::vector<StateClaim>> stored = writes_.empty() ? std::vector<StateClaim>() : Store();
  if (!stored.ok()) {
    Release(transaction::Outcome::kUnknown);
    if (!absl::IsAborted(stored.status())) return stored;
    return NotCommitted(members_.front().claim.id, stored.status());
  }
  auto next = stored->begin();
  for (Member& member : members_) {
    if (member.has_saved) member.claim.revision = next++->revision;
  }
  Release(transaction::Outcome::kCommitted);
  return stored;
}

// A plain thread is not paced, because it has only one commit under way.
StatusOr<std::vector<StateClaim>> LockSet::Store() {
  const GrainKind& kind = *members_.front().kind;
  StorePacer& pacer = kind.PacerAt(members_.front().claim.epoch);
  const Time begun = services_.clock().Now();
  if (begun >= deadline_) return absl::AbortedError("no time is left for the commit");
  const StatusOr<Time> sent =
      OnFiber() ? pacer.Enter(StorePacer::Place::kNone, begun, deadline_ - begun) : begun;
  if (!sent.ok()) return sent.status();
  services_.store_counts().Begin();
  const size_t count = writes_.size();
  CallbackWait<std::vector<StateClaim>> answer(&services_);
  if (Caught([&] { kind.state_store->SaveAll(std::move(writes_), Left(), answer.callback()); }))
    answer.callback()(absl::DeadlineExceededError("the state store has thrown"));
  const bool has_answer =
      answer.Wait(TimeAfter(std::max(deadline_, *sent), kStoreGrace)) == Waiter::Outcome::kWoken;
  auto stored =
      has_answer ? answer.Take() : absl::DeadlineExceededError("the state store has not answered");
  if (absl::IsCancelled(stored.status()))
    stored = absl::DeadlineExceededError(stored.status().message());
  if (stored.ok() && stored->size() != count)
    stored = absl::DeadlineExceededError("SaveAll() has not returned one claim per write");
  const Time now = services_.clock().Now();
  services_.store_counts().End(stored.status(), now - begun);
  const bool is_silent =
      absl::IsUnavailable(stored.status()) || absl::IsDeadlineExceeded(stored.status());
  if (OnFiber()) pacer.Leave({begun, *sent, now, kind.options.state_timeout, !is_silent});
  return stored;
}

void LockSet::Release(transaction::Outcome outcome, bool begins_again) {
  const Tentative tentative;
  for (Member& member : std::span(members_).first(std::exchange(asked_, 0))) {
    member.grain.Tell(transaction::Release{id_, outcome, member.claim.revision, begins_again,
                                           std::exchange(member.is_locked, false)});
  }
}

}  // namespace quern::internal
