#include "jetstream_pulls.h"

#include <algorithm>
#include <climits>
#include <utility>

#include <absl/strings/str_cat.h>

#include "jetstream_limits.h"
#include "quern/support/backoff.h"

namespace quern::jetstream {
namespace {

size_t BytesMax(const cluster::NatsClient& client) {
  return std::max(kPullBytesMax, client.payload_bytes_max() + durable_limits::kRecordOverheadBytes);
}

}  // namespace

PullerPtr Pulls::Reuse(const CallPtr& call, const std::string& key) {
  const auto found = kept_.find(key);
  if (found == kept_.end()) return nullptr;
  PullerPtr puller = std::move(kept_.extract(found).mapped());
  puller->key.clear();
  client_.Cancel(puller->timer);
  Lend(call, puller);
  return puller;
}

PullerPtr Pulls::Open(const CallPtr& call, std::string consumer, bool is_reader) {
  auto puller = std::make_shared<Puller>();
  puller->consumer = std::move(consumer);
  puller->is_reader = is_reader;
  puller->inbox =
      client_.OpenInbox([this, puller](const auto& message) { OnMessage(puller, message); });
  open_[puller->inbox] = puller;
  Lend(call, puller);
  return puller;
}

void Pulls::Lend(const CallPtr& call, const PullerPtr& puller) {
  call->release = [this, puller] { Drop(puller); };
}

// The count is chosen so that max_bytes rarely ends the pull: if the job that does not fit is a
// redelivery, nats-server 2.9 counts a try for it (loopAndGatherMsgs).
void Pulls::Pull(const CallPtr& call, const PullerPtr& puller, size_t count, Duration wait,
                 std::function<void(std::vector<StoredRecord>)> done) {
  wait = std::clamp(wait, kPullWaitMin, kPullWaitMax);
  puller->call = call;
  const size_t fitting =
      BytesMax(client_) / (puller->record_bytes + durable_limits::kRecordOverheadBytes);
  puller->count =
      call->pulls_one ? 1 : std::min({count, calls_.batch_max(), std::max<size_t>(fitting, 1)});
  puller->done = std::move(done);
  if (!congestion_.LastsAt(clock_.Now())) return Send(puller, wait);
  puller->timer = client_.After(wait + kRequestTimeout, [this, puller] {
    End(puller, absl::UnavailableError("the link to the server is too slow for all its readers"));
  });
  waiting_.push_back(puller);
  BeginTurn();
}

void Pulls::BeginTurn() {
  if (turn_ != nullptr || waiting_.empty()) return;
  turn_ = std::move(waiting_.front());
  waiting_.pop_front();
  turn_began_ = clock_.Now();
  turn_->count = std::min(turn_->count, congestion_.RecordsPerTurn());
  client_.Cancel(turn_->timer);
  Send(turn_, kPullWaitMin);
}

void Pulls::EndTurn(const PullerPtr& puller) {
  std::erase(waiting_, puller);
  if (puller != turn_) return;
  turn_ = nullptr;
  BeginTurn();
}

// With both no_wait and expires, the server waits for the first message, sends what it has, and then
// the status 408 (server/consumer.go, processNextMsgRequest).
void Pulls::Send(const PullerPtr& puller, Duration wait) {
  puller->expires = TimeAfter(clock_.Now(), wait);
  puller->timer = client_.After(wait + kRequestTimeout, [this, puller] {
    congestion_.OnDelay(clock_.Now());
    End(puller, absl::UnavailableError("the server does not answer"));
  });
  client_.Publish(
      "$JS.API.CONSUMER.MSG.NEXT." + puller->consumer, puller->inbox,
      absl::StrCat(R"({"no_wait":true,"batch":)", puller->count, R"(,"expires":)", wait.count(),
                   R"(,"max_bytes":)", puller->count == 1 ? 0 : BytesMax(client_), "}"));
}

void Pulls::OnMessage(const PullerPtr& puller, const cluster::NatsClient::Message& message) {
  if (std::exchange(puller->status_may_follow, false) && message.status == "409") return;
  if (puller->call == nullptr) return Drop(puller);
  const std::optional<AckSubject> facts = ParseAckSubject(message.reply);
  if (!facts.has_value()) return OnStatus(puller, message.status);
  if (puller->is_reader && facts->delivery != ++puller->deliveries) {
    return End(puller, absl::UnavailableError("a record was lost on its way"));
  }
  puller->record_bytes =
      std::max(puller->records.empty() ? 0 : puller->record_bytes, message.payload.size());
  puller->early_ends = 0;
  const Time now = clock_.Now();
  congestion_.OnRecord(message.payload.size(), now);
  const bool is_large =
      puller->record_bytes * (puller->records.size() + 1) > kCongestedPullBytes / 2;
  if (puller == turn_ && is_large) congestion_.OnTurn(turn_began_, now, calls_.round_trip());
  StoredRecord& stored = puller->records.emplace_back(DecodeRecord(message.payload));
  stored.sequence = facts->sequence;
  stored.stored_at = facts->stored_at;
  if (!puller->is_reader) {
    stored.tries = static_cast<int>(std::min<uint64_t>(facts->tries, INT_MAX));
    stored.lease = EncodeLease(message.reply, now);
  }
  if (puller->records.size() < puller->count) return;
  puller->status_may_follow = puller->count > 1;
  End(puller, absl::OkStatus());
}

// After records, 409 says that the next one exceeds max_bytes.
void Pulls::OnStatus(const PullerPtr& puller, std::string_view status) {
  if (status == "408" || status == "404" || (status == "409" && !puller->records.empty())) {
    return puller->records.empty() ? EndEmpty(puller) : End(puller, absl::OkStatus());
  }
  std::string why = "JetStream ends a pull with the status " + Token(status.substr(0, 3));
  if (status == "409") {
    puller->call->pulls_one = true;
    why += ": its consumer was deleted, has a new leader, or has reached one of its limits";
  }
  End(puller, absl::UnavailableError(why));
}

// The server answers 408 at once if the waiting pulls ask for more than it has (consumer.go,
// processNextMsgRequest). That lasts while a consumer is paused or at its max_ack_pending, so a
// series of such answers is slowed down.
void Pulls::EndEmpty(const PullerPtr& puller) {
  constexpr support::Backoff kBackoff(kEmptyPullPauseMin, kEmptyPullPauseMax);
  const Duration left = puller->expires - clock_.Now();
  puller->early_ends = left > kPullWaitMin ? puller->early_ends + 1 : 0;
  if (puller->early_ends < 2) return End(puller, absl::OkStatus());
  const Duration pause = std::min(kBackoff.At(puller->early_ends - 2), left);
  client_.Cancel(puller->timer);
  puller->timer = client_.After(pause, [this, puller] { End(puller, absl::OkStatus()); });
}

void Pulls::End(const PullerPtr& puller, const Status& why) {
  const CallPtr call = std::exchange(puller->call, nullptr);
  const auto done = std::exchange(puller->done, nullptr);
  std::vector<StoredRecord> records = std::exchange(puller->records, {});
  client_.Cancel(puller->timer);
  EndTurn(puller);
  if (!why.ok()) Drop(puller);
  if (why.ok() || !records.empty()) return done(std::move(records));
  calls_.Failed(call, why);
}

void Pulls::Keep(const CallPtr& call, const PullerPtr& puller, std::string key) {
  if (!open_.contains(puller->inbox) || kept_.size() >= kIdlePullersMax) return;
  call->release = nullptr;
  puller->key = key;
  puller->timer = client_.After(kPullerIdleTime, [this, puller] { Drop(puller); });
  kept_.emplace(std::move(key), puller);
}

bool Pulls::Interrupt(const CallPtr& call) {
  const auto found = std::ranges::find_if(open_, [&](const auto& entry) {
    return entry.second->call == call && !entry.second->records.empty();
  });
  if (found == open_.end()) return false;
  End(PullerPtr(found->second), absl::UnavailableError("the call was cancelled"));
  return true;
}

void Pulls::DropAll() {
  congestion_.OnDelay(clock_.Now());
  waiting_.clear();
  for (const auto& [inbox, puller] : std::map(open_)) {
    if (puller->call == nullptr) {
      Drop(puller);
    } else {
      End(puller, absl::UnavailableError("the connection has ended"));
    }
  }
}

// The server gives nothing to a pull whose inbox has no subscriber (consumer.go, nextWaiting). A
// wildcard of another client counts as one, and a job that it gets returns after its visibility.
void Pulls::Drop(const PullerPtr& puller) {
  if (open_.erase(puller->inbox) == 0) return;
  const auto [first, last] = kept_.equal_range(puller->key);
  const auto kept = std::find_if(first, last, [&](auto& entry) { return entry.second == puller; });
  if (kept != last) kept_.erase(kept);
  client_.Cancel(puller->timer);
  client_.CloseInbox(puller->inbox);
  if (puller->is_reader) client_.Publish("$JS.API.CONSUMER.DELETE." + puller->consumer, "", "");
  puller->call = nullptr;
  puller->done = nullptr;
  EndTurn(puller);
}

}  // namespace quern::jetstream
