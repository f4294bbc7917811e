#include "state/work_notes.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "quern/runtime/codec.h"
#include "state/home_record.h"

namespace quern::datacenter {
namespace {

constexpr size_t kNotesPerList = 256;
constexpr Epoch kEpochOfListReaders{.home_term = 1,
                                    .counter = 1};  // so neither keeps the other out

}  // namespace

void WorkNotes::Add(GrainId grain, Done done) {
  notes_.push_back({std::move(grain), std::move(done)});
  if (notes_.size() == 1) Append(1);
}

void WorkNotes::Append(uint32_t list) {
  Claim(list, [this, list](const StateClaim& claim, Work work) {
    if (work.grains.size() >= kNotesPerList || !work.pages.empty()) return Append(list + 1);
    const size_t count = std::min(notes_.size(), kNotesPerList - work.grains.size());
    for (size_t i = 0; i < count; ++i) {
      work.grains.push_back({notes_[i].grain.kind, notes_[i].grain.key});
    }
    Save(claim, work, [this, list, count] { Announce(list, count); });
  });
}

// The head is written even if it names the list, so that a reader that has passed that list cannot clear it.
void WorkNotes::Announce(uint32_t list, size_t count) {
  Claim(0, [this, list, count](const StateClaim& claim, Work head) {
    head.lists = std::max(head.lists, list);
    Save(claim, head, [this, count] { Finish(count, absl::OkStatus()); });
  });
}

void WorkNotes::Finish(size_t count, const Status& status) {
  const auto end = notes_.begin() + static_cast<ptrdiff_t>(count);
  const std::vector<Note> ended(std::make_move_iterator(notes_.begin()),
                                std::make_move_iterator(end));
  notes_.erase(notes_.begin(), end);
  if (!notes_.empty()) Append(1);
  for (const Note& note : ended) note.done(status);
}

void WorkNotes::Claim(uint32_t number, std::function<void(const StateClaim&, Work)> next) {
  const auto claimed = [this, next = std::move(next)](const StatusOr<ClaimedState>& state) {
    if (!state.ok()) return Finish(notes_.size(), state.status());
    const HomeRecord record = HomeRecord::Decode(state->exists, state->snapshot);
    Work work;
    const Status read = DerivedCodec<Work>::Decode(record.snapshot.data, &work);
    read.ok() ? next(state->claim, std::move(work)) : Finish(notes_.size(), read);
  };
  context_.copies.Claim(quern::internal::ImportedWorkId(number), kEpochOfListReaders,
                        kMirrorTimeout, context_.executor->Wrap<StatusOr<ClaimedState>>(claimed));
}

void WorkNotes::Save(const StateClaim& claim, const Work& work, std::function<void()> next) {
  StateSnapshot snapshot;
  snapshot.schema_version = 1;
  DerivedCodec<Work>::Encode(work, &snapshot.data);
  const auto saved = [this, next = std::move(next)](const StatusOr<StateClaim>& written) {
    written.ok() ? next() : Finish(notes_.size(), written.status());
  };
  context_.copies.Save(claim, std::move(snapshot), kMirrorTimeout,
                       context_.executor->Wrap<StatusOr<StateClaim>>(saved));
}

}  // namespace quern::datacenter
