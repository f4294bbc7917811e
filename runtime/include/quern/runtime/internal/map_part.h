// The part of StoredMap that does not depend on its types. Users never include this header. Owner only.
//
// Edit() returns a plain reference, which the program may use after a save. So the entry is on
// loan, and each save compares its bytes. A loan lasts while a handler that got the entry runs,
// while the grain's object may point into it, and while it is among the latest ones.

#ifndef QUERN_RUNTIME_INTERNAL_MAP_PART_H_
#define QUERN_RUNTIME_INTERNAL_MAP_PART_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/internal/record_part.h"
#include "quern/runtime/internal/schema.h"

namespace quern::internal {

class MapPart : public RecordPart {
 public:
  // Notes that the handler of this message has returned.
  void OnHandlerEnd(const void* message);
  // Returns true if a lent entry has changed since the last save or call, and adds it to the next save.
  virtual bool FindChangedLoans() = 0;
  // Returns the size of the member that begins with this object.
  virtual size_t MemberBytes() const = 0;

  // Returns ValueType::kind of the values.
  virtual SchemaKind value_kind() const = 0;

 protected:
  struct ChangedEntry {
    std::string key;  // a number is in decimal
    bool was_stored = false;
    std::optional<std::string> value = {};  // none: it is erased
    Status encoded = {};
  };

  // An entry to which the program may have a reference, so that each save compares it.
  struct Loan {
    std::optional<std::string> saved = {};  // its bytes at the last save
    std::vector<const void*> handlers =
        {};               // the messages of the running handlers that have got it
    uint64_t number = 0;  // rises with each Lend()
  };
  using Loans = std::map<void*, Loan>;  // by the address of the entry

  MapPart(GrainBase* grain, std::string_view name, size_t entry_bytes);

  void Lend(void* entry);
  Loans& loans() { return loans_; }
  // Returns true if `encode` writes other bytes for the two values, or fails.
  static bool Differ(const void* one, const void* other,
                     Status (*encode)(const void*, std::string*));

  // Fails if the key or the value does not fit its type.
  virtual Status LoadEntry(const std::string& key, std::string_view value) = 0;
  // With `clears`, it empties the map and returns nothing.
  virtual std::vector<ChangedEntry> TakeChanges(bool clears) = 0;

 private:
  Status Load() final;
  StatusOr<PartChange> Collect(bool clears) final;

  Status Check(const ChangedEntry& entry) const;
  std::string Describe(std::string_view key) const;
  // Ends the loans that the program can no longer use. Call it after all of them have been compared.
  void EndOldLoans();

  const size_t entry_bytes_;
  Loans loans_;
  uint64_t last_loan_ = 0;
  bool has_borrower_ = false;  // a loan may have a handler
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_MAP_PART_H_
