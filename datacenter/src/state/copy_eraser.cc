#include "state/copy_eraser.h"

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/scrub.h"
#include "state/home_record.h"

namespace quern::datacenter {

// Another datacenter claims with the lowest epoch of the term. So it fences no activation, and is refused
// if the home has come here since.
void CopyEraser::Start(bool is_mirrored, const Done& done) const {
  if (request_.epoch.home_term == 0) return WriteNote(done);
  if (!request_.is_owner) {
    return ClearWorkingCopy(
        context_.executor->Wrap<Status>([self = *this, done](const Status& cleared) {
          cleared.ok() || absl::IsAborted(cleared) ? self.FindFormerRecord(done) : done(cleared);
        }));
  }
  const Done then = context_.executor->Wrap<Status>([self = *this, done](const Status& status) {
    status.ok() ? self.EmptyFormerRecord(WithoutTerm(self.request_.epoch), done) : done(status);
  });
  // A kind that is not mirrored may have been.
  is_mirrored ? queue_.Flush(request_.epoch.home_term, then) : ClearWorkingCopy(then);
}

// Its mark rises like that of an erased record. A save is refused if another erasure has written meanwhile.
void CopyEraser::WriteNote(const Done& done) const {
  const auto saved = [self = *this, done](const StatusOr<StateClaim>& claim) {
    const bool repeats = absl::IsAborted(claim.status()) && self.Left() > Duration::zero();
    repeats ? self.WriteNote(done) : done(claim.status());
  };
  const auto claimed = [self = *this, done, saved](const StatusOr<ClaimedState>& note) {
    if (!note.ok()) return done(note.status());
    const int64_t seconds =
        self.context_.options.clock->WallNow().time_since_epoch() / std::chrono::seconds(1);
    const uint64_t erasure = std::max(quern::internal::LastErasureOf(note->snapshot) + 1,
                                      static_cast<uint64_t>(std::max<int64_t>(seconds, 0)));
    const quern::internal::RecordContent content{.value = {true, 1, self.request_.id.kind},
                                                 .erased = erasure};
    self.own().Save(note->claim, quern::internal::EncodeRecord(content), self.Left(),
                    self.context_.executor->Wrap<StatusOr<StateClaim>>(saved));
  };
  own().Claim(ErasureNoteOf(request_.id), Epoch{.counter = 1}, Left(),
              context_.executor->Wrap<StatusOr<ClaimedState>>(claimed));
}

void CopyEraser::ClearWorkingCopy(const Done& done) const {
  const auto claimed = [self = *this, done](const StatusOr<ClaimedState>& working) {
    if (!working.ok() || !working->exists) return done(working.status());
    self.own().Clear(working->claim, self.Left(),
                     [done](const StatusOr<StateClaim>& cleared) { done(cleared.status()); });
  };
  own().Claim(WorkingCopyOf(request_.id), request_.epoch, Left(),
              context_.executor->Wrap<StatusOr<ClaimedState>>(claimed));
}

// No activation here has an epoch for it, so it is claimed under its own one.
void CopyEraser::FindFormerRecord(const Done& done) const {
  const auto found = context_.executor->Wrap<StatusOr<StoredState>>(
      [self = *this, done](const StatusOr<StoredState>& former) {
        if (!former.ok() || !former->exists) return done(former.status());
        self.EmptyFormerRecord(former->epoch, done);
      });
  cluster::ControlPlane* const plane = context_.options.own_plane;
  if (plane != nullptr) {
    return cluster::FindStoredState(*plane, context_.options.cluster, request_.id, Left(), found);
  }
  if (stores_.catalog != nullptr) return stores_.catalog->Find(request_.id, Left(), found);
  EmptyFormerRecord(Epoch(), done);
}

// The record stays as moved, so a kind that stops being global still looks at the global one. A save without
// rows deletes those.
void CopyEraser::EmptyFormerRecord(const Epoch& epoch, const Done& done) const {
  const auto claimed = [self = *this, done](const StatusOr<ClaimedState>& state) {
    if (!state.ok()) return done(state.status());
    const HomeRecord former = HomeRecord::Decode(state->exists, state->snapshot);
    if (former.content != HomeRecord::Content::kState) return done(absl::OkStatus());
    StateSnapshot empty =
        HomeRecord{.content = HomeRecord::Content::kCleared, .moved = true}.Encode();
    if (quern::internal::HasEvents(former.snapshot)) {
      empty.delete_events_to = quern::internal::kAllEvents;
    }
    self.own().Save(state->claim, std::move(empty), self.Left(),
                    [done](const StatusOr<StateClaim>& saved) { done(saved.status()); });
  };
  own().Claim(request_.id, epoch, Left(), context_.executor->Wrap<StatusOr<ClaimedState>>(claimed));
}

}  // namespace quern::datacenter
