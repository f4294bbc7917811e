#include "topic/remainder_sender.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "local/passing_errors.h"
#include "quern/channel/internal/subscription_moves.h"
#include "quern/channel/system_topics.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/system.h"
#include "topic/news_time.h"

namespace quern::topic {
namespace {

// The limit for the search for the next host, for the delivery in flight, and for each page.
constexpr Duration kStepTimeMax = std::chrono::seconds(30);
// After the stop of the actors has begun, this limit applies to all that is left.
constexpr Duration kHurryTime = std::chrono::seconds(2);
constexpr Duration kShortPause = std::chrono::milliseconds(100);
constexpr Duration kKeepAliveEvery = std::chrono::seconds(1);
constexpr size_t kPageBytes = 1U << 20;  // one message may exceed it

struct SendRemainder {};
struct RunnerApi : Protocol<void(SendRemainder)> {};

// Returns the value that `reader` has taken, or nothing if it cannot be encoded.
std::optional<SpooledMessage> Respool(const channel::Courier& reader, const TopicType& type) {
  std::string bytes;
  if (!reader.Encode(&bytes)) return std::nullopt;
  if (!type.has_header) {
    const internal::Sign sign = internal::SignBeside(type.message.sign, bytes);
    return SpooledMessage{.value = std::move(bytes), .sign = sign};
  }
  TravellingMessage message;
  if (!Codec<TravellingMessage>::Decode(bytes, &message).ok()) return std::nullopt;
  return SpooledMessage{.topic = std::move(message.header.topic),
                        .node = std::move(message.header.node),
                        .value = std::move(message.value),
                        .sign = message.sign,
                        .log_sequence = message.header.sequence};
}

Remainder PageOf(const Remainder& whole, size_t first) {
  Remainder page{.id = whole.id};
  size_t next = first;
  for (size_t bytes = 0; next < whole.messages.size() && bytes < kPageBytes; ++next) {
    bytes += page.messages.emplace_back(whole.messages[next]).bytes();
  }
  if (next < whole.messages.size()) return page;
  page.cut = whole.cut;
  page.lost = whole.lost;
  page.interruptions = whole.interruptions;
  page.is_complete = true;
  return page;
}

// Returns an error if the messages cannot follow a subscription that still exists.
Status OutcomeOf(const StatusOr<RemainderReceipt>& receipt) {
  if (!receipt.ok() || receipt->is_awaited || receipt->is_unsubscribed) return receipt.status();
  return absl::AbortedError("the next host has continued without them");
}

}  // namespace

class RemainderSender::Runner : public Actor<RunnerApi> {
 public:
  explicit Runner(std::shared_ptr<RemainderSender> sender) : sender_(std::move(sender)) {}

  void OnStart() { Self().Tell(SendRemainder{}); }
  void On(const SendRemainder& /*send*/, Context& context) {
    Finish();
    context.Stop();
  }
  void OnStop() { Finish(); }

 private:
  void Finish() {
    if (sender_ == nullptr) return;
    auto& moves = sender_->parts_.system.Service<SubscriptionMoves>();
    const uint64_t dropped = sender_->Run();
    sender_->parts_.run.reset();
    sender_.reset();
    moves.End(dropped);
  }

  std::shared_ptr<RemainderSender> sender_;  // the arguments of an actor are copied
};

void RemainderSender::Start(std::unique_ptr<RemainderSender> sender, Ref<SubscriptionsApi> grain,
                            uint64_t home_term) {
  System& system = sender->parts_.system;
  sender->grain_ = std::move(grain);
  sender->home_term_ = home_term;
  auto& moves = system.Service<SubscriptionMoves>();
  moves.Begin();
  const std::shared_ptr<RemainderSender> shared = std::move(sender);
  if (!system.SpawnUnnamed<Runner>(internal::CauseReaderOptions(), shared).ok()) {
    moves.End(shared->parts_.run->reader->handle().size());
  }
}

uint64_t RemainderSender::Run() {
  const StatusOr<RemainderReceipt> next = Ask({.id = parts_.id}, 0);
  const bool is_awaited = next.ok() && next->is_awaited;
  if (is_awaited) AwaitPublishers(next->home_term);
  AwaitDelivery(is_awaited);
  uint64_t dropped = 0;
  Status sent = OutcomeOf(next);
  for (const Remainder& remainder : Close(&dropped)) {
    if (is_awaited && sent.ok()) sent = Send(remainder);
    if (!sent.ok()) dropped += remainder.messages.size();
  }
  if (dropped != 0) {
    parts_.system.logger().Log(LogLevel::kWarn,
                               "the subscription of a grain may have lost messages in a move",
                               {{"subscriber", parts_.run->target},
                                {"pattern", parts_.pattern},
                                {"messages", dropped},
                                {"why", sent.ok() ? "a delivery has not ended" : sent.ToString()}});
  }
  return dropped;
}

// Streams that have waited for a kBlock subscription have messages that the next host does not get.
void RemainderSender::AwaitPublishers(uint64_t next_home_term) {
  Pause(next_home_term == home_term_ ? kNewsTime : kForeignNewsTime);
  Spool& spool = *parts_.run->spool;
  if (!spool.IsFull()) return;
  spool.Unblock();
  const Time until = context_.DeadlineAfter(kNewsTime);
  for (size_t size = 0; std::exchange(size, spool.size()) != spool.size();) {
    if (context_.Now() >= until) return;
    Pause(kShortPause);
  }
}

// The next host must not overtake the delivery in flight. It waits for as long as it gets pages.
void RemainderSender::AwaitDelivery(bool is_awaited) {
  PlainRun& run = *parts_.run;
  const Time until = context_.DeadlineAfter(kStepTimeMax);
  while (!hurries_ && context_.Now() < until) {
    const channel::WaitEnd end = run.changes.Await(
        context_, context_.DeadlineAfter(kKeepAliveEvery), [&] { return !run.delivers; });
    if (end == channel::WaitEnd::kWoken) return;
    if (end == channel::WaitEnd::kCancelled) return Hurry();
    if (is_awaited) is_awaited = Ask({.id = parts_.id}, 0).ok();
  }
}

std::vector<Remainder> RemainderSender::Close(uint64_t* dropped) {
  PlainRun& run = *parts_.run;
  parts_.feed.Stop();
  run.changes.Await(
      context_, context_.DeadlineAfter(kHurryTime), [&] { return run.has_ended.load(); },
      /*cancellable=*/false);
  std::vector<Remainder> remainders = run.spool->TakeRemainders();
  Remainder& own = remainders.back();
  const size_t buffered = run.reader->handle().size();
  std::vector<SpooledMessage> messages;
  while (run.has_ended && run.reader->handle().size() > 0 && run.reader->Take().ok()) {
    if (auto message = Respool(*run.reader, parts_.type)) messages.push_back(*std::move(message));
  }
  *dropped = buffered - std::min(buffered, messages.size()) + (run.was_cancelled ? 1 : 0);
  if (run.has_ended) run.reader.reset();
  std::ranges::move(own.messages, std::back_inserter(messages));
  own.messages = std::move(messages);
  own.id = parts_.id;
  own.interruptions += parts_.system.topics().losses().interruptions - parts_.hub_interruptions +
                       (*dropped != 0 ? 1 : 0);
  return remainders;
}

// If the next host moves, too, its successor asks for the first page again.
Status RemainderSender::Send(const Remainder& remainder) {
  for (uint64_t first = 0;;) {
    const StatusOr<RemainderReceipt> receipt = Ask(PageOf(remainder, first), first);
    if (!receipt.ok() || !receipt->is_awaited || receipt->is_complete) return OutcomeOf(receipt);
    if (receipt->received == first) return absl::InternalError("the next host takes no page");
    first = receipt->received;
  }
}

StatusOr<RemainderReceipt> RemainderSender::Ask(Remainder page, uint64_t first) {
  const RemainderPage message{parts_.pattern, parts_.type.message.wire_name(), first,
                              std::move(page)};
  const Time until = context_.DeadlineAfter(kStepTimeMax);
  for (;;) {
    const Duration left = std::min(until, deadline_) - context_.Now();
    if (left <= Duration::zero()) return absl::DeadlineExceededError("no next host has answered");
    StatusOr<RemainderReceipt> receipt =
        grain_.Ask(message, {.timeout = left, .uninterruptible = hurries_});
    const Status& error = receipt.status();
    if (!channel::MayPass(error) || channel::NeedsNewerProgram(error)) return receipt;
    absl::IsCancelled(error) && !hurries_ ? Hurry() : Pause(kShortPause);
  }
}

void RemainderSender::Pause(Duration pause) const {
  channel::Parker(context_).Park(context_.DeadlineAfter(pause), /*cancellable=*/false);
}

void RemainderSender::Hurry() {
  hurries_ = true;
  deadline_ = context_.DeadlineAfter(kHurryTime);
}

}  // namespace quern::topic
