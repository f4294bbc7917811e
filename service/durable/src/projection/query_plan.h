// Checks the options of a query against the struct of the state, and turns them into what a store takes.
// Pure functions.

#ifndef QUERN_DURABLE_SRC_PROJECTION_QUERY_PLAN_H_
#define QUERN_DURABLE_SRC_PROJECTION_QUERY_PLAN_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/query.h"
#include "quern/runtime/internal/json_query.h"

namespace quern::projection {

struct QueryPlan {
  // Returns true if stored JSON may have another place in the order than the value has.
  bool IsInexact(const internal::JsonValue& value) const;

  internal::JsonQuery query = {};  // for the store; it may find more states than the page has
  // Stored JSON cannot decide these, so the JsonStyle::kExact of each state must pass them.
  std::vector<internal::JsonTest> exact_tests = {};
  std::optional<internal::JsonPlace> after = {};  // the exact place of the last row before the page
  bool orders_times = false;
  size_t limit = 1;
};

// INVALID_ARGUMENT names the field or the option that is wrong.
StatusOr<QueryPlan> PlanQuery(std::string_view kind, const internal::Schema& schema,
                              const QueryOptions& options);

// Returns the token of the page that follows `last`.
std::string PageToken(const internal::JsonQuery& query, const internal::JsonPlace& last);

}  // namespace quern::projection

#endif  // QUERN_DURABLE_SRC_PROJECTION_QUERY_PLAN_H_
