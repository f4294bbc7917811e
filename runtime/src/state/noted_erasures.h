// NotedErasures are all erasures that the target of an import or a restore knows: the ErasedStates, and those that the
// store of a datacenter has noted. The erased record of such a grain may be in another store
// (docs/internals/stores.md). For a single thread.

#ifndef QUERN_RUNTIME_SRC_STATE_NOTED_ERASURES_H_
#define QUERN_RUNTIME_SRC_STATE_NOTED_ERASURES_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "quern/runtime/internal/erased_states.h"

namespace quern::internal {

class NotedErasures {
 public:
  using Source = ErasedStates::Source;

  // Returns the kind of the notes about grains of `kind`.
  static std::string KindOfNotes(const std::string& kind);

  // Reads the states of the target, and if that has notes, also the export. Fails as ErasedStates::In().
  static StatusOr<NotedErasures> In(const Source& target, const Source& whole_export);

  // Acts as ErasedStates::Filter(). It also leaves out the working copy and the former state of each outdated grain,
  // which then continues with its global record.
  Status Filter(const Source& source, bool adds_missing, const StateCatalog::Visitor& visit) const;

  // Returns the mark that a record of each erased grain must have to be imported.
  const std::map<GrainId, uint64_t>& marks() const { return marks_; }
  // Returns the grains whose note the export has not seen, and that have no mark of their own in the target.
  const std::set<GrainId>& outdated() const { return outdated_; }

 private:
  Status Compare(const Source& whole_export, const StateCatalog::Visitor& mark);
  Status Pass(const StoredState& record, const StateCatalog::Visitor& visit) const;

  ErasedStates erased_;
  std::map<GrainId, uint64_t> marks_;
  std::map<GrainId, StoredState> notes_;  // that the export has not seen, by their ids
  std::set<GrainId> noted_;               // their grains
  std::set<GrainId> outdated_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_STATE_NOTED_ERASURES_H_
