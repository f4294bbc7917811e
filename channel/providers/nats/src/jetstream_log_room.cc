#include "jetstream_log_room.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <absl/strings/str_cat.h>

#include "jetstream_limits.h"
#include "quern/channel/internal/durable_checks.h"

namespace quern::jetstream {
namespace {

// A purge removes this part of the log, so that a large one needs it rarely.
constexpr uint64_t kPurgedOneIn = 64;

}  // namespace

// A stream of an earlier version, or one that an operator has made, may discard its oldest records.
void LogRoom::Write(const CallPtr& call, const LogSpec& log, Request write,
                    const Calls::OnAnswer& then) {
  write.expected = {kNotStored};
  const std::string& stream = call->needs[0].name;
  const auto seen = refusing_.find(stream);
  if (log.protect_names_for == Duration::zero() ||
      (seen != refusing_.end() && seen->second >= calls_.connection_changed())) {
    return Send(call, log, write, 0, then);
  }
  const auto refuses = [=, this](const Answer&) {
    if (refusing_.size() >= kPreparedMax) refusing_.clear();
    refusing_[stream] = store_.clock().Now();
    Send(call, log, write, 0, then);
  };
  calls_.Ask(call, StreamInfo(call->needs[0]), [=, this](const Answer& info) {
    const std::optional<std::string> changed = DiscardingNew(info.config);
    if (!changed.has_value()) return refuses(info);
    calls_.Ask(call, {"$JS.API.STREAM.UPDATE." + stream, *changed}, refuses);
  });
}

void LogRoom::Send(const CallPtr& call, const LogSpec& log, const Request& write, uint64_t first,
                   const Calls::OnAnswer& then) {
  calls_.Ask(call, write, [=, this](const Answer& answer) {
    if (answer.error.ok()) return then(answer);
    if (!answer.is_at_limit) return calls_.Failed(call, answer.error);
    MakeRoom(call, log, first,
             [=, this](uint64_t begins) { Send(call, log, write, begins, then); });
  });
}

// Another writer may have made room meanwhile. A listing does not show the bytes, so a log whose count
// is below the limit is only full if it refuses the write twice with the same beginning.
void LogRoom::MakeRoom(const CallPtr& call, const LogSpec& log, uint64_t first,
                       const std::function<void(uint64_t first)>& then) {
  const WallTime now = store_.clock().WallNow();
  const auto on_listed = [=, this](const StatusOr<StoreListing>& listing) {
    if (call->finished) return;
    if (!listing.ok()) return calls_.Failed(call, listing.status());
    const uint64_t count = listing->end - listing->first;
    const bool is_full = listing->records_max != 0 && count >= listing->records_max;
    if (!is_full && listing->first != first) return then(listing->first);
    const LogPosition* const holder = durable::SlowestProtected(*listing, log, now);
    const uint64_t kept = std::min(listing->first + std::max<uint64_t>(count / kPurgedOneIn, 1),
                                   holder != nullptr ? holder->unread : listing->end);
    if (kept <= listing->first) {
      return calls_.Failed(call, holder != nullptr ? durable::HeldBy(holder->subscriber)
                                                   : absl::ResourceExhaustedError(
                                                         "the message exceeds its max_bytes"));
    }
    // The purge stops in front of `seq` (nats-server, server/jetstream_api.go, JSApiStreamPurgeRequest).
    const Request purge{"$JS.API.STREAM.PURGE." + call->needs[0].name,
                        absl::StrCat(R"({"seq":)", kept, "}")};
    calls_.Ask(call, purge, [then, begins = listing->first](const Answer&) { then(begins); });
  };
  store_.List({log, now - log.protect_names_for}, call->deadline - store_.clock().Now(), on_listed);
}

}  // namespace quern::jetstream
