#include "write_lists.h"

#include <algorithm>

#include <xxhash.h>

#include "batch.h"

namespace quern::postgres {

KnownRecord WriteLists::Add(const Call& write, const std::optional<KnownRecord>& before) {
  ++number_;
  KnownRecord after{.wake_at = write.wake_at};
  if (has_history_) {
    after.json = AddJson(write.json, before.has_value() ? before->json : KnownRecord::kUnknownJson);
    for (const StoredEvent& event : write.events) {
      events_.Add(number_, event.number, NanosOf(event), event.type, event.data, event.json);
    }
    if (write.delete_events_to != 0) trimmed_.Add(number_, write.delete_events_to);
  }
  if (!before.has_value() || before->wake_at != write.wake_at) {
    if (!before.has_value() || before->wake_at.has_value()) wake_deleted_.Add(number_);
    if (write.wake_at.has_value()) wake_added_.Add(number_, write.wake_at);
  }
  after.may_have_rows = AddRows(write.rows, !before.has_value() || before->may_have_rows);
  return after;
}

uint64_t WriteLists::AddJson(const std::string& json, uint64_t before) {
  if (json.empty()) {
    if (before != KnownRecord::kNoJson) json_deleted_.Add(number_);
    return KnownRecord::kNoJson;
  }
  const uint64_t hash = std::max<uint64_t>(XXH3_64bits_withSeed(json.data(), json.size(), seed_),
                                           KnownRecord::kNoJson + 1);
  if (hash != before)
    (before > KnownRecord::kNoJson ? json_changed_ : json_added_).Add(number_, json);
  return hash;
}

bool WriteLists::AddRows(const std::optional<internal::RowWrite>& rows, bool has_older) {
  const auto takes_all = [](const internal::RowSweep& sweep) {
    return sweep.part.empty() && !sweep.due_before.has_value();
  };
  if (has_older && (!rows.has_value() || std::ranges::any_of(rows->sweeps, takes_all))) {
    emptied_.Add(number_);
    has_older = false;
  }
  if (!rows.has_value()) return false;
  for (const internal::RowSweep& sweep : rows->sweeps) {
    if (has_older) sweeps_.Add(number_, sweep.part, sweep.due_before);
  }
  bool adds = false;
  for (const internal::StoredRow& row : rows->changes) {
    if (row.data.has_value()) {
      rows_.Add(number_, row.part, row.key, row.due, *row.data);
      adds = true;
    } else if (has_older) {
      rows_deleted_.Add(number_, row.part, row.key);
    }
  }
  if (adds && has_older) rows_are_new_ = false;
  return adds || has_older;
}

bool WriteLists::empty() const {
  return json_deleted_.empty() && json_changed_.empty() && json_added_.empty() &&
         wake_deleted_.empty() && wake_added_.empty() && events_.empty() && trimmed_.empty() &&
         emptied_.empty() && sweeps_.empty() && rows_deleted_.empty() && rows_.empty();
}

void WriteLists::MoveTo(Arguments& arguments) {
  const auto move = [&](auto&... lists) { (lists.MoveTo(arguments), ...); };
  move(json_deleted_, json_changed_, json_added_, wake_deleted_, wake_added_, events_, trimmed_,
       emptied_, sweeps_);
  arguments.emplace_back(Bigint(internal::kRowsPerSweep));
  move(rows_deleted_, rows_);
  arguments.emplace_back(Boolean(rows_are_new_));
}

}  // namespace quern::postgres
