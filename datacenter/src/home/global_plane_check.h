// Reads one record of the global control plane twice per lease, and more often after a failure, to keep a
// GlobalPlaneHealth up to date. No lease and no verdict depends on the result. Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_GLOBAL_PLANE_CHECK_H_
#define QUERN_DATACENTER_SRC_HOME_GLOBAL_PLANE_CHECK_H_

#include <functional>
#include <memory>
#include <optional>

#include "home/home_context.h"
#include "home/home_member.h"
#include "home/self_drain.h"
#include "quern/datacenter/global_plane_health.h"

namespace quern::datacenter {

class GlobalPlaneCheck {
 public:
  // Begins to read. `set_unfit` is that of SelfDrain. Stop the context's executor before this object is
  // destroyed.
  GlobalPlaneCheck(HomeContext& context, const HomeMember& member,
                   std::shared_ptr<GlobalPlaneHealth> health, std::function<void(bool)> set_unfit);

  // Brings the health up to date, without a read.
  void Publish();

 private:
  using State = GlobalPlaneHealth::State;
  using Homes = GlobalPlaneHealth::Homes;

  void Tick();
  void Read();
  void OnRead(const Status& read);
  State Judge() const;
  Homes JudgeHomes(State state);

  HomeContext& context_;
  const HomeMember& member_;
  const std::shared_ptr<GlobalPlaneHealth> health_;
  SelfDrain drain_;
  Time read_at_ =
      TimeAfter(context_.clock.Now(), context_.lease.length / 2);  // kNever while it reads
  State reach_ = State::kUsable;                                   // by the last read
  std::optional<Time> failing_since_;  // the end of the first failed read since the last answer
  std::optional<Time>
      unleased_since_;  // the first of the answers in a row that came without a lease
  bool has_learnt_ = false;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_GLOBAL_PLANE_CHECK_H_
