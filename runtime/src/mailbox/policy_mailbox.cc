#include "mailbox/policy_mailbox.h"

#include <cstdint>
#include <exception>
#include <utility>

#include "base/describe_exception.h"
#include "mailbox/mailbox_queues.h"
#include "mailbox/queue_faults.h"
#include "messaging/envelope_extra.h"

namespace quern {

QueuedMessage& QueuedMessage::operator=(QueuedMessage&& other) noexcept {
  std::swap(envelope_, other.envelope_);
  std::swap(priority_, other.priority_);
  return *this;
}

QueuedMessage::~QueuedMessage() {
  if (envelope_ == nullptr || internal::QueueFaults::Keep(envelope_)) return;
  internal::DropEnvelope(envelope_,
                         absl::ResourceExhaustedError("the mailbox has dropped the message"));
}

uint64_t QueuedMessage::sender_id() const { return internal::SenderIdOf(*envelope_); }

MailboxOptions BoundedMailbox(size_t capacity, WhenFull when_full) {
  return {.kind = MailboxOptions::Kind::kBounded, .when_full = when_full, .capacity = capacity};
}

MailboxOptions PriorityMailbox(PriorityFunction priority, size_t capacity, WhenFull when_full) {
  return {.kind = MailboxOptions::Kind::kPriority,
          .when_full = when_full,
          .capacity = capacity,
          .priority = std::move(priority)};
}

MailboxOptions FairMailbox(size_t capacity) {
  return {.kind = MailboxOptions::Kind::kFair, .capacity = capacity};
}

namespace internal {
namespace {

// Returns the kind of mailbox. If `options` name none, the fields that are set select it, so that a
// capacity alone is a bound.
MailboxOptions::Kind KindOf(const MailboxOptions& options) {
  using Kind = MailboxOptions::Kind;
  if (options.kind != Kind::kUnbounded) return options.kind;
  if (options.custom) return Kind::kCustom;
  if (options.priority) return Kind::kPriority;
  return options.capacity != 0 ? Kind::kBounded : Kind::kUnbounded;
}

StatusOr<std::unique_ptr<MailboxQueue>> MakeCustomQueue(const MailboxOptions& options) {
  std::unique_ptr<MailboxQueue> queue;
  const std::exception_ptr thrown = Caught([&] {
    if (options.custom) queue = options.custom();
  });
  if (thrown != nullptr) return DescribeException(thrown, "the constructor of a custom mailbox");
  if (queue != nullptr) return queue;
  return absl::InvalidArgumentError("a custom mailbox needs a function that creates its queue");
}

StatusOr<std::unique_ptr<MailboxQueue>> MakeQueue(const MailboxOptions& options) {
  switch (KindOf(options)) {
    case MailboxOptions::Kind::kUnbounded:
      break;
    case MailboxOptions::Kind::kBounded:
      if (options.capacity == 0) {
        return absl::InvalidArgumentError("a bounded mailbox needs a capacity of at least 1");
      }
      return std::make_unique<BoundedQueue>(options.capacity, options.when_full);
    case MailboxOptions::Kind::kPriority:
      if (!options.priority) {
        return absl::InvalidArgumentError(
            "a priority mailbox needs a function that returns the priority of a message");
      }
      if (options.when_full == WhenFull::kDropOldest) {
        return absl::InvalidArgumentError(
            "a priority mailbox cannot drop its oldest message: use WhenFull::kDropNewest, which "
            "drops the least urgent one");
      }
      return std::make_unique<PriorityQueue>(options.capacity, options.when_full);
    case MailboxOptions::Kind::kFair:
      return std::make_unique<FairQueue>(options.capacity);
    case MailboxOptions::Kind::kCustom:
      return MakeCustomQueue(options);
  }
  return nullptr;
}

// Returns true for a tick or a pipe's result that the cell `owner` has sent to itself. A tick
// belongs to its timer until its handler begins, so until then it is always in the mailbox of its
// own cell.
bool IsOwn(const Envelope& envelope, uint64_t owner) {
  const EnvelopeExtra* extra = FindExtra(envelope);
  if (extra == nullptr) return false;
  return (extra->timer != 0 && !extra->tick_begun) ||
         (extra->own_result && extra->sender.actor_id == owner);
}

// Returns the next message. After an exception it tries again, as long as the queue shrinks or once
// more. A queue that keeps throwing counts as empty until the next message arrives.
QueuedMessage Dequeue(MailboxQueue& queue) {
  QueuedMessage next;
  size_t left = SIZE_MAX;
  while (!QueueFaults::Try([&] { next = queue.Dequeue(); }) && queue.size() < left) {
    left = queue.size();
  }
  return next;
}

}  // namespace

StatusOr<std::unique_ptr<PolicyMailbox>> PolicyMailbox::Make(const MailboxOptions& options) {
  auto queue = MakeQueue(options);
  if (!queue.ok()) return queue.status();
  if (*queue == nullptr) return nullptr;
  return std::unique_ptr<PolicyMailbox>(new PolicyMailbox(*std::move(queue), options));
}

PolicyMailbox::Offered PolicyMailbox::Offer(Envelope* envelope, Time arrived, uint64_t owner) {
  QueuedMessage message(envelope);
  bool failed = priority_ && !QueueFaults::Try([&] { message.priority_ = priority_(message); });
  absl::MutexLock lock(&mutex_);
  ++counts_.sent;
  // A measured message may have been dropped, and this one may have its memory: forget it.
  if (arrived != kNever || envelope == timed_) {
    timed_ = arrived != kNever ? envelope : nullptr;
    timed_since_ = arrived;
  }
  if (closed_) {
    ++counts_.dropped[static_cast<size_t>(DeadLetterReason::kStopped)];
    return {TellResult::kStopped, false, std::exchange(message.envelope_, nullptr),
            DeadLetterReason::kStopped};
  }
  // Afterwards `message` is the one without room, if there is one.
  MailboxQueue& queue = *queue_;
  if (!failed) failed = !QueueFaults::Try([&] { message = queue.Enqueue(std::move(message)); });
  // A queue that throws has usually destroyed the message, but it may have kept it.
  if (failed && QueueFaults::TakeBack(envelope)) message.envelope_ = envelope;
  Envelope* const dropped = std::exchange(message.envelope_, nullptr);
  const bool refused = dropped == envelope;
  Offered offered;
  if (dropped != nullptr && IsOwn(*dropped, owner)) {
    // If the queue drops its oldest message, nothing is ahead of that one. A message that was
    // refused or dropped as the newest is behind all others.
    const bool first = !refused && drops_oldest_;
    own_.push_back({dropped, counts_.taken + (first ? 0 : queue_->size() + own_.size())});
  } else if (dropped != nullptr) {
    offered.dropped = dropped;
    offered.reason = failed    ? DeadLetterReason::kFailed
                     : refused ? DeadLetterReason::kFull
                               : DeadLetterReason::kDropped;
    ++counts_.dropped[static_cast<size_t>(offered.reason)];
    if (refused) offered.result = failed ? TellResult::kUnreachable : TellResult::kFull;
  }
  if (offered.result == TellResult::kAccepted) offered.wake = std::exchange(drained_, false);
  return offered;
}

Envelope* PolicyMailbox::Take(Time* arrived) {
  absl::MutexLock lock(&mutex_);
  if (!own_.empty() && (own_.front().taken <= counts_.taken || queue_->size() == 0)) {
    Envelope* const own = own_.front().envelope;
    own_.pop_front();
    ++counts_.taken;
    return own;
  }
  QueuedMessage next = Dequeue(*queue_);
  if (!next) {
    drained_ = true;
    return nullptr;
  }
  ++counts_.taken;
  if (next.envelope_ == timed_) {
    if (arrived != nullptr) *arrived = timed_since_;
    timed_ = nullptr;
  }
  return std::exchange(next.envelope_, nullptr);
}

std::vector<Envelope*> PolicyMailbox::Close(bool routed_again) {
  std::vector<Envelope*> waiting;
  absl::MutexLock lock(&mutex_);
  closed_ = true;
  while (QueuedMessage next = Dequeue(*queue_)) {
    waiting.push_back(std::exchange(next.envelope_, nullptr));
  }
  for (const Own& own : std::exchange(own_, {})) waiting.push_back(own.envelope);
  constexpr auto kStopped = static_cast<size_t>(DeadLetterReason::kStopped);
  (routed_again ? counts_.taken : counts_.dropped[kStopped]) += waiting.size();
  return waiting;
}

bool PolicyMailbox::empty() const {
  absl::MutexLock lock(&mutex_);
  return queue_->size() == 0 && own_.empty();
}

MailboxCounts PolicyMailbox::counts() const {
  absl::MutexLock lock(&mutex_);
  MailboxCounts counts = counts_;
  counts.queued = queue_->size() + own_.size();
  // The messages that a custom queue has destroyed are the difference.
  uint64_t known = counts.taken + counts.queued;
  for (uint64_t dropped : counts.dropped) known += dropped;
  counts.dropped[static_cast<size_t>(DeadLetterReason::kDropped)] += counts.sent - known;
  return counts;
}

}  // namespace internal
}  // namespace quern
