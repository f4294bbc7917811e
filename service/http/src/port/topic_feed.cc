#include "port/topic_feed.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <absl/strings/str_cat.h>

#include "port/open_streams.h"
#include "quern/runtime/internal/json_text.h"
#include "quern/runtime/internal/start_thread.h"

namespace quern::http {
namespace {

constexpr Duration kLossLookEvery = std::chrono::milliseconds(500);

// The feed waits for the streams after so many bytes, or 64 events. Its subscription then drops messages.
constexpr size_t kEventBatchBytes = 256 << 10;
constexpr size_t kEventBytesMin = kEventBatchBytes / 64;

}  // namespace

TopicFeed::TopicFeed(Parts parts, size_t pattern, std::string name,
                     internal::EncodedSubscriber subscriber, PlainJson json)
    : parts_(std::move(parts)),
      pattern_(pattern),
      name_(std::move(name)),
      subscriber_(std::move(subscriber)),
      json_(std::move(json)),
      of_hub_(parts_.topics.losses()) {}

StatusOr<std::unique_ptr<TopicFeed>> TopicFeed::Start(Parts parts, const ExposedApi& api,
                                                      size_t pattern) {
  const internal::ExposedPart& part = *api.topics()[pattern];
  StatusOr<PlainJson> json = PlainJson::For(part.form);
  if (!json.ok()) return json.status();
  StatusOr<internal::EncodedSubscriber> subscriber = part.subscribe(parts.topics, part.name);
  if (!subscriber.ok()) return subscriber.status();
  std::unique_ptr<TopicFeed> feed(new TopicFeed(std::move(parts), pattern, part.name,
                                                *std::move(subscriber), *std::move(json)));
  Status started = internal::StartThread("an exposed topic", feed->thread_,
                                         [self = feed.get()] { self->Read(); });
  if (!started.ok()) return started;
  return feed;
}

TopicFeed::~TopicFeed() {
  subscriber_.close();
  if (thread_.joinable()) thread_.join();
}

// The stats do not say which subscription is this one, so the losses of one with the same pattern count too.
bool TopicFeed::HasLost(const TopicHeader* next) {
  const Topics::Losses now = parts_.topics.losses();
  const bool was_interrupted =
      std::exchange(of_hub_.interruptions, now.interruptions) != now.interruptions;
  if (next != nullptr) return std::exchange(lost_, next->lost) != next->lost || was_interrupted;
  if (std::exchange(of_hub_.lost, now.lost) == now.lost) return was_interrupted;
  uint64_t lost = 0;
  for (const TopicStats::Subscription& subscription : parts_.topics.Stats().subscriptions) {
    if (subscription.pattern == name_ && subscription.name.empty()) lost += subscription.lost;
  }
  return (std::exchange(lost_by_namesakes_, lost) != lost && lost != lost_) || was_interrupted;
}

void TopicFeed::Read() {
  for (;;) {
    const StatusOr<TopicMessage<std::string>> message = subscriber_.receive(kLossLookEvery);
    if (!message.ok() && !absl::IsDeadlineExceeded(message.status())) return;
    if (HasLost(message.ok() ? &*message : nullptr)) Send("", kLostEvent);
    const auto listens = [this](const TopicStreams* streams) {
      return streams->HasAudience(pattern_);
    };
    if (!message.ok() || std::ranges::none_of(parts_.streams, listens)) continue;
    const StatusOr<std::string> value = json_.Write(message->value);
    std::string topic;
    internal::AppendQuoted(message->topic, &topic);
    Send(message->topic,
         value.ok() ? absl::StrCat("data: {\"topic\":", topic, ",\"value\":", *value, "}\n\n")
                    : kLostEvent);
  }
}

void TopicFeed::Send(const std::string& topic, std::string text) {
  batch_bytes_ += std::max(text.size(), kEventBytesMin);
  const SharedText shared = parts_.budgets.Share(std::move(text));
  for (TopicStreams* streams : parts_.streams) {
    if (streams->HasAudience(pattern_)) streams->inbox().Add({pattern_, topic, shared});
  }
  if (batch_bytes_ < kEventBatchBytes) return;
  for (TopicStreams* streams : parts_.streams) streams->inbox().AwaitEmpty();
  batch_bytes_ = 0;
}

}  // namespace quern::http
