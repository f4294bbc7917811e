#include "membership/view_tracker.h"

#include <algorithm>

#include "quern/cluster/protocol_message.h"
#include "view/view_record.h"

namespace quern::cluster::internal {

void ViewTracker::Watch() {
  watch_ = context_.records.Watch(
      Table::kControl, context_.view_key, context_.Posted([this](const WatchEvent& event) {
        if (event.kind != WatchEvent::Kind::kPut) return;
        const StatusOr<v1::View> record = ParseViewRecord(event.record.value);
        if (!record.ok()) return;
        Learn(*record, false);
        Challenge(record->version(), event.record.revision);
      }));
}

void ViewTracker::StopWatching() {
  watch_.reset();
  fetching_ = false;
  challenging_ = false;
}

bool ViewTracker::Learn(const v1::View& record, bool written_here) {
  if (context_.options.ends_with_store && IsSealed(record)) {
    Freeze(absl::FailedPreconditionError("the view is sealed: the control plane has lost writes"));
    return false;
  }
  const ViewPtr before = context_.view;
  if (before != nullptr && record.version() < before->version) return true;  // a stale read
  if (before != nullptr && !Descends(record)) {
    Freeze(absl::FailedPreconditionError("view " + std::to_string(record.version()) +
                                         " in the control plane does not descend from " +
                                         std::to_string(before->version) +
                                         " here: it has lost writes"));
    return false;
  }
  if (before != nullptr && record.version() == before->version) {
    if (written_here) Push();  // the watch reported it before the write was answered
    return true;
  }
  context_.view = std::make_shared<const View>(ToView(record));
  *known_.mutable_view() = record;
  view_before_ = before;
  if (written_here) Push();
  callbacks_.changed(before != nullptr && record.version() == before->version + 1);
  return true;
}

// Every view's id is the nonce of the write that created it, so ancestors can be checked as far
// back as the ring of past writes reaches. Older ones cannot be checked and are accepted.
bool ViewTracker::Descends(const v1::View& record) const {
  const View& known = *context_.view;
  if (record.version() == known.version) return record.id() == known.id;
  if (record.version() == known.version + 1) return record.parent_id() == known.id;
  const auto& ring = record.recent_writes();
  const auto ancestor = std::ranges::find(ring, known.version,
                                          [](const v1::WriteMark& mark) { return mark.version(); });
  return ancestor == ring.end() || ancestor->nonce() == known.id;
}

void ViewTracker::Challenge(uint64_t version, uint64_t revision) {
  const ViewPtr known = context_.view;
  const bool is_older = known != nullptr && version < known->version;
  const bool takes_part = context_.phase != Phase::kOut && !frozen_;
  if (!context_.options.ends_with_store || !is_older || !takes_part) return;
  if (std::exchange(challenging_, true)) return;
  context_.Write(context_.records, Table::kControl, context_.view_key,
                 SealedView(known->partition_count).SerializeAsString(), revision,
                 context_.options.record_timeout, [this, version, known](const CasResult& result) {
                   challenging_ = false;
                   if (result.outcome != CasOutcome::kApplied) return;
                   Freeze(absl::FailedPreconditionError(
                       "the control plane went back from view " + std::to_string(known->version) +
                       " to " + std::to_string(version) + ": it has lost writes"));
                 });
}

void ViewTracker::Freeze(const Status& why) {
  if (std::exchange(frozen_, true)) return;
  context_.logger.Log(LogLevel::kError, "claims frozen", {{"why", std::string(why.message())}});
  callbacks_.frozen(why);
}

// Sends the view to all its members, and to those that were removed: an evicted member that learns
// of it fences itself at once.
void ViewTracker::Push() {
  const remoting::SystemBody body = Pack(known_);
  const auto send = [&](const Member& member) {
    if (member.process_id != context_.self()) context_.port->SendToMember(member.peer(), body);
  };
  for (const Member& member : context_.view->members) send(member);
  if (view_before_ == nullptr) return;
  for (const Member& member : view_before_->members) {
    if (context_.view->Find(member.process_id) == nullptr) send(member);
  }
}

void ViewTracker::SendTo(const remoting::PeerAddress& peer) {
  context_.port->SendToMember(peer, Pack(known_));
}

void ViewTracker::OnHigherVersion(uint64_t version) {
  if (context_.view != nullptr && version <= context_.view->version) return;
  wanted_version_ = std::max(wanted_version_, version);
  fetches_ = 0;
  Fetch();
}

void ViewTracker::Fetch() {
  if (std::exchange(fetching_, true)) return;
  context_.records.Get(
      Table::kControl, context_.view_key, context_.options.record_timeout,
      context_.Posted([this](const StatusOr<Record>& read) {
        fetching_ = false;
        if (absl::IsNotFound(read.status())) Challenge(0, 0);
        if (read.ok()) {
          const StatusOr<v1::View> record = ParseViewRecord(read->value);
          if (record.ok()) {
            Learn(*record, false);
            Challenge(record->version(), read->revision);
          } else {
            context_.logger.Log(LogLevel::kWarn, "view record ignored",
                                {{"why", std::string(record.status().message())}});
          }
        }
        const bool enough = context_.view != nullptr && context_.view->version >= wanted_version_;
        if (enough || ++fetches_ >= kViewFetchesMax || context_.phase == Phase::kOut) return;
        context_.After(context_.options.lease.renew_every / 16, [this] { Fetch(); });
      }));
}

}  // namespace quern::cluster::internal
