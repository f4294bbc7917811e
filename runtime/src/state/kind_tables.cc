#include "quern/runtime/internal/kind_tables.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

namespace quern::internal {

std::string JsonIndex::ToString() const {
  return absl::StrJoin(fields, ", ", [](std::string* out, const JsonField& field) {
    out->append(absl::StrJoin(field.path, "."));
  });
}

std::string JsonIndex::Digest() const {
  std::string types = is_unique ? "unique" : "plain";
  for (const JsonField& field : fields)
    types += field.is_real ? " real" : field.is_number ? " number" : " text";
  return absl::StrCat(absl::Hex(StableHash({types, ToString()}, 0), absl::kZeroPad16))
      .substr(0, 12);
}

Status RepeatedValue(const GrainId& id, std::string_view field) {
  return absl::AlreadyExistsError("save " + id.ToString() +
                                  ": another grain has its value of the unique field " +
                                  std::string(field));
}

Status RepeatedValues(const JsonIndex& index) {
  return absl::FailedPreconditionError("some grains share a value of the field " +
                                       index.ToString() +
                                       ", so it cannot be unique: host the kind without that "
                                       "option, find them by a query that is ordered by the "
                                       "field, and change them");
}

std::vector<KindTables*> KindTables::Of(StateStore& store) {
  std::vector<KindTables*> all;
  HistoryStore* const history = store.history();
  if (history == nullptr) return all;
  for (HistoryTables* tables : history->Tables()) {
    if (KindTables* const one = Of(tables)) all.push_back(one);
  }
  return all;
}

}  // namespace quern::internal
