// An embedded control plane forgets where the state of its grains is. So a file in the data folder says whether that
// is a database or `state.db`, once it has been a database. For a single thread, which it blocks.

#ifndef QUERN_NODE_SRC_STATE_STORE_FOLDER_NOTE_H_
#define QUERN_NODE_SRC_STATE_STORE_FOLDER_NOTE_H_

#include <string>

#include <absl/functional/function_ref.h>

#include "state_store/store_choice.h"

namespace quern::internal {

struct FolderNote {
  // Succeeds unless the choice is the other kind of store than the last one, and has no new import.
  //   FAILED_PRECONDITION  It is; the message says how to continue.
  Status Confirm(absl::FunctionRef<StatusOr<bool>()> is_newly_restored) const;

  // Notes the choice. A failure is logged.
  void Write() const;

  // Returns that refusal, or OK if an operator has accepted it. `last` is what the file says.
  Status RefuseChangeFrom(const std::string& last) const;

  std::string path;  // empty: there is no such file, and both functions do nothing
  StoreChoice choice;
  Logger& logger;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_FOLDER_NOTE_H_
