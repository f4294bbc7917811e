#include "system/feed_restart.h"

#include <algorithm>

#include "local/channel_core.h"
#include "quern/runtime/internal/restarts.h"

namespace quern::channel {
namespace {

// A buffer that the actor has read before its restart.
struct KeptBuffer {
  void ForgetEnded() {
    std::erase_if(feeds, [](const auto& feed) { return feed->ended.load(); });
  }

  // Returns true if no handle is open other than this one and those of the old feeds.
  bool IsFree() {
    ForgetEnded();
    const Locked locked(*end->core);
    return end->handles <= 1 + feeds.size();
  }

  const ReceiveEnd* end = nullptr;  // only an identity while `handle` is empty
  ReceiveHandle handle{};           // empty if the buffer cannot be opened again
  std::vector<std::shared_ptr<FeedState>> feeds{};
};
using KeptBuffers = std::vector<KeptBuffer>;

// Returns null unless the caller is an actor that restarts.
KeptBuffers* BuffersOfCaller() {
  std::shared_ptr<void>* const place = internal::KeptOverRestart();
  if (place == nullptr) return nullptr;
  if (*place == nullptr) *place = std::make_shared<KeptBuffers>();
  return static_cast<KeptBuffers*>(place->get());
}

bool MayReopen(const ReceiveEnd& end) {
  const Locked locked(*end.core);
  return end.reopened_by != nullptr && end.handles > 0 && !end.reason.has_value();
}

}  // namespace

void KeepOverRestart(const std::shared_ptr<FeedState>& feed) {
  KeptBuffers* const buffers = BuffersOfCaller();
  if (buffers == nullptr || feed->phase.stopped()) return;
  // A start may fail any number of times, so what is finished must not pile up.
  for (KeptBuffer& buffer : *buffers) buffer.ForgetEnded();
  std::erase_if(*buffers, [](const KeptBuffer& one) {
    return one.feeds.empty() && one.handle.end() == nullptr;
  });

  const absl::MutexLock lock(&feed->mutex);
  const ReceiveEnd* const end = feed->handle == nullptr ? nullptr : feed->handle->end();
  if (end == nullptr) return;
  const auto found = std::ranges::find(*buffers, end, &KeptBuffer::end);
  KeptBuffer& kept = found != buffers->end() ? *found : buffers->emplace_back(KeptBuffer{end});
  kept.feeds.push_back(feed);
  for (const std::weak_ptr<FeedState>& weak : feed->predecessors) {
    const std::shared_ptr<FeedState> earlier = weak.lock();
    if (earlier != nullptr && std::ranges::count(kept.feeds, earlier) == 0)
      kept.feeds.push_back(earlier);
  }
  feed->passed_on = MayReopen(*end);
  if (feed->passed_on) kept.handle = *feed->handle;
}

ReceiveHandle ReopenAfterRestart(const void* hub, std::string_view name, const ValueType& type,
                                 const ReceiveOptions& options) {
  KeptBuffers* const buffers = BuffersOfCaller();
  if (buffers == nullptr) return {};
  const auto has_the_name = [&](const KeptBuffer& kept) {
    return kept.handle.end() != nullptr && kept.end->reopened_by == hub &&
           kept.handle.name() == name;
  };
  for (KeptBuffer& kept : *buffers) {
    if (has_the_name(kept) && *kept.end->core->identity().type.id == *type.id &&
        kept.end->options == options && MayReopen(*kept.end) && kept.IsFree()) {
      return kept.handle;
    }
  }
  // The actor wants another buffer, which should get the unread values first.
  for (KeptBuffer& kept : *buffers) {
    if (has_the_name(kept)) kept.handle = {};
  }
  return {};
}

std::vector<std::weak_ptr<FeedState>> PredecessorsAt(const ReceiveEnd* end) {
  const KeptBuffers* const buffers = BuffersOfCaller();
  if (buffers == nullptr) return {};
  const auto kept = std::ranges::find(*buffers, end, &KeptBuffer::end);
  if (kept == buffers->end()) return {};
  return {kept->feeds.begin(), kept->feeds.end()};
}

}  // namespace quern::channel
