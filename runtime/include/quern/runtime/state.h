// State<T> is the persistent state of a grain: one value, saved by compare-and-set under the epoch
// of the activation. Stale owners are fenced: a node that resumes after another one has taken over
// the grain cannot write (docs/internals/runtime.md).
//
//   struct Counter : quern::Grain<CounterApi> {
//     quern::State<Tally> tally{this};
//     quern::StatusOr<int64_t> On(const Add& m) {
//       if (m.sequence <= tally.mark(m.source)) return tally->total;  // a repeated message
//       return tally.Update([&](Tally& changed) {
//         tally.set_mark(m.source, m.sequence);  // saved with the value or not at all
//         return changed.total += m.amount;
//       });
//     }
//   };
//
// One mark per source is enough only if the messages of a source arrive in the order of their
// numbers: one sender that waits for each answer before it sends the next. If several workers
// finish the numbered jobs of one source, let each worker be a source with numbers of its own, or
// keep the applied ids in T.
//
// The record is claimed and read before OnActivate; if that fails, so does the activation. From
// then on the value in memory is the newest one, unless another owner takes over, which the next
// Save detects.
//
// A Save or Clear that fails ends the activation after the handler, whatever the code, because
// memory is then ahead of the store. Only a save that is known to have changes of earlier handlers is
// repeated first (docs/use/state-stores.md). No further handler runs in this activation, and the
// handler's reply becomes the failure:
//
//   ABORTED            Another owner has claimed the record (reason stale_epoch).
//   UNAVAILABLE        Guaranteed not to have been saved (reason storage_unavailable). If the handler
//                      has saved or sent something before, its caller gets DEADLINE_EXCEEDED.
//   DEADLINE_EXCEEDED  The outcome is unknown.
//   ALREADY_EXISTS     Another grain has this value in a field of GrainOptions::unique.
//   DATA_LOSS          The store has dropped the record, and did not accept it again.
//   INVALID_ARGUMENT   The state is larger than the store allows, or could not be read again: it is
//                      nested deeper than kCodecDepthMax, or a Codec refuses what it has written. Or
//                      the save might lose a field that T lacks (docs/use/codec.md).
//
// The maximum size depends on the store. Through a nats-server with default settings it is
// 1,047,040 bytes, encoded, with its layout and marks (the server's max_payload, less 1.5 KiB). Save()
// refuses a larger state at once, and the message names both sizes.
//
// A record that an older program wrote is decoded or, if State has a migration, migrated before
// OnActivate; the next Save writes it in the new form. Stored fields that T lacks are kept until the
// schema version rises. A record of a higher version fails the activation, and is never overwritten.
//
//   static quern::Status FromCents(uint32_t from, std::string_view bytes, Price* out);
//   quern::State<Price> price{this, 2, &FromCents};  // called for records of version 1
//
// In a reentrant kind, writes run one after another, each with the value at its call. No handler
// begins during a write. One that had waited for an answer may continue, and sees the value that is
// being written. If that write fails, the messages of all waiting handlers are answered with the
// failure, too.
//
// A busy grain, or one far from its store, calls SaveSoon(), ReplyWhenSaved() or UpdateSoon(). These do
// not wait: further handlers run, and their changes share the next write. Until the write that covers
// what a handler has seen is confirmed, the runtime holds its reply, tells, asks and events. Its
// spawns, Offload() and sends to channels, topics, producers and pools suspend until then. If a write
// fails, the callers of all these handlers get its error, and their tells are dead letters. Call
// AwaitSaved() before any other effect, such as on shared memory, a lock or a socket.
//
// While a handler runs for a call with an idempotency key (call_headers.h), each Save() and Clear() is a
// SaveSoon(), so that the reply is stored in the same write. That does not apply to the grains that it calls.
//
// An activation that ends for idleness, a move or a stop saves what its handlers have changed and not saved.
// It does not if a handler has thrown, or has failed after DeactivateSoon(), or if all handlers since the last
// save have failed. Changes of the constructor and OnActivate alone cause no such save.
//
// A grain has one State. Its saves and updates also cover the members beside it: a History, an Outbox
// and each StoredMap, which Clear() empties.
//
// Owner only: from the grain's own handlers. In a grain that was constructed
// outside a System, as in a unit test, Save and Clear succeed and store nothing.

#ifndef QUERN_RUNTIME_STATE_H_
#define QUERN_RUNTIME_STATE_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "quern/runtime/codec.h"
#include "quern/runtime/fiber_sync.h"
#include "quern/runtime/internal/cleared_value.h"
#include "quern/runtime/internal/codec_mistake.h"
#include "quern/runtime/internal/result_of.h"
#include "quern/runtime/internal/unknown_fields.h"
#include "quern/runtime/state_store.h"
#include "quern/runtime/status.h"

namespace quern {

class GrainBase;

namespace internal {

class Record;

// Describes the type of a program's state, without a value.
struct ValueType {
  using AnyMigration = void (*)();

  SchemaKind kind = SchemaKind::kCustom;  // kInt64, kDouble, kString, or kMessage with a schema
  const Schema* schema = nullptr;
  // With a schema: decodes or migrates stored bytes, and appends their value as this program encodes it.
  Status (*reread)(AnyMigration, uint32_t from, std::string_view bytes, std::string* out) = nullptr;
  AnyMigration migration = nullptr;
  bool is_journal = false;
};

template <typename T>
Status Reread(ValueType::AnyMigration migration, uint32_t from, std::string_view bytes,
              std::string* out) {
  const auto migrate = reinterpret_cast<Status (*)(uint32_t, std::string_view, T*)>(migration);
  const auto value = std::make_unique<T>();  // it may be too large for the stack of a fiber
  Status read = migrate != nullptr ? migrate(from, bytes, value.get())
                                   : ReadValue(MessageSchema<T>(), bytes, value.get());
  if (read.ok() && !WriteValue(MessageSchema<T>(), value.get(), out)) read = NestedTooDeeply();
  return read;
}

template <typename T>
ValueType ValueTypeOf() {
  if constexpr (IsReadBySchema<T> && std::is_default_constructible_v<T>) {
    return {SchemaKind::kMessage, &MessageSchema<T>(), &Reread<T>};
  } else if constexpr (std::is_arithmetic_v<T>) {
    return {std::is_floating_point_v<T> ? SchemaKind::kDouble : SchemaKind::kInt64};
  } else {
    return {std::is_same_v<T, std::string> ? SchemaKind::kString : SchemaKind::kCustom};
  }
}

// The typed value of a state, as its record uses it.
class TypedValue {
 public:
  // Fails as UnknownFields::Encode() does.
  virtual Status EncodeValue(std::string* out) const = 0;
  // `from` is the schema version of the bytes, at most the program's own.
  virtual Status DecodeValue(uint32_t from, std::string_view bytes) = 0;
  // Returns true if the value has kept marks (cleared_value.h).
  virtual bool ResetValue() = 0;
  // Returns the schema that reads a value of the version `from`; null if other code reads it.
  virtual const Schema* SchemaOfStored(uint32_t /*from*/) const { return nullptr; }

  // Returns the value in memory. The schema is null unless it is a struct or a container.
  struct ValueView {
    const Schema* schema = nullptr;
    const void* value = nullptr;
    std::vector<MarkField> marks = {};
  };
  virtual ValueView View() = 0;
  virtual ValueType Type() const { return {}; }
  // Returns the size of the member that begins with this object.
  virtual size_t MemberBytes() const { return 0; }
  // Applies the last `count` stored events to the value that DecodeValue() has read. Suspends.
  virtual Status Replay(uint64_t count);

  // Encode and restore the whole value in memory, for the rollback of a transaction.
  virtual Status Remember(std::string* out) const { return EncodeValue(out); }
  virtual Status Restore(std::string_view /*remembered*/) { return absl::UnimplementedError(""); }

  // Says whether the program has got the value for writing. Relaxed, because the flag orders nothing: it is
  // atomic only for offloaded functions that read the value at the same time.
  bool is_used() const { return is_used_.load(std::memory_order_relaxed); }
  void set_used(bool used) { is_used_.store(used, std::memory_order_relaxed); }

 protected:
  virtual ~TypedValue() = default;

 private:
  std::atomic<bool> is_used_ = false;
};

// The part of State<T> that does not depend on T.
class StateBase : protected TypedValue {
 public:
  StateBase(const StateBase&) = delete;
  StateBase& operator=(const StateBase&) = delete;

  // Returns true if the store holds a value of this grain: one was saved and has not been cleared
  // since.
  bool exists() const;

  // Returns the schema version of the stored value; 0 if nothing is stored. OnActivate may use it
  // to bring an older value up to date. A version above `schema_version` fails the activation with
  // FAILED_PRECONDITION; a migration that fails or throws fails it with that error.
  uint32_t stored_schema_version() const;

  // Return and set the last sequence number that was applied from this source; 0 for none. Marks
  // are saved together with the value. They do not remember numbers that were left out. A mark
  // counts towards the size of the state until set_mark(source, 0) or Clear() removes it. If the
  // source is one of the runtime's own, which begin with "quern.", the next save fails with INVALID_ARGUMENT.
  uint64_t mark(std::string_view source) const;
  void set_mark(std::string_view source, uint64_t sequence);
  // Returns all marks by their source. set_mark() and Clear() invalidate its iterators.
  const std::map<std::string, uint64_t, std::less<>>& marks() const;

  // Writes the value and the marks in one compare-and-set. FAILED_PRECONDITION in the grain's
  // constructor, where nothing is claimed yet; other codes as above. Suspends.
  // During a call with an idempotency key, it returns before the write, as SaveSoon() does.
  Status Save();

  // Like Save(), but returns before the write, which fails as described above. It encodes the value at
  // once, so later changes need a save of their own. In OnActivate and OnDeactivate it is Save().
  // Suspends while a Save() or Clear() of another fiber is under way.
  Status SaveSoon();

  // Waits until the earlier calls of SaveSoon() are stored; not at all if they are. Fails as Save()
  // does. Suspends.
  Status AwaitSaved();

  // Deletes the stored value and leaves a tombstone with the epoch, until the activation has ended. The
  // value becomes T{} and the marks of set_mark() are gone at once, even if the write fails. A field of
  // the type quern::Marks stays, with the record, if one of its senders may still repeat a message;
  // assign {} to it first to delete it, too. Fails as Save() does. Suspends.
  Status Clear();

  // For the runtime itself: adds the layout to the stored value if that has none, and returns whether
  // it has written. Unsaved changes stay unsaved. Fails as Save() does. Suspends.
  StatusOr<bool> AddLayout();

 protected:
  StateBase(GrainBase* grain, uint32_t schema_version);
  ~StateBase() override;

  uint32_t schema_version() const;

  // Implements Update() for `value`. `save` writes the state.
  template <typename T, typename F, typename Write>
  auto RunUpdate(T& value, F& change, const Write& save) {
    static_assert(std::is_copy_constructible_v<T>, "Update() needs a value that can be copied");
    const auto run = [&] { return change(value); };
    using Result = ResultOf<decltype(run)>;
    if (Status begun = BeginUpdate(); !begun.ok()) return Result(std::move(begun));
    Result result = [&]() -> Result {
      Rollback<T> rollback(*this);
      rollback.Keep(value);
      if constexpr (std::is_void_v<decltype(run())>) {
        run();
        rollback.Cancel();
        return Status();
      } else {
        Result returned = run();
        if (returned.ok()) rollback.Cancel();
        return returned;
      }
    }();
    if (!result.ok()) return result;
    if (Status saved = save(); !saved.ok()) return Result(std::move(saved));
    return result;
  }

 private:
  // Ends an update, and unless it is cancelled restores the state, even during an exception.
  template <typename T>
  class Rollback {
   public:
    explicit Rollback(StateBase& state) : state_(state) {}
    ~Rollback() {
      if (former_ != nullptr) *value_ = std::move(*former_);
      state_.EndUpdate(/*undo=*/former_ != nullptr);
    }
    Rollback(const Rollback&) = delete;
    Rollback& operator=(const Rollback&) = delete;

    void Keep(T& value) {
      former_ = std::make_unique<T>(value);  // it may be too large for the stack of a fiber
      value_ = &value;
    }
    void Cancel() { former_.reset(); }

   private:
    StateBase& state_;
    T* value_ = nullptr;
    std::unique_ptr<T> former_;
  };

  // Waits for an update of another fiber. Suspends.
  //   FAILED_PRECONDITION  The caller is within an update.
  Status BeginUpdate();
  void EndUpdate(bool undo);

  Record& record_;
};

}  // namespace internal

template <typename T>
class State : public internal::StateBase {
 public:
  // Makes a value from a record of the lower schema version `from`. Runs on the grain's turn,
  // before OnActivate; `*out` is T{}. An error fails the activation, and the record stays as it is.
  using Migration = Status (*)(uint32_t from, std::string_view bytes, T* out);

  // `grain` is the grain of which this is a member. `schema_version` increases when the encoding of
  // T changes its meaning. If `migrate` is null, older records are decoded like new ones.
  explicit State(GrainBase* grain, uint32_t schema_version = 1, Migration migrate = nullptr)
      : StateBase(grain, schema_version), migrate_(migrate) {
    internal::CheckStateType<T>();
  }

  T& operator*() {
    set_used(true);
    return value_;
  }
  const T& operator*() const { return value_; }
  T* operator->() {
    set_used(true);
    return &value_;
  }
  const T* operator->() const { return &value_; }

  // Calls `change(T&)` and saves the result. If `change` returns an error or throws, the value and the
  // marks are restored, and nothing is saved. It returns void, a Status, a reply or a StatusOr of one;
  // Update() returns that as a Status or StatusOr, or fails as Save() does. It copies the value once.
  //
  // `change` may wait, but what it has asked or told is not undone. Within it, Save(), Clear() and
  // Update() fail with FAILED_PRECONDITION. In a reentrant kind, no other handler begins or continues
  // while it runs, so an ask that comes back to the grain is a cycle. Suspends.
  template <typename F>
  auto Update(F&& change) {
    return RunUpdate(value_, change, [this] { return Save(); });
  }

  // Saves the value, then returns `reply`, or the reason why it was not saved. Suspends.
  template <typename R>
  StatusOr<R> SaveThen(R reply) {
    if (Status saved = Save(); !saved.ok()) return saved;
    return reply;
  }

  // Like Update() and SaveThen(), with SaveSoon() in place of Save().
  template <typename F>
  auto UpdateSoon(F&& change) {
    return RunUpdate(value_, change, [this] { return SaveSoon(); });
  }
  template <typename R>
  StatusOr<R> ReplyWhenSaved(R reply) {
    if (Status begun = SaveSoon(); !begun.ok()) return begun;
    return reply;
  }

 private:
  Status EncodeValue(std::string* out) const override {
    if constexpr (internal::HasBytes<T>) {
      return unknown_.Encode(value_, out);
    } else {
      return Status();  // the constructor does not compile
    }
  }
  Status DecodeValue(uint32_t from, std::string_view bytes) override {
    if (Migrates(from)) return migrate_(from, bytes, &value_);
    if constexpr (internal::HasBytes<T>) {
      if (from < schema_version()) return Codec<T>::Decode(bytes, &value_);
      return unknown_.Decode(bytes, &value_);
    } else {
      return Status();
    }
  }
  Status Restore(std::string_view remembered) override {
    unknown_.Forget();
    if constexpr (requires { T{}; }) value_ = std::move(*std::unique_ptr<T>(new T{}));
    return DecodeValue(schema_version(), remembered);
  }
  bool ResetValue() override {
    unknown_.Forget();
    return internal::ClearValue(value_);
  }
  const internal::Schema* SchemaOfStored(uint32_t from) const override {
    return Migrates(from) ? nullptr : internal::LayoutSchema<T>();
  }
  ValueView View() override {
    ValueView view{internal::LayoutSchema<T>(), &value_};
    if constexpr (internal::HasMarks<T>()) internal::FindMarks(value_, "", view.marks);
    return view;
  }
  internal::ValueType Type() const override {
    internal::ValueType type = internal::ValueTypeOf<T>();
    type.migration = reinterpret_cast<internal::ValueType::AnyMigration>(migrate_);
    return type;
  }
  size_t MemberBytes() const override { return sizeof(*this); }
  bool Migrates(uint32_t from) const { return migrate_ != nullptr && from < schema_version(); }

  mutable internal::UnknownFields unknown_;  // follows the bytes of each save
  const Migration migrate_;
  T value_ = internal::EmptyState<T>();
};

}  // namespace quern

#endif  // QUERN_RUNTIME_STATE_H_
