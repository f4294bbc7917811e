#include "state_store/store_user.h"

#include <tuple>

namespace quern::internal {

StoreUserWatch::Verdict StoreUserWatch::Judge(const StoreUser& user, const PlaneMark& plane,
                                              Time now) {
  if (plane.id != 0) own_ids_.insert(plane.id);
  const bool has_own_id = own_ids_.contains(user.plane.id);
  // A control plane that was restored from a backup has its id, but gives out old epochs again.
  const bool is_behind = std::tie(plane.number, plane.view_version) <
                         std::tie(user.plane.number, user.plane.view_version);
  if ((has_own_id && !is_behind) || user.released) {
    foreign_.reset();
    return has_own_id && !is_behind ? Verdict::kOwn : Verdict::kFree;
  }
  if (foreign_.has_value() && foreign_->renewal == user.renewal) {
    return now - foreign_->since >= user.lease ? Verdict::kFree : Verdict::kWait;
  }
  // With an own id, the control plane has only answered with a stale record.
  const bool has_renewed = foreign_.has_value() && !has_own_id;
  foreign_ = Sight{user.renewal, now};
  return has_renewed ? Verdict::kTaken : Verdict::kWait;
}

}  // namespace quern::internal
