#include "actor/actor_node.h"

#include <algorithm>
#include <cstring>
#include <memory>
#include <utility>

#include "actor/eviction_exemption.h"
#include "actor/marks.h"
#include "actor/pipes.h"
#include "cell/dead_letters.h"
#include "cell/refusals.h"
#include "cell/turn.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/interrupted_tell.h"

// sanitizer/asan_interface.h; null without AddressSanitizer.
extern "C" {
[[gnu::weak]] void __asan_poison_memory_region(void const volatile* memory, size_t bytes);
[[gnu::weak]] void __asan_unpoison_memory_region(void const volatile* memory, size_t bytes);
}

namespace quern::internal {
namespace {

// Mark memory that must not be accessed. A program built with AddressSanitizer then reports any
// access, even if the runtime itself was built without it.
void PoisonMemory(const void* memory, size_t bytes) {
  if (__asan_poison_memory_region != nullptr) __asan_poison_memory_region(memory, bytes);
}

void UnpoisonMemory(const void* memory, size_t bytes) {
  if (__asan_unpoison_memory_region != nullptr) __asan_unpoison_memory_region(memory, bytes);
}

constexpr HandlerTable kNoHandlers{.signatures = nullptr, .thunks = nullptr, .count = 0};
constexpr ActorClass kNoClass = [] {
  ActorClass none{};
  none.alignment = 1;
  none.handlers = &kNoHandlers;
  return none;
}();

const ActorExtras& NoExtras() {
  static const ActorExtras& none = *new ActorExtras;  // never destroyed, like SystemClock()
  return none;
}

// Returns the Family that all actors share which end without one. It refuses children.
Family& NoFamily() {
  static Family* const none = [] {
    auto* family = new Family;
    (void)family->children.Stop(Children::Stopping::kAll);
    return family;
  }();
  return *none;
}

}  // namespace

constinit const ActorFactory ActorNode::kRootFactory = [] {
  ActorFactory none{};
  none.actor_class = &kNoClass;
  none.arguments_alignment = 1;
  return none;
}();

ActorNode::ActorNode(CellServices* services, ActorNode* parent, const SpawnRequest& request)
    : MailboxCell(services, Environment::NextCellId()),
      name_bytes_(static_cast<uint8_t>(request.name.value_or("").size())),
      spawned_by_start_(parent != nullptr && parent->parent_ != nullptr &&
                        parent->state_ != ActorState::kRunning && parent->OnOwnTurn()),
      factory_(request.factory),
      parent_(parent) {
  if (named()) std::memcpy(layout().name(this), request.name->data(), name_bytes_);
}

ActorNode::~ActorNode() { DropArguments(); }

void* ActorNode::Allocate(const SpawnRequest& request) {
  return ActorLayout(*request.factory, request.name.value_or("").size()).Allocate();
}

// Releases the parent and the services last: the destructor uses them.
void ActorNode::Dispose() noexcept {
  const ActorLayout memory = layout();
  CellServices* const its = parent_ == nullptr ? &services() : nullptr;
  ActorNode* const parent = holds_parent_ ? parent_ : nullptr;
  UnpoisonMemory(object(), actor_class().bytes);
  this->~ActorNode();
  memory.Free(this);
  if (parent != nullptr) parent->Release();
  if (its != nullptr) its->Release();
}

void ActorNode::LeaveParent() {
  if (unshared()) return;  // the caller drops the last reference next
  parent_->AddRef();
  holds_parent_ = true;
}

// --- Names and states -------------------------------------------------------------------------

std::string_view ActorNode::given_name() const {
  return {layout().name(const_cast<ActorNode*>(this)), name_bytes_};
}

std::string ActorNode::Path() const {
  if (parent_ == nullptr) return "/";
  std::string path = parent_->Path();
  if (path.size() > 1) path += '/';
  path += name().text();
  return path;
}

std::string_view ActorNode::PathView() {
  return MakeExtras().path.Get([this] { return Path(); });
}

std::string_view ActorNode::state_name() const {
  static constexpr std::string_view kNames[] = {"starting",   "running",  "suspended", "escalated",
                                                "restarting", "stopping", "stopping"};
  return kNames[static_cast<size_t>(state())];
}

// --- The object -------------------------------------------------------------------------------

void ActorNode::KeepArguments(void* arguments) {
  if (factory_->arguments_bytes == 0) return;
  factory_->keep_arguments(layout().arguments(this), arguments);
  has_arguments_ = true;
}

void ActorNode::DropArguments() {
  if (!has_arguments_) return;
  has_arguments_ = false;
  factory_->destroy_arguments(layout().arguments(this));
}

Status ActorNode::ConstructObject(Turn& turn) {
  UnpoisonMemory(object(), actor_class().bytes);
  const bool last = !factory_->repeatable;
  turn.constructing = this;
  Status status = RunGuarded(turn, "its constructor", [&](Context&) {
    factory_->construct(object(), layout().arguments(this), last);
    return absl::OkStatus();
  });
  turn.constructing = nullptr;
  if (last) DropArguments();
  has_object_ = status.ok();
  return status;
}

void ActorNode::DestroyObject(Turn& turn) {
  if (!has_object_) return;
  has_object_ = false;
  const bool cancellable = std::exchange(turn.cancellable, false);
  actor_class().destroy(object());
  turn.cancellable = cancellable;
  PoisonMemory(object(), actor_class().bytes);  // detects callbacks that still use its address
}

// --- Optional parts ---------------------------------------------------------------------------

const ActorExtras& ActorNode::extras() const {
  const ActorExtras* have = extras_.GetIfCreated();
  return have == nullptr ? NoExtras() : *have;
}

void ActorNode::KeepOptions(const SpawnOptions& options) {
  SetStash(options.stash_capacity);
  if (options.reentrancy != Reentrancy::kOff || options.asks_in_flight_max != 0) {
    SetReentrancy(std::make_unique<ReentrancyState>(options.reentrancy, options.asks_in_flight_max,
                                                    kTimerSignal, park_));
  }
  if (options.dependencies != nullptr) MakeExtras().dependencies = options.dependencies;
  if (!options.supervisor.is_default()) MakeExtras().supervisor = options.supervisor;
  if (options.start_tries > 0) MakeExtras().start_tries = options.start_tries;
  if (options.start_timeout > Duration::zero()) MakeExtras().start_timeout = options.start_timeout;
  if (options.passivate_after > Duration::zero() || options.passivate_after_messages > 0) {
    MakeExtras().passivation.SetLimits(std::max(options.passivate_after, Duration::zero()),
                                       options.passivate_after_messages);
    after_message_ = true;
  }
}

void ActorNode::KeepOwner() {
  ActorOwner* owner = parent_->extras().owner;
  if (owner == nullptr && extras().dependencies != nullptr) {
    owner = extras().dependencies->Find<ActorOwner>();
  }
  if (owner == nullptr) return;
  MakeExtras().owner = owner;
  owned_ = true;
}

// A router and an owner know when their last message has arrived. So their actors need no guard
// until they wind down.
void ActorNode::AllowWindDown() {
  const bool evictable = services().options().eviction.limit != 0 && !HasMark<HelperActor>(*this);
  if (evictable || extras().passivation.limited() || parent_->extras().wind_down.possible()) {
    Guard();
  } else if (!owned_ && !HasMark<EvictionExemption>(*parent_)) {
    return;
  }
  MakeExtras().wind_down.Allow();
}

void ActorNode::Guard() {
  after_message_ = true;
  gate_.Set(CellGate::kGuarded);
}

TellResult ActorNode::PostGuarded(Envelope* envelope) {
  if (closed()) return PostPastGuard(envelope);
  if (!WindDown::Enter(*this, *envelope)) {
    const std::string path = Path();
    Refuse(*this, envelope, DeadLetterReason::kStopped, StopError(path + " is stopping", path));
    return TellResult::kStopped;
  }
  // The message may end the actor, and with it the Ref through which it came.
  const auto self = CellPtr<ActorNode>::Share(this);
  const TellResult result = PostPastGuard(envelope);
  WindDown::Leave(*this);
  return result;
}

bool ActorNode::NoteStop(ActorOwner::StopCause cause) const {
  using enum ActorOwner::StopCause;
  ActorOwner* const owner = extras().owner;
  if (owner == nullptr || parent_->parent_ != nullptr) return false;
  return owner->NoteStop(parent_->stopping() ? kDismissed : cause) == kDismissed &&
         !services().stopping();
}

void ActorNode::RequestStop() {
  NoteStop();
  Signal(kStopSignal);
}

bool ActorNode::RefusedByOwner(Envelope* envelope) {
  Status may_run = extras().owner->CheckMayRun();
  if (may_run.ok()) return false;
  Refuse(*this, envelope, DeadLetterReason::kUnreachable, std::move(may_run));
  return true;
}

bool ActorNode::KeepsForOwner(Turn& turn, Envelope* envelope) {
  if (extras().wind_down.cause() != WindDown::Cause::kDismissed) return false;
  const EnvelopeExtra* const extra = FindExtra(*envelope);
  if (extra == nullptr || !extra->through_owner) return false;
  WindDown& wind_down = MakeExtras().wind_down;
  wind_down.SetAside(Detach(turn, envelope));
  if (wind_down.NoteMessage(*this)) Signal(kWindDownSignal);
  return true;
}

// The program has chosen each other stop, itself or through a supervisor.
bool ActorNode::LosesWork() const {
  using enum ActorOwner::StopCause;
  for (const ActorNode* node = this; node != nullptr; node = node->parent_) {
    if (HasMark<HelperActor>(*node)) return false;
  }
  return owned_ ? extras().owner->NoteStop(kNone) == kDismissed : services().stopping();
}

void ActorNode::CloseAndReport(Turn& turn, std::vector<Envelope*>* unhandled) {
  size_t stashed = ReturnStash(SIZE_MAX);
  if (extras().wind_down.possible()) {
    const std::vector<Envelope*> aside = MakeExtras().wind_down.End();
    for (size_t i = aside.size(); i > 0; --i) PushFront(aside[i - 1]);
    stashed += aside.size();
  }
  if (!owned_ && stashed == 0) return Close(turn);
  const bool moves = owned_ && NoteStop();
  const bool loses = LosesWork();
  // After a complete wind-down, the mailbox has only what the ending tree has sent to itself.
  const ActorNode* top = this;
  while (owned_ && top->parent_->parent_ != nullptr) top = top->parent_;
  const bool is_cut_off = owned_ && !top->extras().wind_down.complete();
  Close(turn, [&](Envelope* envelope) {
    const bool counts = stashed != 0 || is_cut_off;
    if (stashed != 0) --stashed;
    const EnvelopeExtra* const extra = FindExtra(*envelope);
    if (moves && extra != nullptr && extra->through_owner) return unhandled->push_back(envelope);
    if (loses && counts && !envelope->is_ask() && !IsOwnMessage(*this, *envelope) &&
        !IsHousekeeping(envelope->signature->message_name)) {
      services().events().Publish(AbandonedTell{});
    }
    RefuseStopped(*this, envelope);
  });
}

void ActorNode::FillSender(SenderStamp* stamp) const {
  stamp->actor_id = id();
  if (const ActorOwner* owner = extras().owner) owner->FillSender(stamp);
}

Failures& ActorNode::failures() {
  std::unique_ptr<Failures>& mine = MakeExtras().failures;
  if (mine == nullptr) mine = std::make_unique<Failures>();
  return *mine;
}

Family* ActorNode::family_if_any() const {
  Family* have = extras().family.GetIfCreated();
  return have == &NoFamily() ? nullptr : have;
}

std::vector<CellPtr<ActorNode>> ActorNode::LivingChildren() const {
  Family* have = family_if_any();
  return have == nullptr ? std::vector<CellPtr<ActorNode>>() : have->children.All();
}

bool ActorNode::StopChildren() {
  // Without extras the actor has no children, and from this turn on it cannot get any.
  ActorExtras* have = extras_.GetIfCreated();
  if (have == nullptr) return true;
  Family& family = have->family.GetOr(&NoFamily());
  return &family == &NoFamily() || StopChildren(Children::Stopping::kAll);
}

bool ActorNode::StopChildren(Children::Stopping which) {
  // This comes before a child can learn of its stop, so that no ask of its OnStop is missed.
  SetScreened(true);
  if (family().children.Stop(which)) return true;
  FailUnanswerableAsks(*this);
  return false;
}

Status ActorNode::Hopeless(const CallChain& askers) const {
  Family* const have = family_if_any();
  for (const CallChain* link = &askers; have != nullptr && link != nullptr; link = link->outer()) {
    const auto* const asker = dynamic_cast<const ActorNode*>(link->asker());
    // In other states the asker runs a handler, whose wait its stop cancels.
    if (asker == nullptr || (!asker->stopping() && asker->state() != ActorState::kRestarting)) {
      continue;
    }
    const ActorNode* child = asker;
    while (child != nullptr && child->parent_ != this) child = child->parent_;
    if (child == nullptr || !have->children.IsAwaited(*child)) continue;
    if (askers.FindWaiting(asker->id(), /*open_too=*/true) == nullptr) continue;
    return HookCycle(*asker, *this);
  }
  return MailboxCell::Hopeless(askers);
}

void ActorNode::EndWork() {
  ActorExtras* const have = extras_.GetIfCreated();
  if (have == nullptr) return;
  if (have->timers != nullptr) have->timers->CancelAll();
  if (have->pipes != nullptr) have->pipes->CancelAll();
  if (have->failures != nullptr) (void)have->failures->EndPause();
  if (have->root != nullptr) have->root->eviction.StopTimer();
  have->passivation.StopTimer();
  have->watches.EndAll(*this);
}

RestartLimits ActorNode::restart_limits() const {
  const ActorExtras& own = extras();
  const SystemOptions& general = services().options();
  const Supervisor& chosen = own.supervisor.is_default() ? general.supervisor : own.supervisor;
  return {.supervisor = own.keeps_running && chosen.is_default() ? WorkerSupervisor() : chosen,
          .start_tries = own.start_tries > 0 ? own.start_tries : general.start_tries,
          .start_timeout =
              own.start_timeout > Duration::zero() ? own.start_timeout : general.start_timeout,
          .repeatable = factory_->repeatable};
}

std::string ActorNode::EndCause() const {
  const Failures* failures = extras().failures.get();
  return failures == nullptr ? "" : failures->end_cause();
}

bool ActorNode::ReadsCauses() const {
  return MailboxCell::ReadsCauses() || HasMark<CauseReader>(*this);
}

bool ActorNode::StopAwaitedBy(const Cell& waiter) const {
  for (const ActorNode* node = this; node != nullptr; node = node->parent_) {
    const Watchers* watchers = node->extras().watchers.GetIfCreated();
    if (watchers != nullptr && watchers->AwaitedBy(waiter)) return true;
  }
  return false;
}

MailboxExtras* ActorNode::mailbox_extras(bool make) {
  if (make && extras().mailbox_extras == nullptr) {
    MakeExtras().mailbox_extras = std::make_unique<MailboxExtras>();
  }
  return extras().mailbox_extras.get();
}

ActorTimers* ActorNode::Timers(bool make) {
  if (make && stopping()) return nullptr;
  if (make && extras().timers == nullptr) MakeExtras().timers = std::make_unique<ActorTimers>();
  return extras().timers.get();
}

OpenWork* ActorNode::open_work() {
  return extras().wind_down.possible() ? &MakeExtras().passivation.open_work() : nullptr;
}

std::string_view HintAbout(const ActorNode& actor, const Signature& unknown) {
  const HandlerTable& known = *actor.actor_class().handlers;
  const bool twin =
      std::any_of(known.signatures, known.signatures + known.count, [&](const Signature* one) {
        return one->message_name == unknown.message_name &&
               one->message_type != unknown.message_type;
      });
  return twin ? "; it handles a type of that name from another library: give the message default "
                "visibility"
              : "";
}

}  // namespace quern::internal
