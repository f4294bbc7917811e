// A JsonRefresh brings the JSON of one kind in one source to the form of this program, a page at a time. It activates
// only Journals that lack a snapshot. Its place is stored, so the nodes share the work, and a restart continues it.
//
// It writes only the JSON of records that still have the revision that it read, so it fences no
// grain. Saving each grain instead would run the program's code for all inactive ones. A process
// that still writes another form cancels the refresh, so it ends only when no other version saves.
//
// Owner only. Its calls suspend.

#ifndef QUERN_RUNTIME_SRC_UPKEEP_JSON_REFRESH_H_
#define QUERN_RUNTIME_SRC_UPKEEP_JSON_REFRESH_H_

#include <optional>
#include <string>
#include <vector>

#include "quern/runtime/internal/kind_upkeep.h"

namespace quern::internal {

class JsonRefresh {
 public:
  // The references must outlive it.
  JsonRefresh(System& system, const KindWork& work) : system_(system), work_(work) {}

  // Does one step, and returns the pause before the next one, or nothing at the end.
  StatusOr<std::optional<Duration>> Step();

  // Returns the description as the last step has left it.
  const KindDescription& description() const { return description_; }

 private:
  Status Change(DescriptionPlace::Edit edit);
  StatusOr<std::optional<Duration>> Join();
  // Returns the keys whose records have changed since they were read.
  StatusOr<std::vector<std::string>> Rewrite(const std::vector<StoredRevision>& page,
                                             bool trusts_layouts);
  // Returns "" if the state needs no JSON, or has got it from its grain.
  StatusOr<std::string> JsonFor(const StoredRevision& row, bool trusts_layouts) const;
  StatusOr<std::vector<StoredRevision>> ReadPage() const;

  System& system_;
  const KindWork& work_;
  const JsonForm form_ = work_.release.json_form();
  KindDescription description_;
  uint64_t attempt_ = 0;  // of the refresh in which it takes part
  bool has_joined_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_UPKEEP_JSON_REFRESH_H_
