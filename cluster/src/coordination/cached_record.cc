#include "coordination/cached_record.h"

#include <algorithm>
#include <utility>

#include "control_plane/posted.h"
#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/internal/typed_records.h"
#include "quern/cluster/lock_limits.h"
#include "quern/runtime/check.h"
#include "quern/support/backoff.h"

namespace quern::cluster {
namespace {

constexpr Duration kRoundTripMax = std::chrono::milliseconds(50);  // a longer one counts as this
constexpr int kYieldRoundTrips = 4;
constexpr int kConflictRoundTripsMax = 32;

}  // namespace

CachedRecord::CachedRecord(LockContext& context, std::string key,
                           google::protobuf::MessageLite& value, Changed changed)
    : context_(context), key_(std::move(key)), value_(value), changed_(std::move(changed)) {}

template <typename Handler>
auto CachedRecord::Posted(Handler handler) {
  return internal::Posted(context_.node.executor, lifetime_, std::move(handler));
}

void CachedRecord::After(Duration pause, std::function<void()> closure) {
  context_.node.executor.PostAfter(pause, lifetime_.Guard(std::move(closure)));
}

void CachedRecord::Read() {
  QUERN_DCHECK(!busy_);
  busy_ = true;
  Get(std::nullopt);
}

void CachedRecord::Get(std::optional<uint64_t> failed_at) {
  context_.window.Begin(/*urgent=*/failed_at.has_value(), [this, failed_at] {
    const auto done = [this, sent = Stamp(), failed_at](const StatusOr<Record>& read) {
      context_.window.End();
      OnRead(sent, failed_at, read);
    };
    context_.node.plane.Get(Table::kControl, key_, kStoreAttemptMax, Posted(done));
  });
}

// `failed_at` is the revision at which a write has just failed. Only a later one is news then.
void CachedRecord::OnRead(const Sent& sent, std::optional<uint64_t> failed_at,
                          const StatusOr<Record>& read) {
  const bool wrote = failed_at.has_value();
  const Cause cause = wrote ? Cause::kTried : Cause::kOther;
  const bool missing = absl::IsNotFound(read.status());
  if (!read.ok() && !missing) return Fail(std::string(read.status().message()), cause);
  if (read.ok()) Learn(*read);
  if (read.ok()) seen_at_ = sent.at;
  has_vanished_ = missing && revision_ != 0;
  // Only a compare-and-set can tell a deleted record from a stale read, so the next one creates it.
  seems_deleted_ = missing && wrote && !seems_deleted_;
  if (wrote && revision_ <= *failed_at) return Fail("it does not confirm a write", cause);
  Succeed(sent, cause);
}

void CachedRecord::Write(const google::protobuf::MessageLite& next) {
  QUERN_DCHECK(!busy_);
  busy_ = true;
  context_.window.Begin(
      /*urgent=*/true, [this, expected = revision_, bytes = next.SerializeAsString()] {
        auto done = Posted([this, sent = Stamp(), expected, bytes](const CasResult& result) {
          context_.window.End();
          OnWritten(sent, expected, {key_, bytes, result.revision}, result);
        });
        internal::WriteRecord(context_.node.plane, Table::kControl, key_, bytes,
                              seems_deleted_ ? 0 : expected, kStoreAttemptMax, std::move(done));
      });
}

void CachedRecord::OnWritten(const Sent& sent, uint64_t expected, const Record& written,
                             const CasResult& result) {
  round_trip_ = std::min(context_.node.clock.Now() - sent.at, kRoundTripMax);
  if (result.outcome == CasOutcome::kApplied) {
    conflicts_ = 0;
    seems_deleted_ = has_vanished_ = false;
    seen_at_ = sent.at;
    Learn(written);
    return Succeed(sent, Cause::kApplied);
  }
  if (result.outcome == CasOutcome::kUnsent) return Fail(result.detail, Cause::kTried);
  if (result.outcome == CasOutcome::kUnknown) {
    trouble_ = "a write got no answer";
    if (revision_ == expected) unsettled_at_ = expected;
  }
  if (conflicts_++ == 0) return Get(expected);
  // Writers that keep colliding are spread by random pauses that grow.
  After(RandomPause(std::min(conflicts_, kConflictRoundTripsMax)),
        [this, expected] { Get(expected); });
}

Duration CachedRecord::RandomPause(int round_trips_max) const {
  const auto range = static_cast<uint64_t>((round_trip_ * round_trips_max).count());
  return Duration(context_.node.random.Below(range + 1));
}

void CachedRecord::Forget() {
  value_.Clear();
  revision_ = fresh_through_ = 0;
  corrupt_ = seems_deleted_ = has_vanished_ = false;
  unsettled_at_.reset();
}

void CachedRecord::Yield() {
  busy_ = true;
  After(RandomPause(kYieldRoundTrips), [this] {
    busy_ = false;
    changed_(Cause::kOther);
  });
}

// A write applies only at the revision that it expects, so any later state settles it.
void CachedRecord::Learn(const Record& record) {
  if (record.revision <= revision_) return;
  revision_ = record.revision;
  unsettled_at_.reset();
  corrupt_ = !value_.ParseFromString(record.value);
  if (corrupt_) value_.Clear();
}

void CachedRecord::Succeed(const Sent& sent, Cause cause) {
  fresh_through_ = sent.number;
  fresh_at_ = sent.at;
  failures_ = 0;
  trouble_.clear();
  busy_ = false;
  changed_(cause);
}

void CachedRecord::Fail(std::string trouble, Cause cause) {
  trouble_ = trouble.empty() ? "it cannot be reached" : std::move(trouble);
  const Duration pause_max = std::max(kStoreBackoffMax, context_.spacing);
  After(support::Backoff(kStoreBackoffMin, pause_max).At(failures_++), [this, cause] {
    busy_ = false;
    changed_(cause);
  });
}

void CachedRecord::Watch() {
  if (watch_ != nullptr || context_.watches >= kElectionWatchesMax) return;
  ++context_.watches;
  watch_ = context_.node.plane.Watch(
      Table::kControl, key_, Posted([this](const WatchEvent& event) {
        if (event.kind != WatchEvent::Kind::kPut || event.record.revision <= revision_) return;
        Learn(event.record);
        changed_(Cause::kOther);
      }));
}

void CachedRecord::StopWatching() {
  if (std::exchange(watch_, nullptr) != nullptr) --context_.watches;
}

}  // namespace quern::cluster
