#include "topic/actor_cursor.h"

#include <string>
#include <string_view>
#include <utility>

#include "local/channel_core.h"
#include "topic/subscription.h"

namespace quern::topic {

// The values of its channel only stand for the current message of the cursor.
class ActorCursor::FeedCourier final : public channel::Courier {
 public:
  FeedCourier(std::shared_ptr<ActorCursor> cursor, channel::ReceiveHandle handle)
      : cursor_(std::move(cursor)), handle_(std::move(handle)) {}
  ~FeedCourier() override { cursor_->EndFeed(); }
  FeedCourier(const FeedCourier&) = delete;
  FeedCourier& operator=(const FeedCourier&) = delete;

  Status Take() override {
    Status taken = handle_.Receive(&value_, nullptr, Duration::max(), kNever);
    has_taken_ = taken.ok();
    return taken;
  }
  Status Deliver(const AskOptions& options) override { return cursor_->Deliver(options); }
  void NoteIdle() override {
    if (std::exchange(has_taken_, false)) cursor_->TakeBack();
  }
  void Announce(ChannelClosed closed) override {
    cursor_->subscriber_.make_courier({}, cursor_->target())->Announce(std::move(closed));
  }

  const channel::ReceiveHandle& handle() const override { return handle_; }
  bool CanRepeat() const override { return true; }
  void* value() override { return &value_; }
  const Origin& origin() const override { return origin_; }

 private:
  const std::shared_ptr<ActorCursor> cursor_;
  const channel::ReceiveHandle handle_;
  const Origin origin_{};
  CursorCall value_;
  bool has_taken_ = false;
};

std::shared_ptr<ActorCursor> ActorCursor::MakeIfSuited(
    const SubscriberType& type, const internal::CellPtr<internal::Cell>& target,
    const SubscriptionOptions& options) {
  if (type.source == nullptr || IsDurable(options) || !target || !Suits(*target)) return nullptr;
  return std::make_shared<ActorCursor>(type, target, options);
}

std::unique_ptr<channel::Courier> ActorCursor::MakeCourier(channel::ReceiveHandle handle) {
  return std::make_unique<FeedCourier>(std::static_pointer_cast<ActorCursor>(shared_from_this()),
                                       std::move(handle));
}

internal::Envelope* ActorCursor::Lend() {
  SharedMessage* const message = current();
  return message == nullptr ? nullptr : message->envelope();
}

void ActorCursor::Postpone() {
  is_postponed_ = true;
  HandOver(Holder::kAnswer, std::nullopt);
}

void ActorCursor::Finish(const Status& result) {
  if (is_postponed_) [[unlikely]]
    return NoteLateAnswer(result);
  if (!result.ok()) [[unlikely]]
    return HandOver(Holder::kFeed, result);
  Advance();
}

// Once the feed holds the message, it may end the cursor.
void ActorCursor::HandOver(Holder holder, std::optional<Status> result) {
  const std::shared_ptr<Cursor> self = shared_from_this();
  bool has_feed = false;
  {
    const channel::SpinLockHolder lock(lock_);
    has_feed = has_feed_;
    if (has_feed) holder_ = holder;
    first_result_ = std::move(result);
  }
  if (has_feed) {
    CursorCall call;
    channel::Locked locked(*end().core);
    end().inbox.Put(&call, {}, locked);
  } else if (holder == Holder::kFeed) {
    Advance();
  }
}

[[gnu::noinline]] void ActorCursor::NoteLateAnswer(const Status& result) {
  const std::shared_ptr<Cursor> self = shared_from_this();
  is_postponed_ = false;
  bool has_feed = false;
  {
    const channel::SpinLockHolder lock(lock_);
    has_feed = has_feed_;
    holder_ = has_feed ? Holder::kFeed : Holder::kActor;
    first_result_ = result;
  }
  has_feed ? answers_.NotifyAll() : Advance();
}

// A stop does not end this wait, just as it does not end the ask of a feed.
Status ActorCursor::Deliver(const AskOptions& options) {
  std::optional<Status> result;
  const auto is_answered = [&] {
    const channel::SpinLockHolder lock(lock_);
    if (holder_ == Holder::kAnswer) return false;
    if (first_result_.has_value()) result = std::exchange(first_result_, std::nullopt);
    return true;
  };
  answers_.Await({}, kNever, is_answered, /*cancellable=*/false);
  return result.has_value() ? *std::move(result) : Ask(options);
}

void ActorCursor::TakeBack() {
  {
    const channel::SpinLockHolder lock(lock_);
    holder_ = Holder::kActor;
  }
  Advance();
}

void ActorCursor::EndFeed() {
  Halt();
  bool holds = false;
  {
    const channel::SpinLockHolder lock(lock_);
    has_feed_ = false;
    holds = holder_ == Holder::kFeed;
  }
  if (holds) TakeBack();
}

}  // namespace quern::topic
