// The words in which each StoreGuard reports a loss. Users never include this header. Thread-safe.

#ifndef QUERN_CLUSTER_INTERNAL_STORE_LOSS_TEXTS_H_
#define QUERN_CLUSTER_INTERNAL_STORE_LOSS_TEXTS_H_

#include <string>

#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"

namespace quern::cluster::internal {

inline constexpr char kCannotCheckForLoss[] = "cannot check whether the store has lost state: ";
inline constexpr char kWaysOutOfALoss[] =
    "import a backup, or let the lost grains start empty with \"quern accept-loss\" "
    "(docs/operate/backup.md)";

inline Status LossRefusal(const std::string& loss) {
  return absl::DataLossError("the store has lost state (" + loss + "): " + kWaysOutOfALoss);
}

// The loss before and after an audit, and the one that it has accepted. Each may be empty.
struct LossChange {
  std::string before;
  std::string after;
  std::string accepted;
};

inline void LogLoss(Logger& logger, const std::string& store, const LossChange& change) {
  const std::string& ended = change.accepted.empty() ? change.before : change.accepted;
  if (change.before.empty() && !change.after.empty()) {
    logger.Log(LogLevel::kError,
               "the store has lost state: grains without stored state answer DATA_LOSS",
               {{"store", store}, {"why", change.after}, {"advice", kWaysOutOfALoss}});
  } else if (change.after.empty() && !ended.empty()) {
    logger.Log(LogLevel::kWarn, "a loss of state is accepted: lost grains start empty",
               {{"store", store}, {"loss", ended}});
  }
}

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_STORE_LOSS_TEXTS_H_
