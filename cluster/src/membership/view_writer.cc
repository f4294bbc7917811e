#include "membership/view_writer.h"

#include <algorithm>
#include <utility>

#include "fault_injection.h"
#include "quern/cluster/unknown_write.h"
#include "quern/runtime/check.h"
#include "view/view_record.h"

namespace quern::cluster::internal {

void ViewWriter::Change(Duration timeout, Edit edit, Done done) {
  Pending pending;
  pending.edit = std::move(edit);
  pending.done = std::move(done);
  pending.deadline = TimeAfter(context_.clock.Now(), timeout);
  queue_.push_back(std::move(pending));
  if (queue_.size() == 1) Read();
}

void ViewWriter::SetOwnState(v1::MemberState state, Duration timeout, Done done, bool drained) {
  Change(
      timeout,
      [this, state, drained](v1::View* record, bool) -> StatusOr<bool> {
        v1::Member* here = FindMember(record, context_.self());
        if (here == nullptr) {
          return absl::AbortedError(context_.options.self.node_id + " is not in the view any more");
        }
        if (here->state() == state && here->drained() == drained) return false;
        here->set_state(state);
        here->set_drained(drained);
        return true;
      },
      std::move(done));
}

void ViewWriter::SetOwnLease(uint64_t lease_id, Done done) {
  Change(
      context_.options.lease.fence_at / 2,
      [this, lease_id](v1::View* record, bool) -> StatusOr<bool> {
        const Member& self = context_.options.self;
        v1::Member* here = FindMember(record, self.process_id);
        if (here == nullptr || here->incarnation() != self.incarnation) {
          return absl::AbortedError(self.node_id + " was evicted, and its lease is forgotten");
        }
        if (here->lease_id() == lease_id) return false;
        here->set_lease_id(lease_id);
        return true;
      },
      std::move(done));
}

void ViewWriter::RemoveSelf(Done done) {
  Change(
      context_.options.lease.length,
      [process = ToBytes(context_.self())](v1::View* record, bool) -> StatusOr<bool> {
        auto* members = record->mutable_members();
        const auto mine = std::ranges::find(*members, process,
                                            [](const v1::Member& m) { return m.process_id(); });
        if (mine == members->end()) return false;
        members->erase(mine);
        return true;
      },
      std::move(done));
}

void ViewWriter::Reset(const Status& why) {
  for (const Pending& pending : std::exchange(queue_, {})) pending.done(why);
}

void ViewWriter::Read() {
  context_.records.Get(Table::kControl, context_.view_key, context_.options.record_timeout,
                       context_.Posted([this](const StatusOr<Record>& read) { OnRead(read); }));
}

void ViewWriter::OnRead(const StatusOr<Record>& read) {
  if (queue_.empty()) return;
  v1::View record;
  uint64_t revision = 0;
  if (read.ok()) {
    StatusOr<v1::View> parsed = ParseViewRecord(read->value);
    if (!parsed.ok()) {
      return Finish(absl::DataLossError("change view: the record " + context_.view_key +
                                        " is damaged: " + std::string(parsed.status().message()) +
                                        "; set it aside with: quern repair"));
    }
    record = *std::move(parsed);
    revision = read->revision;
    const bool ours = tracker_.Learn(record, false);
    if (queue_.empty()) return;  // the view that was read has ended this incarnation
    if (!ours) {
      return Finish(absl::FailedPreconditionError(
          "change view: the control plane has lost writes; claims are frozen"));
    }
  } else if (absl::IsNotFound(read.status()) && context_.view == nullptr) {
    record.set_partition_count(context_.options.partition_count);
    record.set_hash_seed(context_.Nonce());
    record.set_control_plane_incarnation(context_.options.store.number);
    if (context_.options.store.number == 1) {
      record.set_lowest_level(context_.options.self.protocol_max);
    }
  } else {
    if (absl::IsNotFound(read.status())) tracker_.Challenge(0, 0);
    return Again(read.status());
  }
  if (context_.view != nullptr && record.version() < context_.view->version) {
    tracker_.Challenge(record.version(), revision);
    return Again(absl::DataLossError("the view read is older than the one known"));
  }
  for (const v1::Member& member : record.members()) {
    record.set_lowest_level(std::min(record.lowest_level(), member.protocol_max()));
  }
  const StatusOr<bool> change = queue_.front().edit(&record, WrittenBefore(record));
  if (!change.ok() || !*change) return Finish(change.status());
  Write(std::move(record), revision);
}

bool ViewWriter::WrittenBefore(const v1::View& record) const {
  const auto is_mine = [this](uint64_t nonce) {
    return std::ranges::count(queue_.front().unanswered, nonce) > 0;
  };
  if (is_mine(record.id())) return true;
  if (Injected(ProtocolFault::kJoinTrustsLastWrite)) return false;
  return std::ranges::any_of(record.recent_writes(),
                             [&](const v1::WriteMark& mark) { return is_mine(mark.nonce()); });
}

void ViewWriter::Write(v1::View record, uint64_t revision) {
  // A new view is the child of the latest one that this member knows.
  QUERN_DCHECK(context_.view == nullptr || record.id() == context_.view->id);
  const uint64_t nonce = context_.Nonce();
  record.set_version(record.version() + 1);
  record.set_parent_id(record.id());
  record.set_id(nonce);
  PushWriteMark(record.mutable_recent_writes(), record.version(),
                ToHex(context_.options.self.process_id), nonce, kViewRecentWritesMax);
  std::string bytes = record.SerializeAsString();
  if (const Status valid = ParseViewRecord(bytes).status(); !valid.ok()) {
    // If such a record were written, no member could change the view any more.
    return Finish(absl::InvalidArgumentError("change view: it could not be read again: " +
                                             std::string(valid.message())));
  }
  context_.Write(
      context_.records, Table::kControl, context_.view_key, std::move(bytes), revision,
      context_.options.record_timeout,
      [this, record = std::move(record)](const CasResult& result) { OnWritten(record, result); });
}

void ViewWriter::OnWritten(const v1::View& record, const CasResult& result) {
  if (queue_.empty()) return;
  if (result.outcome == CasOutcome::kApplied) {
    tracker_.Learn(record, true);
    return Finish(absl::OkStatus());
  }
  if (result.outcome == CasOutcome::kUnknown) {
    // The next read settles the outcome: either the view contains the nonce, or our next
    // compare-and-set at the revision read prevents this write from being applied later.
    queue_.front().unanswered.push_back(record.id());
    return Again(absl::UnavailableError("view write unanswered: " + result.detail));
  }
  const bool refused = result.outcome == CasOutcome::kRefused;
  if (refused) return Again(absl::UnavailableError("others keep changing the view"));
  if (!result.permanent) {
    return Again(absl::UnavailableError("control plane out of reach: " + result.detail));
  }
  Finish(absl::ResourceExhaustedError("change view: " + result.detail));
}

void ViewWriter::Again(const Status& why) {
  Pending& pending = queue_.front();
  const Duration unit = context_.options.lease.renew_every / 64;
  const Duration pause = unit * (1 + context_.random.Below(4 + std::min(pending.attempts, 12)));
  ++pending.attempts;
  const Time next = TimeAfter(context_.clock.Now(), pause);
  if (next >= pending.deadline || pending.attempts >= kViewWriteAttemptsMax) {
    if (absl::IsNotFound(why) || absl::IsDataLoss(why)) {
      return Finish(absl::DataLossError("change view: the control plane has lost it: " +
                                        std::string(why.message())));
    }
    return Finish(absl::UnavailableError("change view: not within the time given; last: " +
                                         std::string(why.message())));
  }
  context_.After(pause, [this] {
    if (!queue_.empty()) Read();
  });
}

void ViewWriter::Finish(const Status& status) {
  if (queue_.empty()) return;
  const Done done = std::move(queue_.front().done);
  queue_.pop_front();
  if (!queue_.empty()) Read();
  done(status);
}

}  // namespace quern::cluster::internal
