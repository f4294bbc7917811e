// The part of StoredMap that does not depend on its types. Users never include this header. Owner only.

#ifndef QUERN_RUNTIME_INTERNAL_MAP_PART_H_
#define QUERN_RUNTIME_INTERNAL_MAP_PART_H_

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/internal/record_part.h"

namespace quern::internal {

class MapPart : public RecordPart {
 protected:
  struct ChangedEntry {
    std::string key;  // a number is in decimal
    bool was_stored = false;
    std::optional<std::string> value = {};  // none: it is erased
    Status encoded = {};
  };

  MapPart(GrainBase* grain, std::string_view name);

  // Fails if the key or the value does not fit its type.
  virtual Status LoadEntry(const std::string& key, std::string_view value) = 0;
  // With `clears`, it empties the map and returns nothing.
  virtual std::vector<ChangedEntry> TakeChanges(bool clears) = 0;

 private:
  Status Load() final;
  StatusOr<PartChange> Collect(bool clears) final;

  Status Check(const ChangedEntry& entry) const;
  std::string Describe(std::string_view key) const;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_MAP_PART_H_
