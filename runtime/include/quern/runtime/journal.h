// A Journal is the state of a grain that changes only by events: event sourcing (docs/use/history.md). It
// takes the place of State<T>. An activation reads the last snapshot, and applies the events after it.
//
//   struct Balance {
//     int64_t cents = 0;
//     void Apply(const Deposited& event) { cents += event.cents; }
//   };
//   struct Wallet : quern::Grain<WalletApi> {
//     quern::StatusOr<int64_t> On(const Deposit& m) {
//       balance.Record(Deposited{m.cents});
//       return balance.SaveThen(balance->cents);
//     }
//     quern::Journal<Balance, Deposited> balance{this};
//   };
//
// Host its kind with {.keep_events = true}. Apply() must depend only on the value and the event, because it runs again at each replay. If a replay
// fails, so does the activation, and nothing is changed. Saves and marks have the contract of State<T>,
// whose records a Journal reads as its snapshot. Events have that of History. Owner only.

#ifndef QUERN_RUNTIME_JOURNAL_H_
#define QUERN_RUNTIME_JOURNAL_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/history.h"
#include "quern/runtime/state.h"

namespace quern {

struct JournalOptions {
  // A save also encodes the value once so many events have followed the last snapshot. With keep_json
  // every save does, because queries read it.
  uint64_t snapshot_every = 100;
  // Raise it when T or Apply() changes its meaning, and call Rebuild() in OnActivate while
  // stored_schema_version() is lower. An older snapshot that T cannot read is replaced by all events.
  uint32_t schema_version = 1;
};

struct RebuildOptions {
  // The result replaces the value even if a State has saved more than the events hold.
  bool discards_former_state = false;
};

template <typename T, typename... Events>
class Journal final : private internal::StateBase {
 public:
  using Event = EventOf<Events...>;

  explicit Journal(GrainBase* grain, JournalOptions options = {})
      : StateBase(grain, options.schema_version),
        snapshot_every_(options.snapshot_every),
        history_(grain),
        log_(grain) {
    internal::CheckStateType<T>();
  }

  const T& operator*() const { return value_; }
  const T* operator->() const { return &value_; }

  // Applies the event to the value, and adds it to the next save. If it cannot be encoded, or Apply()
  // throws, that save fails and stores nothing. Never suspends.
  template <typename E>
  void Record(const E& event) {
    const auto fail = [](internal::EventLog* log) {
      log->Fail(absl::FailedPreconditionError("Apply() has thrown for one of its events"));
    };
    std::unique_ptr<internal::EventLog, decltype(fail)> unless_applied(&log_, fail);
    value_.Apply(event);
    (void)unless_applied.release();
    history_.Record(event);
  }

  // As for a State<T>.
  using StateBase::AwaitSaved;
  using StateBase::exists;
  using StateBase::mark;
  using StateBase::Save;
  using StateBase::SaveSoon;
  using StateBase::set_mark;
  using StateBase::stored_schema_version;
  template <typename R>
  StatusOr<R> SaveThen(R reply) {
    if (Status saved = Save(); !saved.ok()) return saved;
    return reply;
  }
  template <typename R>
  StatusOr<R> ReplyWhenSaved(R reply) {
    if (Status begun = SaveSoon(); !begun.ok()) return begun;
    return reply;
  }

  // Like those of a State<T>, but `change` gets a const T&, and calls Record(). If it fails, its events and
  // their effects on the value are dropped.
  template <typename F>
  auto Update(F&& change) {
    const auto read_only = [&change](const T& value) { return change(value); };
    return RunUpdate(value_, read_only, [this] { return Save(); });
  }
  template <typename F>
  auto UpdateSoon(F&& change) {
    const auto read_only = [&change](const T& value) { return change(value); };
    return RunUpdate(value_, read_only, [this] { return SaveSoon(); });
  }

  // As for a History. The save that deletes events has a snapshot.
  uint64_t last() const { return history_.last(); }
  StatusOr<std::vector<Recorded<Event>>> Read(EventRange range = {}) const {
    return history_.Read(range);
  }
  void DeleteUpTo(uint64_t number) {
    history_.DeleteUpTo(number);
    snapshot_.reset();
  }

  // Replaces the value by the result of all events, for the next save. If it fails, the value is
  // unchanged. Suspends. Besides the codes of Read():
  //   FAILED_PRECONDITION  Events have been deleted, or some are not saved yet. Or the grain had a State before it
  //                        had this Journal, and the events give another value.
  Status Rebuild() { return Rebuild(RebuildOptions()); }
  Status Rebuild(const RebuildOptions& options) {
    const uint64_t count = last();
    const auto rebuilt = std::make_unique<T>();
    if (Status applied = ApplyStored(1, *rebuilt); !applied.ok()) return applied;
    const StatusOr<bool> has_more =
        options.discards_former_state ? false : log_.MayHaveFormerState();
    if (!has_more.ok()) return has_more.status();
    if (log_.deleted() != 0 || log_.has_unsaved() || count != last()) {
      return absl::FailedPreconditionError("rebuild: some events are deleted or not saved yet");
    }
    if (*has_more && BytesOf(*rebuilt) != BytesOf(value_)) {
      return absl::FailedPreconditionError(
          "rebuild: the grain had a State before its Journal, and its events give another value. "
          "Record an "
          "event with what they lack, and pass discards_former_state");
    }
    value_ = std::move(*rebuilt);
    unknown_.Forget();
    snapshot_.reset();
    log_.ForgetFormerState();
    return Status();
  }

 private:
  struct Snapshot {
    uint64_t last_event = 0;
    std::string bytes;
  };

  static std::string BytesOf(const T& value) {
    std::string bytes;
    Codec<T>::Encode(value, &bytes);
    return bytes;
  }

  Status ApplyStored(uint64_t from, T& value) const {
    return log_.Read({.from = from, .count_max = SIZE_MAX}, [&](const StoredEvent& stored) {
      return internal::VisitEvent<Events...>(stored,
                                             [&](const auto& event) { value.Apply(event); });
    });
  }

  Status EncodeValue(std::string* out) const override {
    if (snapshot_ == nullptr || last() - snapshot_->last_event >= snapshot_every_ ||
        log_.keeps_json()) {
      snapshot_ = std::make_unique<Snapshot>(Snapshot{last(), {}});
      if (Status encoded = unknown_.Encode(value_, &snapshot_->bytes); !encoded.ok())
        return encoded;
    }
    log_.SetAfterSnapshot(last() - snapshot_->last_event);
    *out = snapshot_->bytes;
    return Status();
  }
  Status DecodeValue(uint32_t from, std::string_view bytes) override {
    if (from < schema_version()) return Codec<T>::Decode(bytes, &value_);
    if (exists()) snapshot_ = std::make_unique<Snapshot>(Snapshot{last(), std::string(bytes)});
    return unknown_.Decode(bytes, &value_);
  }
  Status Replay(uint64_t count) override {
    if (snapshot_ != nullptr) snapshot_->last_event -= count;
    return ApplyStored(last() - count + 1, value_);
  }
  Status Remember(std::string* out) const override { return unknown_.Encode(value_, out); }
  Status Restore(std::string_view remembered) override {
    ResetValue();
    return unknown_.Decode(remembered, &value_);
  }
  bool ResetValue() override {
    value_ = std::move(*std::make_unique<T>());  // it may be too large for the stack of a fiber
    unknown_.Forget();
    snapshot_.reset();
    return false;
  }
  internal::ValueType Type() const override {
    internal::ValueType type = internal::ValueTypeOf<T>();
    type.is_journal = true;
    return type;
  }
  size_t MemberBytes() const override { return sizeof(*this); }
  ValueView View() override { return {internal::LayoutSchema<T>(), &value_}; }

  const uint64_t snapshot_every_;
  History<Events...> history_;
  internal::EventLog log_;
  mutable internal::UnknownFields unknown_;
  mutable std::unique_ptr<Snapshot> snapshot_;  // null: the next save makes one
  T value_ = internal::EmptyState<T>();
};

}  // namespace quern

#endif  // QUERN_RUNTIME_JOURNAL_H_
