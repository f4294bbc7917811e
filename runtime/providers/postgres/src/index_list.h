// The indexes that the database has on the JSON of one kind, and their names. A name has the prefix quern_json_, 12
// digits for the cluster and kind, 8 for the declaration, 4 for the attempt, and the fields. So a new build need not
// wait until an earlier one is dropped. Earlier versions used other digits for the kind, and leave these alone.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_INDEX_LIST_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_INDEX_LIST_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/internal/kind_tables.h"
#include "session.h"

namespace quern::postgres {

// The comment on a unique index whose build was stopped after it had checked all rows.
inline constexpr char kEnforcedIndexComment[] = "enforced, and built again after long transactions";

class IndexList {
 public:
  enum class State : uint8_t {
    kMissing,
    kBroken,    // its build has failed or is under way
    kEnforced,  // it is complete, but serves no query
    kOutdated,  // an earlier version has built it, on other expressions
    kGood,
  };

  // `plan` must outlive the list.
  IndexList(const std::string& cluster, const internal::IndexPlan& plan);

  // Blocks the thread.
  Status Read(Session& session);

  // Returns the state of the best index for this declaration.
  State StateOf(const internal::JsonIndex& index) const;
  // Returns the indexes that are broken or replaced, and those that the plan drops.
  std::vector<std::string> Unwanted() const;
  std::string NewName(const internal::JsonIndex& index) const;

 private:
  struct Entry {
    std::string name;
    const internal::JsonIndex* declared = nullptr;
    State state = State::kBroken;
  };

  std::string NameOf(const internal::JsonIndex& index, std::string_view attempt) const;
  Entry EntryFor(std::string name, State state) const;

  const internal::IndexPlan& plan_;
  const std::string prefix_;
  const std::string former_prefix_;
  std::vector<Entry> entries_;
};

// Returns the field whose unique index an error of the server names, or "".
std::string RepeatedFieldIn(std::string_view error);

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_INDEX_LIST_H_
