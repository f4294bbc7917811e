#include "grain/nested_calls.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>

#include "base/describe_exception.h"
#include "codec/value_digest.h"
#include "grain/activation.h"
#include "grain/grain_proxy.h"
#include "grain/lock_messages.h"
#include "grain/request_digest.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/internal/named_kind.h"

namespace quern::internal {

bool TakesNoDerivedKey(const GrainId& target, std::string_view type) {
  return target.kind.starts_with("quern.") || IsNamedKind(target.kind) ||
         type.starts_with("quern.Batch.");
}

bool IgnoresKeys(const GrainKind* kind, const Signature* signature) {
  return kind != nullptr &&
         (kind->options.keep_replies == Duration::zero() || !ReturnsReply(*kind, signature));
}

bool InvitesRetry(const Status& error) {
  return absl::IsUnavailable(error) || absl::IsResourceExhausted(error) ||
         absl::IsDeadlineExceeded(error) || absl::IsCancelled(error);
}

bool ReturnsReply(const GrainKind& kind, const Signature* signature) {
  const HandlerTable& table = *kind.type.handlers;
  for (uint16_t i = 0; table.defers != nullptr && i < table.count; ++i) {
    if (table.signatures[i] == signature) return !table.defers[i];
  }
  return false;
}

Status NestedCalls::BeforeSend(Cell& target, Envelope& envelope) {
  const auto* const grain = target.is_proxy() ? dynamic_cast<GrainProxyCell*>(&target) : nullptr;
  // The commit of a transaction is a save of its caller.
  const bool is_for_lock = grain != nullptr && grain->wire()->kind == transaction::LockApi::kKind;
  if (envelope.signature->is_read || is_for_lock) return absl::OkStatus();
  const WireEntry* const wire = grain == nullptr ? nullptr : grain->wire()->Find(envelope);
  absl::ReleasableMutexLock lock(&mutex_);
  ++sent_;
  sent_after_stop_ |= activation_.StopRequested();
  const size_t owed_before = owed_;
  const bool is_deduplicated = wire != nullptr && AddKey(grain->grain_id(), *wire, envelope);
  is_repeatable_ = is_repeatable_ && is_deduplicated && !may_undo_ &&
                   &target.services() == &activation_.services();
  if (owed_ == owed_before || has_diverged_) {
    Status allowed = CheckNewEffect(envelope.signature->message_name);
    if (!allowed.ok()) return allowed;
  } else if (is_repeatable_) {
    return absl::OkStatus();  // the note of the earlier run has it
  }
  // An offloaded function has been noted as other work.
  if (CurrentTurn() == nullptr) return absl::OkStatus();
  const bool may_resume = is_repeatable_ && !has_other_work_ && calls_.size() <= kNotedCallsMax;
  std::string note = may_resume ? Encode() : "";
  lock.Release();
  return store_note_(std::move(note));
}

Status NestedCalls::BeforeOtherWork() {
  absl::ReleasableMutexLock lock(&mutex_);
  has_other_work_ = true;
  if (Status allowed = CheckNewEffect("work without a key"); !allowed.ok()) return allowed;
  lock.Release();
  return store_note_("");
}

// The earlier run has made its calls before any save, or its note would say that no run may follow.
Status NestedCalls::BeforeSave() {
  const absl::MutexLock lock(&mutex_);
  return CheckNewEffect("a save");
}

Status NestedCalls::CheckNewEffect(std::string_view effect) {
  if (!has_diverged()) return absl::OkStatus();
  has_diverged_ = true;
  is_repeatable_ = false;
  return WithReason(
      absl::DeadlineExceededError(absl::StrCat(
          std::string(effect), " was refused, because the handler of ", activation_.Path(),
          " has not made the calls that an earlier run with this key may have made")),
      Reason::kFinal);
}

bool NestedCalls::AddKey(const GrainId& target, const WireEntry& wire, Envelope& envelope) {
  const DerivedKey::Call call{activation_.grain_id(), target, wire.type_name()};
  if (TakesNoDerivedKey(target, call.type)) return false;
  const GrainKind* const kind = activation_.services().grain_kinds().Find(target.kind);
  // A resumed run also notes such a call, because the node of the first run may have had other options.
  const bool ignores_keys = IgnoresKeys(kind, envelope.signature);
  if (ignores_keys && !is_resumed_) return false;
  uint64_t digest = 0;
  if (Caught([&] { digest = RequestDigest(wire, envelope.message()).OfValue(); })) return false;

  const std::string own_key(HeadersOf(envelope).Find(kIdempotencyKeyHeader));
  const std::string request =
      StoredReplies::IdOf(target.ToString(), call.type, absl::StrCat(digest, ",", own_key));
  DerivedKey key{.id = StoredReplies::IdOf(call.sender.ToString(), id_,
                                           absl::StrCat(request, ordinals_[request]++)),
                 .expires = expires_};
  key.id[0] = kDerivedIdMark;
  if (AddCall(key.id, call)) key.sent_since = since_;
  if ((own_key.empty() && !key.AddTo(envelope, call)) || kind == nullptr || ignores_keys)
    return false;
  // A later release may keep replies for longer, and would take a forgotten call for a new one.
  if (own_key.empty())
    kept_until_ = std::min(kept_until_, WallTimeAfter(since_, kind->options.keep_replies));
  // The receiver of a key that the handler has chosen cannot know that it has forgotten it.
  return own_key.empty() || kind->options.keep_replies >= activation_.kind().options.keep_replies;
}

bool NestedCalls::AddCall(const std::string& id, const DerivedKey::Call& call) {
  const uint64_t number = DigestOfBytes(id);
  if (const auto known = calls_.find(number); known != calls_.end()) {
    if (known->second.is_owed) --owed_;
    return std::exchange(known->second.is_owed, false);
  }
  has_later_call_ = !calls_.empty();
  if (calls_.size() <= kResumableCallsMax)
    calls_[number] = {.topic = DigestOfBytes(call.target.kind + "/" + std::string(call.type))};
  return false;
}

// After a failure a handler may undo or repeat its calls. A second run in which nothing fails would take the
// undone ones for done, so the note of the next call lets none follow.
void NestedCalls::OnFailedAsk(const Status& error) {
  const absl::MutexLock lock(&mutex_);
  met_transient_error_ |= InvitesRetry(error);
  is_repeatable_ &= ReasonOf(error) != Reason::kFinal;
  if (!CurrentTurn()->effects.any()) {  // no call has run, so the next one is the first again
    ordinals_.clear();
    calls_.clear();
    sent_ = 0;
  } else if (!calls_.empty() && (sent_ >= 2 || InvitesRetry(error))) {
    may_undo_ = true;
  }
}

// The runtime sees which calls follow a failed ask or a stop. It does not see when a handler meets an error of
// its own, so then each call but the first may have undone another.
bool NestedCalls::MayResume(const Status& error) const {
  const bool was_stopped =
      absl::IsCancelled(error) && activation_.StopRequested() && !sent_after_stop_;
  const bool has_undone_nothing =
      met_transient_error_ || was_stopped || (!error.ok() && !has_later_call_);
  return has_undone_nothing && is_repeatable_ && !has_other_work_ &&
         calls_.size() <= kResumableCallsMax;
}

// The bytes are varints: the two times, an unused one, and the number and the topic of each call.
std::string NestedCalls::Encode() const {
  std::string bytes;
  for (const WallTime time : {since_, std::min(expires_, kept_until_)}) {
    AppendVarint(static_cast<uint64_t>(time.time_since_epoch().count()), &bytes);
  }
  AppendVarint(0, &bytes);
  for (const auto& [number, call] : calls_) {
    AppendVarint(number, &bytes);
    AppendVarint(call.topic, &bytes);
  }
  return bytes;
}

bool NestedCalls::Resume(std::string_view bytes) {
  const WallTime now = since_;
  WireInput input(bytes);
  uint64_t number = 0;
  for (WallTime* time : {&since_, &expires_}) {
    if (!input.Varint(&number)) return false;
    *time = WallTime(Duration(number));
  }
  if (!input.Varint(&number)) return false;
  for (uint64_t topic = 0; !input.empty(); calls_[number] = {.topic = topic, .is_owed = true}) {
    if (!input.Varint(&number) || !input.Varint(&topic)) return false;
  }
  owed_ = calls_.size();
  is_resumed_ = true;
  return now < expires_;
}

}  // namespace quern::internal
