#include "outbox/outbox_part.h"

#include <string>
#include <utility>

#include "delivery/retry.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/internal/handler_end.h"
#include "quern/runtime/internal/record_format.h"
#include "schedule/wake_up.h"

namespace quern::outbox {
namespace {

Status FailedBeforeItsSave(const GrainId& id) {
  return absl::UnavailableError(
      "a handler of " + id.ToString() +
      " has failed between Send() and its save, so the grain continues from its stored state");
}

}  // namespace

OutboxPart::OutboxPart(GrainBase* grain, internal::OwnActivation own,
                       std::vector<MessageType> types)
    : RecordPart(grain, internal::kOutboxPart),
      grain_(own),
      relay_(own.system(), own.id(), own.epoch(), std::move(types)) {}

// The wake-up would come only after seconds. An activation that adds no message does not call its successor, so a
// grain that keeps ending causes no loop.
OutboxPart::~OutboxPart() {
  if (!has_added_ || !grain_.state_lost().ok() || internal::IsStopping(grain_.system())) return;
  if (relay_.WithLanes([](const Lanes& lanes) { return lanes.stats().unconfirmed; }) == 0) return;
  const HeaderScope no_headers{Headers()};
  const GrainId& id = grain_.id();
  grain_.system().Grain<internal::WakeStateApi>(id.key, id.kind).Tell(internal::WakeState{});
}

void OutboxPart::Stage(StatusOr<Outgoing> message) {
  NoteUnsaved();
  mistake_.Update(message.status());
  if (message.ok()) staged_.push_back(*std::move(message));
  if (!before_.empty()) return;  // an update or a transaction saves it or takes it back
  const auto take_back = [this](const internal::HandlerEnd& end) {
    if (end.failed && end.is_last) TakeBack();
    return absl::OkStatus();
  };
  if (!internal::AtHandlerEnd(this, take_back)) return;
  if (fate_ == nullptr) fate_ = std::make_shared<std::atomic<Fate>>(Fate::kUnsaved);
  internal::AtLateFailure([fate = fate_, id = grain_.id()] {
    Fate unsaved = Fate::kUnsaved;
    const bool takes_back = fate->compare_exchange_strong(unsaved, Fate::kTakenBack);
    return takes_back ? FailedBeforeItsSave(id) : Status();
  });
}

bool OutboxPart::ClaimStaged() {
  const auto fate = std::exchange(fate_, nullptr);
  return fate == nullptr || fate->exchange(Fate::kSaved) != Fate::kTakenBack;
}

// The handler may have changed the value, too, which must not be saved without its messages.
void OutboxPart::TakeBack() const {
  if (!grain_.state_lost().ok() || (staged_.empty() && mistake_.ok())) return;
  grain_.LoseState(FailedBeforeItsSave(grain_.id()));
}

size_t OutboxPart::Discard(const GrainId& receiver) {
  const Time now = grain_.system().clock().Now();
  const size_t count = relay_.WithLanes([&](Lanes& lanes) { return lanes.Discard(receiver, now); });
  if (count != 0) relay_.Notify();
  return count;
}

std::function<void()> OutboxPart::Erase() {
  staged_.clear();
  ClaimStaged();
  mistake_ = absl::OkStatus();
  return [this] { relay_.WithLanes([](Lanes& lanes) { lanes.DiscardAll(); }); };
}

void OutboxPart::BeginUpdate() { before_.emplace_back(staged_.size(), mistake_); }

void OutboxPart::EndUpdate(bool undo) {
  if (undo) {
    staged_.resize(before_.back().first);
    mistake_ = before_.back().second;
  }
  before_.pop_back();
}

Status OutboxPart::Load() {
  is_in_record_ = content().outbox.has_value();
  if (!is_in_record_) return absl::OkStatus();
  StatusOr<std::vector<internal::StoredRow>> rows = ReadAllRows();
  if (!rows.ok()) return rows.status();
  LanesRecord stored;
  Status read = DerivedCodec<LanesRecord>::Decode(*content().outbox, &stored);
  if (read.ok()) read = rows_.Load(*std::move(rows), stored);
  if (!read.ok()) return delivery::Prefixed("its outbox does not parse", read);
  for (const LaneRecord& lane : stored.lanes) {
    if (relay_.Sends(lane.to.type)) continue;
    return absl::FailedPreconditionError("its outbox has messages of the type " + lane.to.type +
                                         ": list that type in its StateWithOutbox or Outbox");
  }
  std::erase_if(stored.closings,
                [&](const ClosingRecord& closing) { return !relay_.Sends(closing.to.type); });
  NoteWork(stored.has_work());
  read = relay_.WithLanes([&](Lanes& lanes) { return lanes.Load(std::move(stored)); });
  if (!read.ok()) return delivery::Prefixed("its outbox does not parse", read);
  if (active_ != nullptr) relay_.Notify();
  return read;
}

Status OutboxPart::SaveError(const Status& why) const {
  if (why.ok() || !grain_.state_lost().ok()) return why;
  return delivery::Prefixed("save " + grain_.id().ToString(), why);
}

StatusOr<internal::PartChange> OutboxPart::Collect(bool /*clears*/) {
  if (!ClaimStaged()) return FailedBeforeItsSave(grain_.id());
  if (!mistake_.ok()) return SaveError(mistake_);
  is_in_record_ = true;
  if (staged_.empty()) return internal::PartChange();
  has_added_ = true;
  // Shared by the two steps.
  const auto messages = std::make_shared<std::vector<Outgoing>>(std::exchange(staged_, {}));
  const auto push = [this, messages] {
    const WallTime now = grain_.system().clock().WallNow();
    relay_.WithLanes([&](Lanes& lanes) {
      lanes.Push(std::move(*messages), now);
      if (keeps_rows()) lanes.DelayTrims();
    });
  };
  const auto await_room = [this, messages] {
    return SaveError(relay_.AwaitRoom(*messages, [this] { return CommitWhileAdmitting(); }));
  };
  return internal::PartChange{.apply = push, .admit = await_room, .adds_work = true};
}

StatusOr<bool> OutboxPart::ArrangeWakeUp(bool in_commit) {
  StatusOr<bool> arranged = schedule::ArrangeWakeUp(grain_.system(), grain_.id(), in_commit);
  if (arranged.ok()) return arranged;
  const Status& why = arranged.status();
  if (absl::IsFailedPrecondition(why) || absl::IsResourceExhausted(why)) return SaveError(why);
  return SaveError(absl::UnavailableError("no wake-up entry was stored: " + why.ToString()));
}

void OutboxPart::NoteWork(bool has_work) {
  if (has_work != (active_ != nullptr)) active_ = has_work ? grain_.KeepActive() : nullptr;
}

// Messages are due at once. A time of this node's clock would delay them after that clock was set back.
std::optional<WallTime> OutboxPart::HasWork() const {
  return active_ == nullptr ? std::nullopt : std::optional(WallTime());
}

internal::RecordPart::OnStored OutboxPart::BeforeWrite() {
  if (!is_in_record_) return nullptr;
  LanesRecord written;
  const uint64_t write = relay_.WithLanes([&](Lanes& lanes) {
    written = lanes.BeginWrite();
    return lanes.last_write();
  });
  NoteWork(written.has_work());
  std::vector<LaneRows::Change> changes = rows_.Take(written, keeps_rows());
  for (LaneRows::Change& change : changes) {
    if (change.data.has_value()) {
      PutRow(std::move(change.key), *std::move(change.data), change.is_new);
    } else {
      EraseRow(std::move(change.key));
    }
  }
  if (!changes.empty()) set_head(row_count() == 0 ? "" : std::to_string(rows_.messages()));
  DerivedCodec<LanesRecord>::Encode(written, &content().outbox.emplace());
  return active_ != nullptr ? relay_.ReleaseOf(write) : nullptr;
}

Status OutboxPart::OnWake(bool is_busy) {
  if (active_ != nullptr && !relay_.Notify() && !internal::IsStopping(grain_.system())) {
    // A new activation gets a new relay.
    grain_.LoseState(absl::UnavailableError("the actor of its outbox has been stopped"));
    return grain_.state_lost();
  }
  const bool is_outdated = relay_.WithLanes([](const Lanes& lanes) { return lanes.outdated(); });
  return is_outdated && !is_busy ? Commit() : absl::OkStatus();
}

}  // namespace quern::outbox
