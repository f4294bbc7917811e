// Checks the options of a query against the struct of the state, and turns them into what a store takes.
// Pure functions.

#ifndef QUERN_DURABLE_SRC_PROJECTION_QUERY_PLAN_H_
#define QUERN_DURABLE_SRC_PROJECTION_QUERY_PLAN_H_

#include <string>
#include <string_view>
#include <vector>

#include "quern/query.h"
#include "quern/runtime/internal/json_query.h"

namespace quern::projection {

struct QueryPlan {
  internal::JsonQuery query = {};
  // Stored JSON cannot decide these, so `query` finds more states, whose JsonStyle::kExact must pass them.
  std::vector<internal::JsonTest> exact_tests = {};
};

// INVALID_ARGUMENT names the field or the option that is wrong.
StatusOr<QueryPlan> PlanQuery(std::string_view kind, const internal::Schema& schema,
                              const QueryOptions& options);

// Returns the token of the page that follows `last`.
std::string PageToken(const internal::JsonQuery& query, const internal::JsonPlace& last);

}  // namespace quern::projection

#endif  // QUERN_DURABLE_SRC_PROJECTION_QUERY_PLAN_H_
