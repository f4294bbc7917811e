#include "cluster/peer_calls.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace quern::admin {
namespace {

// Removes `stream "quern.admin" to ADDRESS: `, which means nothing to an operator.
Status WithoutStreamName(const Status& failure) {
  const std::string text(failure.message());
  const size_t end = text.find(": ");
  if (!text.starts_with("stream \"") || end == std::string::npos) return failure;
  return Status(failure.code(), text.substr(end + 2));
}

}  // namespace

void PeerCalls::Begin(Destination to, const v1::PeerRequest& request,
                      std::optional<remoting::ByteStream> stream) {
  Pending& call = calls_.emplace_back(Pending{
      {std::move(to), absl::UnavailableError("it has no gateway")}, request.SerializeAsString()});
  if (stream.has_value()) {
    call.began = SystemClock().Now();
    call.exchange.emplace(*std::move(stream), call.request, progress_);
  } else {
    TryNextAddress(call);
  }
  Continue(call);
}

void PeerCalls::TryNextAddress(Pending& call) {
  const std::vector<remoting::PeerAddress>& addresses = call.answer.from.addresses;
  if (call.tried == addresses.size()) return;
  call.answer.address = call.tried;
  call.exchange.emplace(streams_.StartOpen(addresses[call.tried++], kStreamName), call.request,
                        progress_);
}

void PeerCalls::Continue(Pending& call) {
  while (call.exchange.has_value()) {
    const std::optional<StatusOr<std::string>> bytes = call.exchange->Continue();
    if (!bytes.has_value()) return;
    const Duration took = call.exchange->arrived_at() - call.began;
    call.exchange.reset();
    v1::PeerResponse response;
    if (bytes->ok() && response.ParseFromString(**bytes)) {
      const auto there =
          std::chrono::duration<double, std::milli>(std::clamp(response.took_ms(), 0.0, 1e6));
      const Duration way = std::max(took - std::chrono::round<Duration>(there), Duration::zero());
      if (call.tried == 0) call.answer.round_trip = way;
      call.answer.response = std::move(response);
    } else if (absl::IsNotFound(bytes->status())) {
      call.answer.response =
          absl::UnavailableError("it has no admin port: it runs an older version, or is leaving");
    } else {
      call.answer.response = bytes->ok() ? absl::DataLossError("its answer is malformed")
                                         : WithoutStreamName(bytes->status());
    }
    const Status& outcome = call.answer.response.status();
    // UNAVAILABLE guarantees that the request has not run.
    if (absl::IsUnavailable(outcome) || (!outcome.ok() && call.tried == 0)) TryNextAddress(call);
  }
}

std::vector<PeerAnswer> PeerCalls::Await(Time deadline) && {
  for (;;) {
    for (Pending& call : calls_) Continue(call);
    const Duration left = deadline - SystemClock().Now();
    const bool is_open =
        std::ranges::any_of(calls_, [](const Pending& call) { return call.exchange.has_value(); });
    if (!is_open || left <= Duration::zero()) break;
    progress_->Wait(left);
  }
  std::vector<PeerAnswer> answers;
  for (Pending& call : calls_) {
    if (call.exchange.has_value())
      call.answer.response = absl::DeadlineExceededError("it has not answered in time");
    answers.push_back(std::move(call.answer));
  }
  return answers;
}

}  // namespace quern::admin
