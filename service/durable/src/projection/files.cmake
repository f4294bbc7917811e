# Projections and queries.
list(APPEND hdrs include/quern/projection.h include/quern/query.h)
list(
  APPEND
  srcs
  src/projection/cursor.cc
  src/projection/history_calls.cc
  src/projection/json_check.cc
  src/projection/page_search.cc
  src/projection/projection.cc
  src/projection/projector.cc
  src/projection/query.cc
  src/projection/query_plan.cc
  src/projection/select.cc
  src/projection/versions.cc)
