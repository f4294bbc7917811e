#include "control_plane/consent.h"

#include <algorithm>

#include <absl/strings/str_join.h>

#include "quern/runtime/grain_id.h"
#include "quern/runtime/internal/loss_id.h"

namespace quern::internal {

std::string IdOfOccasion(const Occasion& occasion) {
  return LossIdOf(StableHash(GrainId("occasion", absl::StrJoin(occasion, "\n")), 0));
}

Status RefuseUnlessAccepted(const ClusterNodeOptions& options, const std::string& refusal,
                            const Occasion& occasion) {
  const std::string id = IdOfOccasion(occasion);
  if (options.serve_after_any_loss || std::ranges::count(options.accept_loss, id) > 0)
    return absl::OkStatus();
  const std::string others = absl::StrJoin(options.accept_loss, ",");
  return absl::FailedPreconditionError(refusal + ", set QUERN_ACCEPT_LOSS=" + id +
                                       (others.empty() ? "" : "," + others));
}

Status RefuseUnlessGone(const ClusterNodeOptions& options, const std::string& refusal,
                        const Occasion& occasion) {
  const std::string id = IdOfOccasion(occasion);
  if (std::ranges::count(options.gone_members, id) > 0) return absl::OkStatus();
  return absl::FailedPreconditionError(refusal + ", set QUERN_GONE_MEMBERS=" + id);
}

}  // namespace quern::internal
