// A timer with one fixed action, which ends with its owner.
//
// Executor only.

#ifndef QUERN_SUPPORT_ALARM_H_
#define QUERN_SUPPORT_ALARM_H_

#include <functional>
#include <utility>

#include "quern/runtime/check.h"
#include "quern/runtime/executor.h"

namespace quern::support {

class Alarm {
 public:
  Alarm(Executor& executor, std::function<void()> action)
      : executor_(executor), action_(std::move(action)) {}
  ~Alarm() { Cancel(); }
  Alarm(const Alarm&) = delete;
  Alarm& operator=(const Alarm&) = delete;

  // Runs the action after `delay`, and not at a time that was set before. The action may destroy
  // the alarm.
  void Set(Duration delay) {
    QUERN_DCHECK(executor_.IsCallerSerialized());
    Cancel();
    id_ = executor_.PostAfter(delay, [this] {
      id_ = 0;
      const std::function<void()> action = action_;
      action();
    });
  }

  void SetIfIdle(Duration delay) {
    if (id_ == 0) Set(delay);
  }

  void Cancel() {
    if (id_ != 0) executor_.Cancel(std::exchange(id_, 0));
  }

 private:
  Executor& executor_;
  const std::function<void()> action_;
  Executor::TimerId id_ = 0;
};

}  // namespace quern::support

#endif  // QUERN_SUPPORT_ALARM_H_
