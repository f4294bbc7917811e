// Projection::Select(), and the values of its columns.

#include <utility>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/time/time.h>

#include "delivery/retry.h"
#include "projection/history_calls.h"
#include "quern/projection.h"
#include "quern/runtime/internal/await_answer.h"

namespace quern {
namespace internal {

bool ReadColumn(const std::string& text, int64_t& value) { return absl::SimpleAtoi(text, &value); }
bool ReadColumn(const std::string& text, double& value) { return absl::SimpleAtod(text, &value); }
bool ReadColumn(const std::string& text, bool& value) { return absl::SimpleAtob(text, &value); }

bool ReadColumn(const std::string& text, std::string& value) {
  value = text;
  return true;
}

// A text in RFC 3339, or a timestamp of PostgreSQL. One without a zone is in UTC. One outside the years
// 1677 to 2262 does not fit.
bool ReadColumn(const std::string& text, WallTime& value) {
  for (const char* const format :
       {"%Y-%m-%d%ET%H:%M:%E*S%Ez", "%Y-%m-%d %H:%M:%E*S%E*z", "%Y-%m-%d %H:%M:%E*S"}) {
    absl::Time time;
    if (!absl::ParseTime(format, text, &time, nullptr)) continue;
    value = WallTime(std::chrono::nanoseconds(absl::ToUnixNanos(time)));
    return absl::FromUnixNanos(absl::ToUnixNanos(time)) == time;
  }
  return false;
}

}  // namespace internal

namespace projection {
namespace {

// The results of several databases cannot be merged, because the query may aggregate.
StatusOr<size_t> SourceToRead(System& system, const ProjectionOptions& options, size_t sources) {
  if (options.select_source.has_value()) return *options.select_source;
  const Spread spread = SpreadOf(system, options.kind);
  const bool is_split = sources > 1 && spread.in_own_store && spread.in_global_store;
  if (spread.unseen.empty() && !is_split) return spread.in_global_store ? sources - 1 : 0;
  return absl::FailedPreconditionError(absl::StrCat(
      "Select() reads one database, but ",
      is_split ? "the home rule divides the kind between this datacenter's store and the global one"
               : "datacenter " + spread.unseen + " may have rows in another",
      ": set ProjectionOptions::select_source to 0 (this datacenter) or 1 (global) to accept "
      "that"));
}

StatusOr<internal::SqlRows> SelectTexts(System& system, const ProjectionOptions& options,
                                        const SqlStatement& statement) {
  const StatusOr<Sources> sources = SourcesOf(system, options.kind, options.state_store);
  if (!sources.ok()) return sources.status();
  const StatusOr<size_t> source = SourceToRead(system, options, sources->size());
  if (!source.ok()) return source.status();
  if (*source >= sources->size())
    return absl::OutOfRangeError(
        absl::StrCat("it has no source ", *source, ": change select_source"));
  internal::KindTables* const tables = internal::KindTables::Of((*sources)[*source]);
  if (tables == nullptr) return absl::FailedPreconditionError("its store runs no SQL");
  return internal::AwaitAnswer<internal::SqlRows>(system, options.timeout, [&](auto done) {
    tables->Select(statement, kSelectedRowsMax + 1, options.timeout, std::move(done));
  });
}

Status ReadRows(const internal::SqlRows& rows, size_t columns, const internal::RowReader& read) {
  if (rows.size() > kSelectedRowsMax)
    return absl::OutOfRangeError(
        absl::StrCat("the query has more than ", kSelectedRowsMax, " rows: add a LIMIT"));
  for (const std::vector<std::optional<std::string>>& row : rows) {
    if (row.size() != columns) {
      return absl::InvalidArgumentError(absl::StrCat(
          "the query has ", row.size(), " columns, and Select() has ", columns, " types"));
    }
    const size_t done = read(row);
    if (done == columns) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "column ", done + 1,
        row[done].has_value() ? " does not fit its type" : " is null: read it as a std::optional"));
  }
  return absl::OkStatus();
}

}  // namespace
}  // namespace projection

Status internal::RunSelect(System& system, const ProjectionOptions& options,
                           const SqlStatement& statement, size_t columns,
                           const internal::RowReader& read) {
  const StatusOr<internal::SqlRows> rows = projection::SelectTexts(system, options, statement);
  const Status status = rows.ok() ? projection::ReadRows(*rows, columns, read) : rows.status();
  return status.ok() ? status : delivery::Prefixed("projection " + options.name, status);
}

}  // namespace quern
