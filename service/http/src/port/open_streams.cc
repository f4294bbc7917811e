#include "port/open_streams.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "port/answers.h"

namespace quern::http {

HttpResponse OpenStreams::Open(uint16_t client, Right right, Join join) {
  const size_t bytes = right.bytes - std::min(right.bytes, kUncountedBytes);
  if (!budgets_.streams->HasRoom({client}, 1) ||
      (bytes != 0 && !budgets_.buffers->HasRoom({client}, bytes))) {
    return ErrorAnswer(absl::ResourceExhaustedError(
        "this node or this client has too many event streams (http.connections_max): try again"));
  }
  const auto entry =
      std::make_shared<Entry>(Entry{std::move(right), budgets_.streams->Take({client}, 1),
                                    budgets_.buffers->Take({client}, bytes)});
  if (!is_ticking_) {
    next_heartbeat_ = TimeAfter(clock_.Now(), kHttpStreamHeartbeat);
    TickLater();
  }
  auto on_stream = [entries = entries_, entry,
                    join = std::move(join)](HttpStream& stream) -> std::shared_ptr<void> {
    entry->stream = &stream;
    return {nullptr, [entries, place = entries->insert(entries->end(), entry),
                      joined = join(stream)](void*) mutable {
              joined.reset();
              (*place)->stream = nullptr;
              entries->erase(place);
            }};
  };
  // nginx would hold the events back without the second header (ngx_http_proxy_module, proxy_buffering).
  return {.content_type = "text/event-stream",
          .body = "retry: 1000\n\n",
          .headers = {{"Cache-Control", "no-store"}, {"X-Accel-Buffering", "no"}},
          .on_stream = std::move(on_stream)};
}

// A stream that is closed here leaves the list only later.
void OpenStreams::TickLater() {
  is_ticking_ = true;
  loop_.After(std::chrono::seconds(1), [this] {
    is_ticking_ = false;
    const Time now = clock_.Now();
    const SharedText heartbeat = now < next_heartbeat_ ? nullptr : budgets_.Share(":\n\n");
    if (heartbeat != nullptr) next_heartbeat_ = TimeAfter(now, kHttpStreamHeartbeat);
    for (const std::shared_ptr<Entry>& entry : *entries_) {
      if (heartbeat != nullptr) entry->stream->Send(heartbeat);
      if (entry->right.check != nullptr) Recheck(entry, now);
    }
    if (!entries_->empty()) TickLater();
  });
}

// A check that fails with a transient error is repeated, so that a short outage ends no stream.
void OpenStreams::Recheck(const std::shared_ptr<Entry>& entry, Time now) {
  const Duration age = now - entry->right.checked;
  if (age >= kHttpStreamUncheckedMax) return entry->stream->Close();
  if (age < kHttpStreamRecheck || std::exchange(entry->is_checking, true)) return;
  entry->right.check(entry->stream->client(), [entry, now](const Status& allowed) {
    entry->is_checking = false;
    if (allowed.ok()) entry->right.checked = now;
    const bool is_transient = absl::IsUnavailable(allowed) || absl::IsResourceExhausted(allowed);
    if (!allowed.ok() && !is_transient && entry->stream != nullptr) entry->stream->Close();
  });
}

}  // namespace quern::http
