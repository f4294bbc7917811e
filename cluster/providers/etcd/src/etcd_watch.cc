#include "etcd_watch.h"

#include <algorithm>
#include <utility>

#include "etcd_limits.h"
#include "quern/runtime/check.h"

namespace quern::cluster {

using Kind = WatchEvent::Kind;

EtcdWatch::EtcdWatch(Executor& executor, EtcdLink& link, EtcdCalls& calls, EtcdRange range,
                     ControlPlane::WatchCallback on_event)
    : executor_(executor),
      link_(link),
      calls_(calls),
      range_(std::move(range)),
      on_event_(std::move(on_event)) {}

void EtcdWatch::Advance() {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  if (stopped_ || listing_ || !link_.ready()) return;
  executor_.Cancel(timer_);
  if (losses_ != link_.losses()) {
    losses_ = link_.losses();
    EndStream();
    revision_ = 0;
  }
  if (stream_ != 0) return;
  if (std::exchange(interrupted_, false) && IsFarBehind()) revision_ = 0;
  if (revision_ != 0) return OpenStream();
  listing_ = true;
  ListEtcdRange(
      calls_, range_, TimeAfter(SystemClock().Now(), kEtcdOwnListTimeout),
      [self = shared_from_this()](const StatusOr<EtcdListing>& found) { self->OnListed(found); });
}

void EtcdWatch::OnListed(const StatusOr<EtcdListing>& listing) {
  listing_ = false;
  if (!listing.ok() || losses_ != link_.losses()) return AdvanceLater();
  if (std::exchange(listed_before_, true)) Report(Kind::kGap);
  for (const Record& record : listing->records) Report(Kind::kPut, record);
  Report(Kind::kInitialDone);
  revision_ = listing->revision;
  Advance();
}

// For a stream that starts in the past, etcd decodes every later revision of all keys, and its writes
// wait meanwhile (mvcc/watchable_store.go, syncWatchers). A list reads only the keys of this watch.
// Progress notices would not do: Debian's etcd may send one ahead of its events (etcd issue 15220).
bool EtcdWatch::IsFarBehind() const {
  return link_.history().revision() - revision_ > kEtcdResumeRevisionsMax;
}

// The stream starts at the last known revision and not after it. A compaction at the first missing
// revision may have removed a deletion there, and etcd would not say so: it only cancels watches
// that start below the compacted revision.
void EtcdWatch::OpenStream() {
  etcd::v1::WatchRequest request;
  etcd::v1::WatchRequest::Create& create = *request.mutable_create_request();
  create.set_key(range_.begin());
  create.set_range_end(range_.end());
  create.set_start_revision(revision_);
  create.set_fragment(true);
  const auto self = shared_from_this();
  stream_ = link_.Stream({.method = "/etcdserverpb.Watch/Watch",
                          .request = request.SerializeAsString(),
                          .keep_open = true,
                          .on_message = [self](const std::string& m) { self->OnResponse(m); },
                          .on_end =
                              [self](const GrpcEnd& end) {
                                self->stream_ = 0;
                                self->interrupted_ = true;
                                if (end.oversized) self->revision_ = 0;
                                self->AdvanceLater();
                              }});
}

void EtcdWatch::OnResponse(const std::string& bytes) {
  etcd::v1::WatchResponse response;
  // A list cures each cause of a cancellation: it has a new revision, and renews an expired token.
  if (!response.ParseFromString(bytes) || response.canceled()) {
    EndStream();
    revision_ = 0;
    return AdvanceLater();
  }
  const int64_t known = revision_;
  for (const etcd::v1::WatchResponse::Event& event : response.events()) {
    const int64_t revision = event.kv().mod_revision();
    if (revision <= known) continue;
    failures_ = 0;
    revision_ = std::max(revision_, response.fragment() ? revision - 1 : revision);
    const bool deleted = event.type() == etcd::v1::WatchResponse::Event::DELETE;
    if (std::optional<Record> record = range_.RecordOf(event.kv())) {
      Report(deleted ? Kind::kDeleted : Kind::kPut, *std::move(record));
    }
  }
}

void EtcdWatch::EndStream() {
  if (stream_ != 0) link_.Cancel(std::exchange(stream_, 0));
}

void EtcdWatch::AdvanceLater() {
  if (stopped_) return;
  executor_.Cancel(timer_);
  timer_ =
      executor_.PostAfter(EtcdPause(failures_), [self = shared_from_this()] { self->Advance(); });
  failures_ = std::min(failures_ + 1, kEtcdAttemptsMax);
}

void EtcdWatch::Report(Kind kind, Record record) {
  if (!stopped_) gate_.Run([&] { on_event_(WatchEvent{kind, std::move(record)}); });
}

void EtcdWatch::Stop() {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  if (std::exchange(stopped_, true)) return;
  executor_.Cancel(timer_);
  EndStream();
}

}  // namespace quern::cluster
