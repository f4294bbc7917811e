// The queue between the View and the observers of a Membership. Observers run in a closure of their
// own, so they can call back without finding a change half done. The queue is emptied after every
// closure that fills it.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_SWIM_MEMBER_EVENTS_H_
#define QUERN_GOSSIP_SRC_SWIM_MEMBER_EVENTS_H_

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "quern/support/alarm.h"
#include "swim/membership.h"

namespace quern::gossip {

class MemberEvents {
 public:
  explicit MemberEvents(Executor& executor) : alarm_(executor, [this] { Flush(); }) {}

  void Add(Membership::Observer* observer) { observers_.push_back(observer); }
  void Remove(Membership::Observer* observer) {
    std::ranges::replace(observers_, observer, nullptr);  // Flush() may be iterating
    if (!flushing_) std::erase(observers_, nullptr);
  }

  void Emit(MemberChange change, const Member& member) {
    if (observers_.empty()) return;
    changes_.emplace_back(change, member);
    alarm_.SetIfIdle({});
  }

  void Expel(Status why) {
    expulsion_ = std::move(why);
    alarm_.SetIfIdle({});
  }

  void SetIsolated(bool isolated) {
    isolated_ = isolated;
    alarm_.SetIfIdle({});
  }

  void Flush() {
    if (std::exchange(flushing_, true)) return;
    for (; !changes_.empty(); changes_.pop_front()) {
      const auto& event = changes_.front();
      Notify([&](auto& observer) { observer.OnMemberChange(event.first, event.second); });
    }
    if (const std::optional<bool> isolated = std::exchange(isolated_, std::nullopt)) {
      Notify([&](auto& observer) { observer.OnIsolation(*isolated); });
    }
    if (const std::optional<Status> why = std::exchange(expulsion_, std::nullopt)) {
      Notify([&](auto& observer) { observer.OnExpelled(*why); });
    }
    flushing_ = false;
    std::erase(observers_, nullptr);
  }

 private:
  template <typename Fn>
  void Notify(Fn fn) {
    for (size_t i = 0, count = observers_.size(); i < count; ++i) {
      if (observers_[i] != nullptr) fn(*observers_[i]);
    }
  }

  std::vector<Membership::Observer*> observers_;
  std::deque<std::pair<MemberChange, Member>> changes_;
  std::optional<Status> expulsion_;
  std::optional<bool> isolated_;
  bool flushing_ = false;
  support::Alarm alarm_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SWIM_MEMBER_EVENTS_H_
