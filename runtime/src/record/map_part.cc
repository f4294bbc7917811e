#include "quern/runtime/internal/map_part.h"

#include <utility>

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/stored_map.h"
#include "record/record.h"

namespace quern::internal {

static_assert(kStoredMapKeyBytesMax <= kRowKeyBytesMax);

MapPart::MapPart(GrainBase* grain, std::string_view name)
    : RecordPart(grain, std::string(kMapPartPrefix).append(name)) {}

std::string MapPart::Describe(std::string_view key) const {
  constexpr size_t kShownBytesMax = 64;
  return absl::StrCat("the entry \"", absl::CHexEscape(std::string(key.substr(0, kShownBytesMax))),
                      "\" of its StoredMap \"", name().substr(kMapPartPrefix.size()), "\"");
}

Status MapPart::Load() {
  const StatusOr<std::vector<StoredRow>> rows = ReadAllRows();
  if (!rows.ok()) return rows.status();
  for (const StoredRow& row : *rows) {
    const Status read = LoadEntry(row.key, *row.data);
    if (read.ok()) continue;
    return Reworded(BlameReceiver(read),
                    absl::StrCat(Describe(row.key), " does not parse: ", read.message()));
  }
  return absl::OkStatus();
}

Status MapPart::Check(const ChangedEntry& entry) const {
  if (!entry.encoded.ok()) return CannotStore(Describe(entry.key), entry.encoded);
  const auto too_large = [&](const char* what, size_t bytes, size_t bytes_max) {
    return absl::InvalidArgumentError(absl::StrCat(Describe(entry.key), " has a ", what, " of ",
                                                   bytes, " bytes; the limit is ", bytes_max));
  };
  if (entry.key.size() > kStoredMapKeyBytesMax) {
    return too_large("key", entry.key.size(), kStoredMapKeyBytesMax);
  }
  if (entry.value.has_value() && entry.value->size() > kStoredMapValueBytesMax) {
    return too_large("value", entry.value->size(), kStoredMapValueBytesMax);
  }
  return absl::OkStatus();
}

StatusOr<PartChange> MapPart::Collect(bool clears) {
  std::vector<ChangedEntry> changes = TakeChanges(clears);
  if (clears) return PartChange{[this] { EraseAllRows(); }};
  if (changes.empty()) return PartChange();
  for (const ChangedEntry& entry : changes) {
    if (Status fits = Check(entry); !fits.ok()) {
      return Reworded(
          fits, absl::StrCat("save ", record().queue().id().ToString(), ": ", fits.message()));
    }
  }
  return PartChange{[this, entries = std::move(changes)]() mutable {
    for (ChangedEntry& entry : entries) {
      if (entry.value.has_value()) {
        PutRow(std::move(entry.key), *std::move(entry.value), /*is_new=*/!entry.was_stored);
      } else {
        EraseRow(std::move(entry.key));
      }
    }
  }};
}

}  // namespace quern::internal
