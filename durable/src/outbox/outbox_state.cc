#include "quern/channel/outbox/outbox_state.h"

#include <functional>
#include <optional>

#include "delivery/retry.h"
#include "outbox/relay.h"
#include "quern/channel/delivery/internal/producer_core.h"
#include "quern/runtime/internal/state_versions.h"
#include "schedule/wake_up.h"

namespace quern::outbox {

static_assert(kRecordVersion == internal::kOutboxRecordVersion);

struct OutboxState::Parts {
  // Puts the messages of a write into their lanes. Call it under `writing`. `rewrite` is for
  // Relay::AwaitRoom(). Suspends.
  Status Admit(std::vector<Outgoing> messages, const std::function<Status()>& rewrite);

  // Both are empty outside a System.
  const std::optional<internal::OwnActivation> grain = internal::OwnActivation::Get();
  std::optional<Relay> relay;

  // The messages for the next write, and the first mistake in them.
  std::vector<Outgoing> staged;
  Status mistake;
  // Both as they were when the running Update() began.
  size_t staged_before = 0;
  Status mistake_before;

  // Is held from the check of the wake-up entry until the write has ended, and by OnWake(). So the
  // entry cannot end between the two.
  FiberMutex writing;
  // The stored record, or the one under way. A write that only removes confirmed messages repeats this
  // value, because the grain may have changes that it has not saved.
  Record record;

  bool has_wake_up = false;  // this activation has stored the entry, and has not let it end
  bool sent_since_wake_up = false;
  std::shared_ptr<void> active;  // while the record has messages or closings
};

OutboxState::OutboxState(GrainBase* grain, uint32_t value_version, std::vector<MessageType> types)
    : WakeableState(grain, kRecordVersion),
      value_version_(value_version),
      parts_(std::make_unique<Parts>()) {
  if (!parts_->grain.has_value()) return;
  parts_->relay.emplace(parts_->grain->system(), parts_->grain->id(), parts_->grain->epoch(),
                        std::move(types));
}

OutboxState::~OutboxState() = default;

bool OutboxState::has_stored_value() const { return parts_->record.value.exists; }

uint32_t OutboxState::stored_value_version() const {
  return has_stored_value() ? parts_->record.value.version : 0;
}

void OutboxState::Stage(const internal::Cell* receiver, std::string type, std::string bytes,
                        const Status& encoded) {
  if (!parts_->grain.has_value()) return;
  if (!encoded.ok()) parts_->mistake.Update(internal::CannotStore("send: the message", encoded));
  const std::optional<GrainId> to =
      receiver == nullptr ? std::nullopt : internal::GrainIdOf(*receiver);
  if (!to.has_value()) {
    return parts_->mistake.Update(absl::InvalidArgumentError(
        "the receiver of " + type + " is neither a grain nor a name from quern::Named()"));
  }
  parts_->mistake.Update(to->Validate());
  parts_->staged.push_back({{to->kind, to->key, std::move(type)}, std::move(bytes)});
}

void OutboxState::BeginUndo() {
  parts_->staged_before = parts_->staged.size();
  parts_->mistake_before = parts_->mistake;
}

void OutboxState::Undo() {
  parts_->staged.resize(parts_->staged_before);
  parts_->mistake = parts_->mistake_before;
}

StatusOr<bool> OutboxState::AddLayout() {
  const FiberMutexLock lock(parts_->writing);
  ValueRecord& value = parts_->record.value;
  if (!value.exists || !PrependLayout(value.version, &value.bytes)) return false;
  if (Status written = WriteRecord(); !written.ok()) return written;
  return true;
}

Status OutboxState::Write(bool has_value, bool waits) {
  if (Status idle = CheckNoUpdate(); !idle.ok()) {
    if (parts_->grain.has_value()) parts_->grain->LoseState(idle);
    return idle;
  }
  const bool has_bytes = has_value || ResetOwnValue();
  ValueRecord value{.exists = has_value, .version = has_bytes ? value_version_ : 0};
  StatusOr<StateSnapshot> changes = TakeChanges(has_value);
  if (!parts_->grain.has_value()) {
    parts_->record.value = std::move(value);
    return absl::OkStatus();
  }
  const internal::OwnActivation& grain = *parts_->grain;
  // The value and the staged messages are taken together, before any wait. While this write waits
  // for the lock, another handler of a reentrant grain may change both.
  const Status encoded = has_bytes ? EncodeOwnValue(&value.bytes) : absl::OkStatus();
  std::vector<Outgoing> messages = std::exchange(parts_->staged, {});
  const FiberMutexLock lock(parts_->writing);
  Status admitted = grain.state_lost();
  if (admitted.ok() && !encoded.ok()) admitted = internal::CannotStore("its state", encoded);
  admitted.Update(changes.status());
  if (admitted.ok()) {
    const internal::HarmlessCalls harmless;
    admitted = parts_->Admit(std::move(messages), [this] { return WriteRecord(); });
  }
  if (!admitted.ok()) {
    if (grain.state_lost().ok()) {
      admitted = delivery::Prefixed("save " + grain.id().ToString(), admitted);
    }
    grain.LoseState(admitted);
    return admitted;
  }
  std::swap(parts_->record.value, value);
  UseChanges(*std::move(changes));
  Status written = WriteRecord(waits && !HoldsSaves());
  if (!written.ok()) parts_->record.value = std::move(value);
  return written;
}

Status OutboxState::Parts::Admit(std::vector<Outgoing> messages,
                                 const std::function<Status()>& rewrite) {
  if (!mistake.ok() || messages.empty()) return mistake;
  if (Status room = relay->AwaitRoom(messages, rewrite); !room.ok()) return room;
  System& system = grain->system();
  if (!has_wake_up) {
    const Status set = schedule::SetWakeUp(system, grain->id());
    if (absl::IsFailedPrecondition(set) || absl::IsResourceExhausted(set)) return set;
    if (!set.ok()) return absl::UnavailableError("no wake-up entry was stored: " + set.ToString());
    has_wake_up = true;
  }
  sent_since_wake_up = true;
  relay->WithLanes(
      [&](Lanes& lanes) { lanes.Push(std::move(messages), system.clock().WallNow()); });
  return absl::OkStatus();
}

Status OutboxState::WriteRecord(bool waits) {
  Record& record = parts_->record;
  const uint64_t write = parts_->relay->WithLanes([&](Lanes& lanes) {
    record.outbox = lanes.BeginWrite();
    return lanes.last_write();
  });
  const bool has_messages = record.outbox.has_work();
  Status written = !record.value.has_bytes() && !has_messages ? StateBase::Clear()
                   : waits                                    ? StateBase::SaveNow()
                                                              : StateBase::SaveSoon();
  record.outbox = {};
  if (!written.ok()) return written;
  if (!has_messages) {
    parts_->active = nullptr;
    return written;
  }
  if (parts_->active == nullptr) parts_->active = parts_->grain->KeepActive();
  if (waits) parts_->relay->WithLanes([write](Lanes& lanes) { lanes.OnWritten(write); });
  parts_->relay->Notify(write);  // like every tell, it waits for the write
  return written;
}

Status OutboxState::EncodeValue(std::string* out) const {
  DerivedCodec<Record>::Encode(parts_->record, out);
  return absl::OkStatus();
}

Status OutboxState::DecodeValue(uint32_t from, std::string_view bytes) {
  Record record;
  if (from < kRecordVersion) {
    record.value = {.exists = exists(), .version = from, .bytes = std::string(bytes)};
  } else if (Status read = DerivedCodec<Record>::Decode(bytes, &record); !read.ok()) {
    return delivery::Prefixed("the record of its StateWithOutbox does not parse", read);
  }
  const internal::StateVersions versions{.stored = record.value.version, .program = value_version_};
  if (versions.stored > versions.program) return internal::StateIsTooNew(versions);
  for (const LaneRecord& lane : record.outbox.lanes) {
    if (parts_->relay->Sends(lane.to.type)) continue;
    return absl::FailedPreconditionError("its outbox has messages of the type " + lane.to.type +
                                         ": list that type in its StateWithOutbox");
  }
  std::erase_if(record.outbox.closings, [&](const ClosingRecord& closing) {
    return !parts_->relay->Sends(closing.to.type);
  });
  parts_->record.value = std::move(record.value);
  if (const ValueRecord& value = parts_->record.value; value.has_bytes()) {
    const Status read = DecodeOwnValue(value.version, value.bytes);
    if (!read.ok()) return internal::StateDoesNotParse(versions, read);
    if (!value.exists) ResetOwnValue();  // the other fields may have new defaults
  }
  StatusOr<StateSnapshot> json = TakeChanges(has_stored_value());  // for writes without a new value
  if (!json.ok()) return json.status();
  UseChanges(*std::move(json));
  if (from < kRecordVersion) return absl::OkStatus();
  const bool has_messages = record.outbox.has_work();
  Status loaded =
      parts_->relay->WithLanes([&](Lanes& lanes) { return lanes.Load(std::move(record.outbox)); });
  if (!loaded.ok()) return delivery::Prefixed("its outbox does not parse", loaded);
  if (!has_messages) return loaded;
  parts_->active = parts_->grain->KeepActive();
  parts_->relay->Notify();
  return loaded;
}

StatusOr<bool> OutboxState::OnWake(const internal::WakeState& wake) {
  const FiberMutexLock lock(parts_->writing);
  if (parts_->active != nullptr && !parts_->relay->Notify() &&
      !internal::IsStopping(parts_->grain->system())) {
    // A new activation gets a new relay.
    parts_->grain->LoseState(absl::UnavailableError("the actor of its outbox has been stopped"));
    return parts_->grain->state_lost();
  }
  // The entry of a grain that keeps sending stays, so that its saves need no further write.
  if (wake.may_end && std::exchange(parts_->sent_since_wake_up, false)) return false;
  if (parts_->relay->WithLanes([](const Lanes& lanes) { return lanes.outdated(); })) {
    if (Status written = WriteRecord(); !written.ok()) return written;
  }
  if (!wake.may_end || parts_->active != nullptr) return false;
  parts_->has_wake_up = false;
  return true;
}

size_t OutboxState::DiscardFor(const GrainId& receiver) {
  if (!parts_->grain.has_value()) return 0;
  const Time now = parts_->grain->system().clock().Now();
  const size_t count =
      parts_->relay->WithLanes([&](Lanes& lanes) { return lanes.Discard(receiver, now); });
  if (count != 0) parts_->relay->Notify();
  return count;
}

void OutboxState::SetParkAfter(Duration time) {
  if (parts_->grain.has_value()) parts_->relay->ParkAfter(time);
}

OutboxStats OutboxState::Stats() const {
  if (!parts_->grain.has_value()) return {};
  return parts_->relay->WithLanes([](const Lanes& lanes) { return lanes.stats(); });
}

}  // namespace quern::outbox
