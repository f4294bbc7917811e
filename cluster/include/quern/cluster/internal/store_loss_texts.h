// The words in which each StoreGuard reports a loss. Users never include this header. Thread-safe.

#ifndef QUERN_CLUSTER_INTERNAL_STORE_LOSS_TEXTS_H_
#define QUERN_CLUSTER_INTERNAL_STORE_LOSS_TEXTS_H_

#include <string>

#include "quern/runtime/internal/loss_id.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"

namespace quern::cluster::internal {

inline constexpr char kCannotCheckForLoss[] = "cannot check whether the store has lost state: ";

inline std::string WaysOutOf(const std::string& loss) {
  const std::string id = quern::internal::LossIdIn(loss);
  return "restore a backup, or continue with what is left by \"quern accept-loss " + id +
         "\" or by starting a node with QUERN_ACCEPT_LOSS=" + id + " (docs/operate/backup.md)";
}

inline Status LossRefusal(const std::string& loss) {
  return absl::DataLossError("the store has lost state (" + loss + "): " + WaysOutOf(loss));
}

// The loss before and after an audit, and the one that it has accepted. Each may be empty.
struct LossChange {
  std::string before;
  std::string after;
  std::string accepted;
};

inline void LogLoss(Logger& logger, const std::string& store, const LossChange& change) {
  const std::string& ended = change.accepted.empty() ? change.before : change.accepted;
  if (change.before != change.after && !change.after.empty()) {
    logger.Log(LogLevel::kError, "the store has lost state: its grains answer DATA_LOSS",
               {{"store", store}, {"why", change.after}, {"advice", WaysOutOf(change.after)}});
  } else if (change.after.empty() && !ended.empty()) {
    logger.Log(LogLevel::kWarn, "a loss of state is accepted: grains continue with what is left",
               {{"store", store}, {"loss", ended}});
  }
}

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_STORE_LOSS_TEXTS_H_
