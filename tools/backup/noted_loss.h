// A NotedLoss finds the loss that nodes have noted in a store and that is not accepted. It never writes to
// that store.
//
// For a single thread, which each call blocks.

#ifndef QUERN_TOOLS_BACKUP_NOTED_LOSS_H_
#define QUERN_TOOLS_BACKUP_NOTED_LOSS_H_

#include <string>
#include <vector>

#include "tools/backup/store.h"

namespace quern::tools {

class NotedLoss {
 public:
  explicit NotedLoss(Store& store) : store_(store) {}

  // Takes each record of Store::ReadMoment(), and keeps those that an audit needs.
  void Add(const StoredState& record);

  // Returns how the loss has shown, or "". Call it after the last Add(). Fails as the store does.
  StatusOr<std::string> Read() const;

 private:
  Store& store_;
  std::vector<StoredState> notes_;
};

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_NOTED_LOSS_H_
