#include "service/event_streams.h"

#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/admin/http_limits.h"
#include "quern/runtime/internal/json_text.h"
#include "quern/runtime/internal/start_thread.h"
#include "service/answers.h"

namespace quern::admin {
namespace {

constexpr char kLostEvent[] = "event: lost\ndata: {}\n\n";

// A pattern's thread waits for the server after so many bytes. Its subscription then drops messages.
constexpr size_t kEventBatchBytes = 256 << 10;

}  // namespace

EventStreams::EventStreams(HttpServer& server, size_t streams_max)
    : server_(server), streams_max_(streams_max), events_(server, &Send) {}

EventStreams::~EventStreams() {
  events_.Close();
  for (const auto& pattern : patterns_) {
    pattern->subscriber.close();
    if (pattern->thread.joinable()) pattern->thread.join();
  }
}

Status EventStreams::Subscribe(Topics& topics, const internal::ExposedPart& part) {
  StatusOr<PlainJson> json = PlainJson::For(part.form);
  if (!json.ok()) return json.status();
  StatusOr<internal::EncodedSubscriber> subscriber = part.subscribe(topics, part.name);
  if (!subscriber.ok()) return subscriber.status();
  Pattern& pattern = *patterns_.emplace_back(
      std::make_unique<Pattern>(Pattern{part.name, *std::move(subscriber)}));
  return internal::StartThread("an exposed topic", pattern.thread,
                               [this, &pattern, json = *std::move(json)] { Read(pattern, json); });
}

void EventStreams::Read(const Pattern& pattern, const PlainJson& json) {
  uint64_t losses = 0;
  size_t batch = 0;
  for (;;) {
    const StatusOr<TopicMessage<std::string>> message = pattern.subscriber.receive();
    if (!message.ok()) return;
    const bool has_lost = std::exchange(losses, message->lost + message->interruptions) != losses;
    if (pattern.audience->count.load(std::memory_order_relaxed) == 0) continue;
    const StatusOr<std::string> value = json.Write(message->value);
    if (has_lost || !value.ok()) events_.Add({&pattern, "", kLostEvent});
    if (!value.ok()) continue;
    std::string text = "data: {\"topic\":";
    internal::AppendQuoted(message->topic, &text);
    absl::StrAppend(&text, ",\"value\":", *value, "}\n\n");
    batch += text.size();
    events_.Add({&pattern, message->topic, std::move(text)});
    if (batch < kEventBatchBytes) continue;
    events_.AwaitEmpty();
    batch = 0;
  }
}

// A stream that is closed here leaves its list only later.
void EventStreams::Send(const Event& event) {
  const auto& streams = event.pattern->audience->streams;
  const auto send = [&](const auto& entry) {
    if (entry == streams.end()) return;
    for (HttpStream* stream : entry->second) stream->Send(event.text);
  };
  if (event.topic.empty()) {
    for (auto entry = streams.begin(); entry != streams.end(); ++entry) send(entry);
    return;
  }
  send(streams.find(event.topic));
  if (event.topic != event.pattern->text) send(streams.find(event.pattern->text));
}

size_t EventStreams::size() const {
  size_t count = 0;
  for (const auto& pattern : patterns_) count += pattern->audience->count;
  return count;
}

void EventStreams::Heartbeat() {
  beats_ = true;
  server_.After(kHttpStreamHeartbeat, [this] {
    beats_ = false;
    for (const auto& pattern : patterns_) Send({pattern.get(), "", ":\n\n"});
    if (size() != 0) Heartbeat();
  });
}

HttpResponse EventStreams::Open(Route route) {
  if (size() >= streams_max_) {
    return ErrorAnswer(absl::ResourceExhaustedError(
        absl::StrCat("this node has ", size(), " event streams, which is its limit: try again")));
  }
  if (!beats_) Heartbeat();
  const auto join = [audience = patterns_[route.pattern]->audience,
                     topic = std::move(route.topic)](HttpStream& stream) -> std::shared_ptr<void> {
    const auto entry = audience->streams.try_emplace(topic).first;
    const auto place = entry->second.insert(entry->second.end(), &stream);
    ++audience->count;
    return {nullptr, [audience, entry, place](void*) {
              entry->second.erase(place);
              if (entry->second.empty()) audience->streams.erase(entry);
              --audience->count;
            }};
  };
  // nginx would hold the events back without the second header (ngx_http_proxy_module, proxy_buffering).
  return {.content_type = "text/event-stream",
          .body = "retry: 1000\n\n",
          .headers = {{"Cache-Control", "no-store"}, {"X-Accel-Buffering", "no"}},
          .on_stream = join};
}

}  // namespace quern::admin
