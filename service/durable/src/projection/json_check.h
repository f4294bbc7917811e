// Decides whether the stored JSON of a kind can answer a query, and has it refreshed if it is outdated
// (docs/internals/stores.md).
//
// For a single thread. Await() suspends a handler, or blocks a plain thread.

#ifndef QUERN_DURABLE_SRC_PROJECTION_JSON_CHECK_H_
#define QUERN_DURABLE_SRC_PROJECTION_JSON_CHECK_H_

#include <cstdint>
#include <string>
#include <vector>

#include "projection/history_calls.h"

namespace quern::projection {

// The type with which a query reads the states.
struct StateReader {
  const internal::Schema* schema;
  uint32_t migrates_below;  // a schema version
};

class JsonCheck {
 public:
  // The arguments must outlive this object.
  JsonCheck(System& system, const internal::JsonQuery& query, const StateReader& reader,
            Duration timeout)
      : system_(system), query_(query), reader_(reader), timeout_(timeout) {}

  // Returns the description in one source. It waits for up to a second for a refresh.
  //   UNAVAILABLE          Some states have no JSON yet, or a field that the query names has changed.
  //   FAILED_PRECONDITION  The kind is hosted without keep_json.
  StatusOr<internal::KindDescription> Await(internal::HistoryTables* tables) const;

 private:
  using States = std::vector<internal::StoredRevision>;

  // These return what is wrong with the JSON, or "".
  std::string FaultOf(const internal::JsonForm& form) const;
  std::string FaultOf(const States& sample) const;
  StatusOr<std::string> Look(internal::KindTables& tables,
                             const internal::KindDescription& kind) const;

  StatusOr<States> Read(internal::KindTables& tables, const std::string& after,
                        size_t count_max) const;
  bool HasNewIndexes(const internal::KindDescription& kind) const;

  System& system_;
  const internal::JsonQuery& query_;
  const StateReader& reader_;
  const Duration timeout_;
  const std::string layout_ = internal::LayoutBytesOf(reader_.schema);
  const GrainOptions* const hosted_ = HostedOptions(system_, query_.kind);
};

}  // namespace quern::projection

#endif  // QUERN_DURABLE_SRC_PROJECTION_JSON_CHECK_H_
