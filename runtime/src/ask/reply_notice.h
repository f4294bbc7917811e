// A ReplyNotice calls a function just before a handler's reply reaches the asker. It stands in for
// the asker's Completion while the handler runs.
//
//   ReplyNotice notice(*envelope, [&] { busy = false; });
//   thunk(self, envelope, context);
//
// The function runs on the handler's turn. It is not called if the handler throws, forwards the ask
// or takes a Deferred, or if the asker has given up. Owner only.

#ifndef QUERN_RUNTIME_SRC_ASK_REPLY_NOTICE_H_
#define QUERN_RUNTIME_SRC_ASK_REPLY_NOTICE_H_

#include <functional>
#include <utility>

#include "quern/runtime/internal/envelope.h"

namespace quern::internal {

class ReplyNotice final : private Completion {
 public:
  // Call the thunk of `ask` next, without a suspension in between.
  ReplyNotice(Envelope& ask, std::function<void()> before_reply)
      : ask_(&ask), asker_(ask.ask().completion), before_reply_(std::move(before_reply)) {
    ask.ask().completion = this;
    latest_ = this;
  }
  ~ReplyNotice() { Withdraw(); }
  ReplyNotice(const ReplyNotice&) = delete;
  ReplyNotice& operator=(const ReplyNotice&) = delete;

  // Withdraws the notice of `ask`, if it has one. A Deferred calls it before the handler begins,
  // because it may answer later and on any thread.
  static void WithdrawFrom(const Envelope& ask) {
    if (latest_ != nullptr && latest_->ask_ == &ask) latest_->Withdraw();
  }

 private:
  bool ReadsCauses() const override { return asker_->ReadsCauses(); }
  bool MarksHandlerErrors() const override { return asker_->MarksHandlerErrors(); }

  void Done() override {
    Withdraw();
    before_reply_();
    asker_->Done();
  }

  void Withdraw() {
    if (ask_ != nullptr) std::exchange(ask_, nullptr)->ask().completion = asker_;
    if (latest_ == this) latest_ = nullptr;
  }

  // The newest notice on this thread, or null. It matters only from the constructor to the start of
  // the handler, where no other fiber runs (FIBERS.md, rule 5). The envelope cannot tell whether it
  // has a notice: its Completion is invalid once the asker has given up.
  static inline constinit thread_local ReplyNotice* latest_ = nullptr;

  Envelope* ask_;  // null once the notice is withdrawn
  Completion* const asker_;
  const std::function<void()> before_reply_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ASK_REPLY_NOTICE_H_
