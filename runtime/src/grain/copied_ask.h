// A CopiedAsk is an ask with the message of another call, whose reply stays here. So the reply is known even if
// the asker of that call has given up, which is when a retry follows. Owner only.

#ifndef QUERN_RUNTIME_SRC_GRAIN_COPIED_ASK_H_
#define QUERN_RUNTIME_SRC_GRAIN_COPIED_ASK_H_

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "codec/own_layout.h"
#include "messaging/envelope_extra.h"
#include "messaging/handler_ending.h"

namespace quern::internal {

class CopiedAsk final : public Completion {
 public:
  CopiedAsk(const WireEntry& wire, Envelope& original)
      : wire_(wire),
        original_(original),
        slot_(std::make_unique<std::max_align_t[]>(
            wire.signature->reply_slot_bytes / sizeof(std::max_align_t) + 1)),
        envelope_(AllocateEnvelope(*wire.signature, original.index_hint,
                                   ShapeOf(*wire.signature, /*ask=*/true))) {
    envelope_->ask().slot = slot_.get();
    envelope_->ask().completion = this;
    envelope_->ask().deadline = original.deadline();
  }
  ~CopiedAsk() {
    FinishEnvelope(envelope_);  // it answers the ask if the handler has thrown
    wire_.signature->destroy_slot(slot_.get());
    ReleaseAsker(envelope_);
  }
  CopiedAsk(const CopiedAsk&) = delete;
  CopiedAsk& operator=(const CopiedAsk&) = delete;

  Envelope* envelope() const { return envelope_; }

  // One of these two gives it its message.
  Status Decode(std::string_view message) {
    envelope_->flags |= Envelope::kBuilt;
    return wire_.decode(message, envelope_->message());
  }
  void TakeMessage() {
    wire_.move_message(original_.message(), envelope_->message());
    envelope_->flags |= Envelope::kBuilt;
  }
  void ReturnMessage() {
    if (const auto destroy = wire_.signature->destroy_message) destroy(original_.message());
    wire_.move_message(envelope_->message(), original_.message());
  }

  // Call these after the handler has returned, and the last two only if it has succeeded.
  const Status& status() const { return StatusInSlot(slot_.get()); }
  std::string EncodeReply() const {
    std::string bytes;
    wire_.encode_reply(slot_.get(), &bytes).IgnoreError();
    const WireForm& form = wire_.reply_form;
    if (!form.has_layout || form.schema->count == 0) return bytes;
    return JoinLayout({.layout = OwnLayout::Of(*form.schema).bytes(), .value = bytes});
  }
  void AnswerOriginal() {
    if (!original_.is_ask() || !ClaimReply(&original_)) return;
    wire_.move_reply(slot_.get(), original_.ask().slot);
    FinishReply(&original_);
  }

  void Done() override {
    ScheduledTurn* const turn = CurrentScheduledTurn();
    if (turn != nullptr && turn->ending != nullptr && turn->envelope == &original_) {
      RunHandlerEnding(*turn, envelope_, /*is_last=*/false);
    }
  }
  bool ReadsCauses() const override { return true; }
  bool MarksHandlerErrors() const override { return true; }

 private:
  const WireEntry& wire_;
  Envelope& original_;
  const std::unique_ptr<std::max_align_t[]> slot_;
  Envelope* const envelope_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_COPIED_ASK_H_
