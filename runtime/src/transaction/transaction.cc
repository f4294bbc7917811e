#include "quern/runtime/transaction.h"

#include <algorithm>
#include <optional>

#include <absl/strings/cord.h>

#include "base/describe_exception.h"
#include "codec/own_layout.h"
#include "codec/wire_sort.h"
#include "grain/activation.h"
#include "grain/grain_proxy.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/internal/system_access.h"
#include "record/record_transaction.h"
#include "scheduler/call_keys.h"
#include "transaction/lock_set.h"

namespace quern {
namespace {

constexpr Duration kTransactionTimeoutMax = std::chrono::minutes(1);

const internal::WireEntry* WireEntryOf(const internal::GrainProxyCell* grain,
                                       const internal::Signature& signature) {
  if (grain == nullptr) return nullptr;
  const std::span entries(grain->wire()->entries, grain->wire()->count);
  const auto found = std::ranges::find(entries, &signature, &internal::WireEntry::signature);
  return found == entries.end() ? nullptr : &*found;
}

std::string EncodeWithLayout(const internal::WireEntry& wire, const void* message) {
  std::string bytes;
  wire.encode(message, &bytes);
  const internal::WireForm& form = wire.message_form;
  if (!form.has_layout || form.schema->count == 0) return bytes;
  return internal::JoinLayout(
      {.layout = internal::OwnLayout::Of(*form.schema).bytes(), .value = bytes});
}

Status CannotTransact(const std::string& why) {
  return absl::FailedPreconditionError("Transact() cannot be called " + why);
}

}  // namespace

// Joins the locked grains and the calling one.
class Transaction::Impl {
 public:
  Impl() = default;
  ~Impl() {
    locks_.reset();
    if (own_ != nullptr) own_->Abort();
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  Status Begin(const std::vector<Participant>& grains, Duration timeout);
  // Returns the bytes of the reply.
  StatusOr<std::string> Call(const GrainId& id, const internal::WireEntry& wire,
                             const void* message);
  Status End(const Status& returned);
  void NoteRunsOnce() { has_key_ = true; }
  // Makes the transaction fail, and returns the first such error.
  Status Fail(const Status& why);

 private:
  Status AddCaller();
  Status PassOutboundFilters(const GrainId& id, std::string_view type) const;
  Status CommitWithCaller();
  internal::Record& record() const { return *caller_->object().record(); }

  internal::Turn* const turn_ = internal::CurrentTurn();
  internal::GrainServices* services_ = nullptr;
  internal::Activation* caller_ = nullptr;
  std::unique_ptr<internal::RecordTransaction> own_;  // while a caller with a State takes part
  std::unique_ptr<internal::LockSet> locks_;
  Time deadline_;
  bool has_key_ = false;
  Status failure_;
};

Status Transaction::Impl::Begin(const std::vector<Participant>& grains, Duration timeout) {
  if (grains.empty()) return absl::InvalidArgumentError("a transaction needs a grain");
  if (timeout <= Duration::zero() || timeout > kTransactionTimeoutMax)
    return absl::InvalidArgumentError(
        "the timeout of a transaction is positive, and at most a minute");
  std::vector<GrainId> ids;
  ids.reserve(grains.size());
  for (const Participant& participant : grains) {
    const auto* const grain = dynamic_cast<internal::GrainProxyCell*>(participant.cell());
    if (grain == nullptr || (services_ != nullptr && services_ != &grain->services()))
      return absl::InvalidArgumentError("a transaction takes only Refs of grains, from one System");
    services_ = &static_cast<internal::GrainServices&>(grain->services());
    ids.push_back(grain->grain_id());
  }
  if (services_->stopped()) return absl::UnavailableError("transaction: the system has stopped");
  deadline_ = std::min(TimeAfter(services_->clock().Now(), timeout),
                       turn_ != nullptr ? turn_->deadline : kNever);
  if (Status added = AddCaller(); !added.ok()) return added;
  locks_ = std::make_unique<internal::LockSet>(*services_, deadline_);
  return locks_->Acquire(std::move(ids));
}

Status Transaction::Impl::AddCaller() {
  if (!CurrentHeaders().Find(kIdempotencyKeyHeader).empty())
    return CannotTransact("with a key in a HeaderScope: send the key to a grain that calls it");
  if (turn_ == nullptr && internal::OffloadingTurn() != nullptr)
    return CannotTransact("in Offload(): call it in the handler");
  if (turn_ != nullptr && !turn_->piped) caller_ = dynamic_cast<internal::Activation*>(turn_->cell);
  if (caller_ == nullptr) return absl::OkStatus();
  if (caller_->kind().options.transactional) {
    return CannotTransact("by the transactional kind " + caller_->kind().kind +
                          ", which could deadlock: a calling grain takes part without that option");
  }
  if (turn_->output == nullptr)
    return CannotTransact("in a constructor, OnActivate or OnDeactivate");
  if (caller_->object().record() == nullptr) return absl::OkStatus();
  if (caller_->reentrant()) return CannotTransact("by a reentrant grain with a State");
  if (turn_->in_group) return CannotTransact("in a FiberGroup of a grain with a State");
  if (record().transaction() != nullptr) return CannotTransact("within a transaction");
  auto own = std::make_unique<internal::RecordTransaction>(record());
  if (Status begun = own->Begin(); !begun.ok()) return begun;
  own_ = std::move(own);
  has_key_ = record().parts().StoresReplyOf(turn_->envelope);
  return absl::OkStatus();
}

Status Transaction::Impl::PassOutboundFilters(const GrainId& id, std::string_view type) const {
  for (const auto& filter : services_->options().grain_filters) {
    const GrainId sender = caller_ != nullptr ? caller_->grain_id() : GrainId();
    Status passed = filter->BeforeSend({.grain = id,
                                        .message = type,
                                        .sender = sender,
                                        .sender_id = turn_ != nullptr ? turn_->cell_id : 0,
                                        .deadline = deadline_,
                                        .expects_reply = true});
    if (!passed.ok()) return passed;
  }
  return absl::OkStatus();
}

StatusOr<std::string> Transaction::Impl::Call(const GrainId& id, const internal::WireEntry& wire,
                                              const void* message) {
  if (!failure_.ok()) return failure_;
  if (Status passed = PassOutboundFilters(id, wire.type_name()); !passed.ok()) return passed;
  StatusOr<transaction::Called> called = locks_->Call(
      id, {0, std::string(wire.type_name()), EncodeWithLayout(wire, message), has_key_,
           static_cast<uint8_t>(SortOfMessage(wire)), static_cast<uint8_t>(SortOfReply(wire))});
  if (!called.ok()) return Fail(called.status());
  if (called->code == 0) return std::move(called->bytes);
  Status error(static_cast<absl::StatusCode>(called->code), called->bytes);
  for (const auto& [name, payload] : called->payloads) error.SetPayload(name, absl::Cord(payload));
  return error;
}

Status Transaction::Impl::Fail(const Status& why) {
  if (turn_ != nullptr && absl::IsUnavailable(why)) turn_->effects.NoteUnavailable();
  failure_.Update(why);
  return failure_;
}

Status Transaction::Impl::End(const Status& returned) {
  if (own_ != nullptr) failure_.Update(caller_->object().state_lost());
  if (!failure_.ok() || !returned.ok()) return failure_;
  if (turn_ != nullptr && turn_->keys != nullptr && locks_->has_saved()) {
    if (Status allowed = turn_->keys->BeforeSave(); !allowed.ok()) return Fail(allowed);
  }
  const bool has_effects = locks_->has_saved() || locks_->has_sent();
  if (own_ != nullptr && (own_->has_saved() || (has_key_ && (has_effects || own_->has_sent()))))
    return Fail(CommitWithCaller());
  Status stored = locks_->Prepare().status();
  if (stored.ok()) stored = locks_->Commit();
  const bool may_be_stored = stored.ok() || absl::IsDeadlineExceeded(stored);
  if (turn_ != nullptr && may_be_stored && has_effects) turn_->effects.NoteAction();
  if (own_ != nullptr && stored.ok()) std::exchange(own_, nullptr)->Confirm(0);
  return Fail(stored);
}

Status Transaction::Impl::CommitWithCaller() {
  using internal::WriteMode;
  if (caller_->abandoned()) return caller_->FencedError("transaction");
  if (Status same = locks_->CheckScope(caller_->kind(), record().queue().claim()); !same.ok())
    return same;
  const StatusOr<bool> must_wait = locks_->Prepare();
  if (!must_wait.ok()) return must_wait.status();
  StatusOr<StateSnapshot> write = own_->Prepare();
  const auto own = std::move(own_);
  if (!write.ok()) {
    own->Abandon(write.status());
    return write.status();
  }
  if (record().HoldsSaves() && !*must_wait && !own->must_wait())
    return own->Hold(*std::move(write), std::move(locks_), WriteMode::kHoldForReply);
  {
    const internal::HarmlessCalls until_it_is_stored;
    own->Hold(*std::move(write), std::move(locks_), WriteMode::kHold).IgnoreError();
  }
  Status stored = caller_->object().AwaitHeldSaves();
  if (stored.ok()) turn_->effects.NoteAction();
  return stored;
}

// ---- Transaction

Transaction::Transaction() : impl_(std::make_unique<Impl>()) {}
Transaction::~Transaction() = default;

Status Transaction::Begin(const std::vector<Participant>& grains,
                          const TransactionOptions& options) {
  return impl_->Fail(impl_->Begin(grains, options.timeout));
}

void Transaction::Call(internal::Cell* grain, const internal::Signature& signature,
                       const void* message, void* slot) {
  const auto* const proxy = dynamic_cast<internal::GrainProxyCell*>(grain);
  const internal::WireEntry* const wire = WireEntryOf(proxy, signature);
  const StatusOr<std::string> reply =
      wire != nullptr ? impl_->Call(proxy->grain_id(), *wire, message)
                      : impl_->Fail(absl::InvalidArgumentError("a transaction asks only grains"));
  if (!reply.ok()) return signature.construct_error(slot, reply.status());
  const auto decode = [&] { wire->decode_reply(*reply, slot); };
  const System* const system = internal::SystemOf(*grain);
  system != nullptr ? internal::DecodeFor(*system, decode) : decode();
}

void Transaction::NoteRunsOnce() { impl_->NoteRunsOnce(); }

Status Transaction::End(const Status& returned) { return impl_->End(returned); }

}  // namespace quern
