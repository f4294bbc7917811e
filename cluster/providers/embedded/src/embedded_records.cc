#include "embedded_records.h"

#include <utility>

#include "quern/cluster/keys.h"

namespace quern::cluster {

CasResult EmbeddedRecords::Apply(EmbeddedMutation mutation) {
  Rows& rows = tables_[static_cast<size_t>(mutation.table)];
  const auto found = rows.by_key.find(mutation.key);
  const uint64_t at = found == rows.by_key.end() ? 0 : found->second.revision;
  const bool matches = mutation.create ? at == 0 : at != 0 && at == mutation.expected;
  if (!matches) {
    return CasResult{CasOutcome::kRefused, 0, "the record is at revision " + std::to_string(at)};
  }
  ++rows.last_revision;
  if (mutation.value.has_value()) {
    rows.by_key[mutation.key] = {*std::move(mutation.value), rows.last_revision};
  } else {
    rows.by_key.erase(found);
  }
  return CasResult{.outcome = CasOutcome::kApplied,
                   .revision = rows.last_revision,
                   .detail = {},
                   .adds_record = mutation.create};
}

std::optional<Record> EmbeddedRecords::Get(Table table, std::string_view key) const {
  const auto found = rows(table).by_key.find(key);
  if (found == rows(table).by_key.end()) return std::nullopt;
  return Record{found->first, found->second.value, found->second.revision};
}

RecordCount EmbeddedRecords::Count(Table table) const {
  return {rows(table).by_key.size(), rows(table).last_revision};
}

std::vector<Record> EmbeddedRecords::List(Table table, std::string_view prefix) const {
  std::vector<Record> records;
  for (const auto& [key, row] : rows(table).by_key) {
    if (KeyHasPrefix(key, prefix)) records.push_back({key, row.value, row.revision});
  }
  return records;
}

}  // namespace quern::cluster
