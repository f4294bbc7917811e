// A WorkflowSearch reads stored workflows from the stores of one node, without activating them. It can stop behind any
// workflow, and a later request continues there. For one request; its functions block the thread.

#ifndef QUERN_ADMIN_SRC_METHODS_WORKFLOWS_SEARCH_H_
#define QUERN_ADMIN_SRC_METHODS_WORKFLOWS_SEARCH_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <absl/functional/function_ref.h>

#include "methods/method.h"
#include "quern/cluster/internal/state_page.h"
#include "quern/cluster/internal/stored_grains.h"

namespace quern::admin {

class WorkflowSearch {
 public:
  // A record of a kind of workflows.
  struct Found {
    std::string Cursor() const;  // continues behind it

    StoredState& state;
    const std::pair<std::string, char>& source;
    const std::string& place;
  };
  // Returns false to end the search.
  using Visitor = absl::FunctionRef<bool(const Found&)>;

  struct Range {
    std::string kind = {};   // empty: all
    std::string after = {};  // a cursor
    size_t page_size = 0;    // of each read
  };

  explicit WorkflowSearch(const Call& call);

  // Both functions fail as the store does, or with:
  //   INVALID_ARGUMENT     The kind is one of other grains, or the cursor is malformed.
  //   FAILED_PRECONDITION  The kind has a store that only an activation can read.
  //   NOT_FOUND            No node hosts the kind, and it has no records.

  // Returns the record of one workflow, which need not exist.
  StatusOr<StoredState> Find(const GrainId& id);

  // Visits records until half the timeout of the call has passed, and at least one page. Returns the cursor at which
  // that time has ended the search, or else "".
  StatusOr<std::string> Run(const Range& range, Visitor visit);

  // Returns the kinds that are known to be workflows: those of this node, and those whose records were seen.
  std::vector<std::string> kinds() const;

  // Returns why a search of all kinds has left some out.
  const std::vector<Status>& omissions() const { return omissions_; }

 private:
  // Only the records show the sort of a kind that this node does not host.
  enum class Sort : uint8_t { kUnknown, kWorkflow, kOther };
  // One kind in a catalog, or all kinds in a control plane.
  struct Source {
    StateCatalog* catalog = nullptr;
    cluster::ControlPlane* plane = nullptr;
  };
  using SourceName = std::pair<std::string, char>;  // the kind or "", and a letter for the store

  Status AddSources(const std::string& kind);
  Status ChooseSources(const std::string& kind);
  StatusOr<cluster::internal::StatePage> Read(const SourceName& name, const std::string& place,
                                              size_t page_size) const;
  bool IsWorkflow(const StoredState& state);
  Status CheckKind(const std::string& kind, bool may_have_records) const;

  const Call& call_;
  const cluster::internal::StoredGrains& stored_;
  const Time until_;
  std::map<std::string, Sort>
      sorts_;  // of the kinds that any node hosts, or whose records were seen
  std::map<SourceName, Source> sources_;
  std::vector<Status> omissions_;
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_WORKFLOWS_SEARCH_H_
