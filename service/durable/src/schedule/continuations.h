// Continuations bring the answers of stores and grains back to the turn of a shard. Answers that arrive after
// the end of this object are dropped. Owner only; the callbacks are thread-safe.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_CONTINUATIONS_H_
#define QUERN_DURABLE_SRC_SCHEDULE_CONTINUATIONS_H_

#include <functional>
#include <memory>
#include <utility>

#include "schedule/answer_box.h"

namespace quern::schedule {

class Continuations {
 public:
  explicit Continuations(Ref<PolledApi> shard) : box_(std::make_shared<Box>(std::move(shard))) {}
  ~Continuations() { box_->Close(); }
  Continuations(const Continuations&) = delete;
  Continuations& operator=(const Continuations&) = delete;

  // Returns a callback whose argument a later Run() passes to `next`.
  template <typename T>
  std::function<void(T)> Then(std::function<void(T)> next) const {
    return [box = box_, next = std::move(next)](T answer) {
      box->Put([next, answer = std::move(answer)]() mutable { next(std::move(answer)); });
    };
  }

  void Run() {
    for (const auto& next : box_->Take()) next();
  }

 private:
  using Box = AnswerBox<std::function<void()>>;

  const std::shared_ptr<Box> box_;
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_CONTINUATIONS_H_
