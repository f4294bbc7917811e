#include "jetstream_log_room.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <absl/strings/str_cat.h>

#include "jetstream_limits.h"
#include "jetstream_log_note.h"
#include "quern/channel/internal/durable_checks.h"

namespace quern::jetstream {
namespace {

// A purge removes this part of the log, so that a large one needs it rarely.
constexpr uint64_t kPurgedOneIn = 64;

// The purge stops in front of `kept` (nats-server, server/jetstream_api.go, JSApiStreamPurgeRequest).
Request PurgeBefore(const Resource& stream, uint64_t kept) {
  return {"$JS.API.STREAM.PURGE." + stream.name, absl::StrCat(R"({"seq":)", kept, "}")};
}

}  // namespace

// A stream of an earlier version, or one that an operator has edited, may discard its oldest records.
void LogRoom::Protect(const CallPtr& call, const LogSpec& log, const std::function<void()>& then) {
  const std::string& stream = call->needs[0].name;
  const auto seen = refusing_.find(stream);
  if (log.protect_names_for == Duration::zero() ||
      (seen != refusing_.end() && seen->second >= calls_.connection_changed())) {
    return then();
  }
  const auto refuses = [=, this](const Answer&) {
    if (refusing_.size() >= kPreparedMax) refusing_.clear();
    refusing_[stream] = store_.clock().Now();
    then();
  };
  calls_.Ask(call, StreamInfo(call->needs[0]), [=, this](const Answer& info) {
    const std::optional<std::string> changed = KeepingRecords(info.config, info.first_sequence);
    if (!changed.has_value()) return refuses(info);
    calls_.Ask(call, {"$JS.API.STREAM.UPDATE." + stream, *changed}, refuses);
  });
}

void LogRoom::Write(const CallPtr& call, const LogSpec& log, Request write,
                    const Calls::OnAnswer& then) {
  write.expected = {kNotStored};
  Protect(call, log, [=, this, write = std::move(write)] { Send(call, log, write, 0, then); });
}

// The call has no needs until it has found the stream, so that it creates none.
void LogRoom::Expire(const Resource& stream, const LogSpec& log, uint64_t id) {
  if (!expired_lately_.insert(stream.name).second) return;
  client_.After(std::min(log.retention, kExpiryInterval),
                [this, name = stream.name] { expired_lately_.erase(name); });
  const auto expiry = std::make_shared<Call>();
  expiry->id = id;
  expiry->deadline = store_.clock().Now() + durable_limits::kCallTimeout;
  expiry->fail = [](const Status&) {};  // the next one continues
  expiry->attempt = [=, this](const CallPtr& call) {
    calls_.Ask(call, {.subject = stream.info, .expected = {kNoStreamFound}},
               [=, this](const Answer& info) {
                 // An operator has set a max age again, which the next write or listing takes over.
                 if (KeepingRecords(info.config, info.first_sequence).has_value())
                   refusing_.erase(stream.name);
                 const WallTime now = store_.clock().WallNow();
                 const Duration retention = NoteOfLog(info.description).retention;
                 if (info.messages == 0 || info.first_stored_at > now - retention)
                   return calls_.Finish(call);
                 call->needs = {stream};
                 reads_.Seek(call, now - retention,
                             [=, this](uint64_t young) { RemoveBefore(call, log, young); });
               });
  };
  calls_.Start(expiry);
}

// A purge beyond the last record empties the stream, and could take a record that is being written
// (nats-server, server/filestore.go, compact). So the last record is deleted by its sequence.
void LogRoom::RemoveBefore(const CallPtr& call, const LogSpec& log, uint64_t young) {
  const WallTime now = store_.clock().WallNow();
  const auto on_listed = [=, this](const StatusOr<StoreListing>& listing) {
    if (call->finished) return;
    if (!listing.ok()) return calls_.Finish(call);
    const LogPosition* const holder = durable::SlowestProtected(*listing, log, now);
    const uint64_t kept = std::min(young, holder != nullptr ? holder->unread : listing->end);
    if (kept <= listing->first) return calls_.Finish(call);
    const uint64_t last = listing->end - 1;
    const Request removal = last > listing->first
                                ? PurgeBefore(call->needs[0], std::min(kept, last))
                                : Request{"$JS.API.STREAM.MSG.DELETE." + call->needs[0].name,
                                          absl::StrCat(R"({"no_erase":true,"seq":)", last, "}")};
    calls_.Ask(call, removal, [=, this](const Answer&) { calls_.Finish(call); });
  };
  store_.List({.log = log, .saved_after = now - log.protect_names_for, .any_lag = true},
              call->deadline - store_.clock().Now(), on_listed);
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
    calls_.Ask(call, PurgeBefore(call->needs[0], kept),
               [then, begins = listing->first](const Answer&) { then(begins); });
  };
  store_.List({log, now - log.protect_names_for}, call->deadline - store_.clock().Now(), on_listed);
}

}  // namespace quern::jetstream
