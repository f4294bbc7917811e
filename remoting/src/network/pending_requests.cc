#include "network/pending_requests.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "quern/remoting/limits.h"

namespace quern::remoting {
namespace {

constexpr char kStoppedBeforeSending[] = "this node stopped before it sent the message";

// Returns the result of `take`, which runs under the lock.
template <typename Take>
auto Locked(ShortLock* lock, Take take) {
  const HolderIfAny holder(lock);
  return take();
}

template <typename Reply, typename Ended>
void EndEach(std::vector<Ended> ended, const Status& unsent, const Status& unknown) {
  for (Ended& request : ended) {
    Reply reply{request.sent ? unknown : unsent};
    request.done(reply);
  }
}

}  // namespace

uint64_t PendingRequests::Add(OutboundAsk&& ask) {
  if (ask.deadline > latest_) latest_ = clock_.Now() + limits::kDeadlineMax;
  const uint64_t id =
      asks_.Add(std::min(ask.deadline, latest_), {std::move(ask.done), ask.direct}, ask.number);
  if (refuses_asks_) {
    FailAsk(id, absl::UnavailableError(kStoppedBeforeSending));
  } else if (asks_.size() > limits::kRequestsOutstandingMax) {
    FailAsk(id, absl::ResourceExhaustedError(
                    "too many asks of this node await a reply; try again later"));
  }
  return id;
}

void PendingRequests::Add(OutboundSystem& message) {
  if (!message.done) return;
  message.request_id = calls_.Add(message.deadline, std::exchange(message.done, nullptr));
}

[[gnu::noinline]] void PendingRequests::FailAsk(uint64_t request_id, const Status& status) {
  if (auto done = asks_.TakeUnsent(request_id)) {
    EndSoon([done = *std::move(done), reply = UserReply{status}]() mutable { done(reply); });
  }
}

void PendingRequests::FailCall(uint64_t request_id, const Status& status) {
  if (auto done = calls_.TakeUnsent(request_id)) {
    EndSoon([done = *std::move(done), status] { done(status); });
  }
}

[[gnu::noinline]] void PendingRequests::EndSoon(absl::AnyInvocable<void()> end) {
  failed_.push_back(std::move(end));
  if (failed_.size() == 1) executor_.Post(lifetime_.Guard([this] { EndFailed(); }));
}

void PendingRequests::EndFailed() {
  auto failed = Locked(lock_, [this] { return std::exchange(failed_, {}); });
  for (auto& end : failed) end();
}

// One timer serves the earliest of all deadlines. It is only set again when an earlier one is
// added, so asks with equal timeouts set it about once per timeout.
void PendingRequests::ArmDeadline() {
  const Time next = std::min(asks_.next_deadline(), calls_.next_deadline());
  if (next >= deadline_armed_) return;
  if (deadline_timer_ != 0) executor_.Cancel(deadline_timer_);
  deadline_armed_ = next;
  deadline_timer_ =
      executor_.PostAfter(next - clock_.Now(), lifetime_.Guard([this] { EndExpired(); }));
}

void PendingRequests::EndExpired() {
  const Time now = clock_.Now();
  auto [asks, calls] = Locked(lock_, [&] {
    deadline_timer_ = 0;
    deadline_armed_ = kNever;
    std::pair expired(asks_.TakeExpired(now), calls_.TakeExpired(now));
    ArmDeadline();
    return expired;
  });
  const Status unsent =
      absl::UnavailableError("the deadline passed before the message could be sent");
  const Status unknown =
      absl::DeadlineExceededError("no reply arrived before the deadline: outcome unknown");
  EndEach<UserReply>(std::move(asks), unsent, unknown);
  EndEach<StatusOr<SystemBody>>(std::move(calls), unsent, unknown);
}

void PendingRequests::OnReply(uint64_t channel, uint64_t request_id, UserReply& reply) {
  std::optional<AskDone> done = asks_.Take(request_id, channel);
  if (!done.has_value()) return;
  if (lock_ != nullptr && !(done->direct && reply.status.ok())) {
    return EndSoon(
        [done = *std::move(done), reply = std::exchange(reply, {})]() mutable { done(reply); });
  }
  const ReleaserIfAny unlocked(lock_);
  (*done)(reply);
  done.reset();
}

void PendingRequests::OnReply(uint64_t channel, uint64_t request_id, StatusOr<SystemBody> reply) {
  if (auto done = calls_.Take(request_id, channel)) (*done)(std::move(reply));
}

void PendingRequests::EndChannel(uint64_t channel, const Status& unsent, const Status& unknown,
                                 uint64_t read) {
  EndEach<UserReply>(Locked(lock_, [&] { return asks_.TakeChannel(channel, read); }), unsent,
                     unknown);
  EndEach<StatusOr<SystemBody>>(calls_.TakeChannel(channel), unsent, unknown);
}

void PendingRequests::EndAll() {
  const Status unsent = absl::UnavailableError(kStoppedBeforeSending);
  const Status unknown =
      absl::DeadlineExceededError("this node stopped before the reply arrived: outcome unknown");
  Locked(lock_, [this] { refuses_asks_ = true; });
  EndFailed();
  EndEach<UserReply>(Locked(lock_, [this] { return asks_.TakeAll(); }), unsent, unknown);
  EndEach<StatusOr<SystemBody>>(calls_.TakeAll(), unsent, unknown);
}

}  // namespace quern::remoting
