// The value of a record between its typed and its stored form, with its JSON. Owner only.

#ifndef QUERN_RUNTIME_SRC_RECORD_RECORD_VALUE_H_
#define QUERN_RUNTIME_SRC_RECORD_RECORD_VALUE_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/grain.h"
#include "quern/runtime/internal/json_query.h"
#include "quern/runtime/internal/kind_description.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/state.h"

namespace quern::internal {

class RecordValue {
 public:
  struct Encoded {
    StoredValue stored;
    std::string json;
    bool changes_unique = false;  // a field of GrainOptions::unique
    bool is_owed = false;         // it has changes that earlier handlers have acknowledged
  };

  RecordValue(Record& record, TypedValue& typed, uint32_t version)
      : record_(record), typed_(typed), version_(version) {}

  // As those of StateBase.
  uint32_t version() const { return version_; }
  bool exists() const { return exists_; }
  uint32_t stored_version() const { return stored_version_; }

  const TypedValue& typed() const { return typed_; }
  ValueType type() const { return typed_.Type(); }
  // Returns this program's version of the kind.
  KindRelease Describe(const GrainOptions& options) const;

  // Returns FAILED_PRECONDITION if this program cannot use the image of the record.
  Status Check() const;
  // Decodes the value of that image, after the parts have loaded. Suspends.
  Status Load();

  // Decodes stored bytes into a grain outside a System, as Load() would.
  Status TryDecode(uint32_t version, std::string_view bytes) {
    return typed_.DecodeValue(version, bytes);
  }

  // Encodes the value for a Save(), or resets it for a Clear(). Call it before the parts collect.
  Status Collect(bool clears, Encoded& encoded);
  void OnSaved(bool clears);

  // Returns true if the program has got the value for writing since the last Collect() or Watch().
  bool is_used() const { return was_used_ || typed_.is_used(); }
  // Likewise before the end of the last handler, and after it. An update counts only for the latter.
  bool was_used() const { return was_used_; }
  bool is_in_use() const { return is_updated_ || typed_.is_used(); }
  bool is_updated() const { return is_updated_; }
  void NoteUpdate() { is_updated_ = true; }
  void NoteHandlerEnd() {
    was_used_ = is_used();
    is_updated_ = false;
    typed_.set_used(false);
  }
  // From now on, Differs() compares the value with the present one, or with that of a later Collect().
  void Watch();
  uint64_t digest() const { return digest_; }
  bool Differs() const { return DiffersFrom(digest_); }
  // Likewise for one moment. Present() encodes the value only if it is_used().
  uint64_t Present() const { return is_watched_ && is_used() ? Digest() : digest_; }
  bool DiffersFrom(uint64_t present) const { return is_watched_ && Digest() != present; }

  // The value in memory at one moment.
  struct Checkpoint {
    std::string bytes;
    bool exists = false;
    uint32_t stored_version = 0;
  };
  StatusOr<Checkpoint> Remember() const;
  Status Restore(const Checkpoint& checkpoint);

  // The stored value is also outdated if it lacks the names of enumerators, or if queries need a Journal's snapshot.
  bool LacksLayout(const StoredValue& stored) const;
  void AddLayout(StoredValue& stored);

  // As that of EventLog.
  StatusOr<bool> MayHaveFormerState() const;

  // Returns the JSON of a value or an event, or "" if the kind keeps none or `schema` is null.
  StatusOr<std::string> JsonOf(const Schema* schema, std::string_view bytes) const;

 private:
  // Returns the view with only those marks that are stored as rows.
  TypedValue::ValueView View() const;
  // Returns 0 if the value cannot be encoded.
  uint64_t Digest() const;
  Status WriteJson(const TypedValue::ValueView& view, std::string& json) const;
  Status Decode(const StoredValue& stored);
  // Decodes the value and applies the events after it. Returns true if there were any.
  StatusOr<bool> DecodeAndReplay();
  bool IsInitial() const;
  Status PrepareJson(bool has_replayed);
  // Remembers the unique values of the JSON. Returns true if one of them is new.
  bool NoteUniqueValues(std::string_view json);
  std::string MissingLayout(const StoredValue& stored) const;

  Record& record_;
  TypedValue& typed_;
  const uint32_t version_;
  uint32_t stored_version_ = 0;
  bool exists_ = false;
  bool keeps_json_ = false;
  bool is_watched_ = false;
  bool was_used_ = false;
  bool is_updated_ = false;
  bool lacks_snapshot_ = false;  // the image has one that the store has not got yet
  uint64_t digest_ = 0;
  std::vector<JsonValue> unique_values_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_RECORD_VALUE_H_
