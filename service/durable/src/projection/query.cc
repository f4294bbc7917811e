#include "quern/query.h"

#include <algorithm>
#include <iterator>

#include "delivery/retry.h"
#include "projection/history_calls.h"
#include "projection/json_check.h"
#include "projection/page_search.h"
#include "projection/query_plan.h"
#include "quern/runtime/internal/await_answer.h"
#include "quern/runtime/internal/json_writer.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/system_access.h"

namespace quern::projection {
namespace {

using internal::JsonRow;
using internal::JsonRows;
using AddRow = internal::AddQueryRow;

Status CheckSeesAllStores(System& system, const std::string& kind) {
  const Spread spread = SpreadOf(system, kind);
  if (spread.unseen.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "it would miss the grains in the store of datacenter " + spread.unseen +
      ": set QueryOptions::local to accept that" +
      (spread.shares_global_store ? ", or host the kind with placement.scope = GrainScope::kGlobal"
                                  : ""));
}

// Merges the pages of all sources. Nothing may follow the last row of a source that has more.
StatusOr<JsonRows> FindInAll(System& system, const Sources& sources,
                             const internal::JsonQuery& query, const QueryOptions& options) {
  const auto precedes = std::bind_front(&internal::JsonQuery::Precedes, &query);
  JsonRows all;
  std::vector<internal::JsonPlace> ends;
  for (internal::HistoryTables* tables : sources) {
    StatusOr<JsonRows> found = internal::AwaitAnswer<JsonRows>(
        system, options.timeout,
        [&](auto done) { tables->FindStates(query, options.timeout, std::move(done)); });
    if (!found.ok() || sources.size() == 1) return found;
    if (found->has_more) ends.push_back(found->rows.back().place);
    std::ranges::move(found->rows, std::back_inserter(all.rows));
  }
  std::ranges::sort(all.rows, precedes, &JsonRow::place);
  for (const internal::JsonPlace& end : ends) {
    std::erase_if(all.rows, [&](const JsonRow& row) { return precedes(end, row.place); });
  }
  all.has_more = !ends.empty() || all.rows.size() > query.limit;
  all.rows.resize(std::min(all.rows.size(), query.limit));
  return all;
}

Status PassRow(const JsonRow& row, const std::vector<internal::KindDescription>& kinds,
               const StateReader& reader, const AddRow& add,
               const std::function<bool(const void*)>& keeps) {
  StatusOr<internal::RecordContent> record = internal::DecodeRecord(row.state);
  if (!record.ok()) return record.status();
  // A Journal has not saved its value since its kind got keep_json.
  if (record->events.replay != 0) return absl::OkStatus();
  for (const internal::KindDescription& kind : kinds) {
    const auto* schema = record->value.version < reader.migrates_below ? nullptr : reader.schema;
    kind.AddFirstLayout(record->value.version, schema == nullptr, record->value.bytes);
    if (Status same = kind.Restate("", schema, record->value.bytes); !same.ok()) return same;
  }
  return add(row.place.key, record->value.version, record->value.bytes, keeps);
}

std::vector<std::vector<std::string>> IndexesIn(const internal::KindDescription& kind) {
  if (kind.releases.empty()) return {};
  std::vector<std::vector<std::string>> indexes = kind.releases.back().indexes;
  for (const std::string& field : kind.releases.back().unique) indexes.push_back({field});
  return indexes;
}

StatusOr<std::string> FindAndPass(System& system, const StatusOr<QueryPlan>& plan,
                                  const QueryOptions& options, const StateReader& reader,
                                  const AddRow& add) {
  if (!plan.ok()) return plan.status();
  const internal::JsonQuery& query = plan->query;
  const StatusOr<Sources> sources = SourcesOf(system, query.kind, options.state_store);
  if (!sources.ok()) return sources.status();
  if (Status all = options.local ? Status() : CheckSeesAllStores(system, query.kind); !all.ok())
    return all;
  const JsonCheck check(system, query, reader, options.timeout);
  std::vector<internal::KindDescription> kinds;
  for (internal::HistoryTables* tables : *sources) {
    StatusOr<internal::KindDescription> kind = check.Await(tables);
    if (!kind.ok()) return kind.status();
    kinds.push_back(*std::move(kind));
  }
  const auto pass = [&](const JsonRow& row, const std::function<bool(const void*)>& keeps) {
    Status passed;
    internal::DecodeFor(system, [&] { passed = PassRow(row, kinds, reader, add, keeps); });
    if (passed.ok()) return passed;
    return absl::DataLossError("the state of " + row.place.key +
                               " does not parse: " + std::string(passed.message()));
  };
  const auto exact_json = [&](const JsonRow& row) -> StatusOr<std::string> {
    std::string json;
    Status written;
    const Status passed = pass(row, [&](const void* value) {
      written = AppendJsonOfValue(internal::JsonShape::Of(*reader.schema), value, &json,
                                  internal::JsonStyle::kExact);
      return false;
    });
    written.Update(passed);
    return written.ok() ? StatusOr<std::string>(std::move(json)) : written;
  };
  const Time deadline = TimeAfter(system.clock().Now(), options.timeout);
  const auto find = [&](const internal::JsonQuery& part) -> StatusOr<JsonRows> {
    if (system.clock().Now() <= deadline) return FindInAll(system, *sources, part, options);
    return absl::UnavailableError("the timeout has passed before the page was complete");
  };
  const StatusOr<JsonRows> page =
      PageSearch(*plan, {find, exact_json, IndexesIn(kinds.front())}).Run();
  if (!page.ok()) return page.status();
  for (const JsonRow& row : page->rows) {
    if (Status passed = pass(row, [](const void*) { return true; }); !passed.ok()) return passed;
  }
  return page->has_more ? PageToken(query, page->rows.back().place) : std::string();
}

}  // namespace
}  // namespace quern::projection

namespace quern::internal {

StatusOr<std::string> RunQuery(System& system, std::string_view kind, const Schema& schema,
                               uint32_t migrates_below, const QueryOptions& options,
                               const projection::AddRow& add) {
  StatusOr<std::string> next =
      projection::FindAndPass(system, projection::PlanQuery(kind, schema, options), options,
                              {&schema, migrates_below}, add);
  if (next.ok()) return next;
  return delivery::Prefixed("query " + std::string(kind), next.status());
}

}  // namespace quern::internal
