#include "jetstream_pulls.h"

#include <algorithm>
#include <climits>
#include <utility>

#include <absl/strings/str_cat.h>

#include "jetstream_limits.h"

namespace quern::jetstream {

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

// With both no_wait and expires, the server waits for the first message, sends what it has, and then
// the status 408 (server/consumer.go, processNextMsgRequest).
void Pulls::Pull(const CallPtr& call, const PullerPtr& puller, size_t count, Duration wait,
                 std::function<void(std::vector<StoredRecord>)> done) {
  wait = std::clamp(wait, kPullWaitMin, kPullWaitMax);
  puller->call = call;
  puller->count = std::min(count, durable_limits::kBatchMax);
  puller->done = std::move(done);
  puller->timer = client_.After(wait + kRequestTimeout, [this, puller] {
    End(puller, absl::UnavailableError("the server does not answer"));
  });
  client_.Publish("$JS.API.CONSUMER.MSG.NEXT." + puller->consumer, puller->inbox,
                  absl::StrCat(R"({"no_wait":true,"batch":)", puller->count, R"(,"expires":)",
                               wait.count(), "}"));
}

void Pulls::OnMessage(const PullerPtr& puller, const cluster::NatsClient::Message& message) {
  if (puller->call == nullptr) return Drop(puller);
  const std::optional<AckSubject> facts = ParseAckSubject(message.reply);
  if (!facts.has_value()) {
    if (message.status == "408" || message.status == "404") return End(puller, absl::OkStatus());
    return End(puller, absl::UnavailableError("JetStream ends a pull with the status " +
                                              Token(message.status.substr(0, 3))));
  }
  if (puller->is_reader && facts->delivery != ++puller->deliveries) {
    return End(puller, absl::UnavailableError("a record was lost on its way"));
  }
  StoredRecord& stored = puller->records.emplace_back(DecodeRecord(message.payload));
  stored.sequence = facts->sequence;
  stored.stored_at = facts->stored_at;
  if (!puller->is_reader) {
    stored.tries = static_cast<int>(std::min<uint64_t>(facts->tries, INT_MAX));
    stored.lease = message.reply;
  }
  if (puller->records.size() == puller->count) End(puller, absl::OkStatus());
}

void Pulls::End(const PullerPtr& puller, const Status& why) {
  const CallPtr call = std::exchange(puller->call, nullptr);
  const auto done = std::exchange(puller->done, nullptr);
  std::vector<StoredRecord> records = std::exchange(puller->records, {});
  client_.Cancel(puller->timer);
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
  for (const auto& [inbox, puller] : std::map(open_)) {
    if (puller->call == nullptr) {
      Drop(puller);
    } else {
      End(puller, absl::UnavailableError("the connection has ended"));
    }
  }
}

// The server gives nothing to a pull whose inbox has no subscriber (consumer.go, nextWaiting).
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
}

}  // namespace quern::jetstream
