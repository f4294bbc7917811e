// The numbers of a grain's events, and the events that wait for its next save, as a part of its record.
// Owner only.

#ifndef QUERN_RUNTIME_SRC_RECORD_NEW_EVENTS_H_
#define QUERN_RUNTIME_SRC_RECORD_NEW_EVENTS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "quern/runtime/deferred.h"
#include "quern/runtime/internal/event_log.h"
#include "quern/runtime/internal/history_reads.h"
#include "quern/runtime/internal/record_part.h"
#include "quern/runtime/internal/scrub.h"
#include "record/record_image.h"

namespace quern::internal {

class NewEvents final : public RecordPart {
 public:
  NewEvents(Record& record, RecordImage& image)
      : RecordPart(record, "events"), image_(image), saved_(image.content().events) {}

  uint64_t saved() const { return saved_.last; }
  uint64_t last() const { return saved_.last + events_.size(); }
  uint64_t deleted() const { return saved_.deleted; }

  void Add(StoredEvent event) {
    NoteUnsaved();
    event.number = last() + 1;
    events_.push_back(std::move(event));
  }
  void Fail(const Status& why) {
    NoteUnsaved();
    next_.mistake.Update(why);
  }
  void DeleteUpTo(uint64_t number) {
    if (std::min(number, last()) > deleted()) NoteUnsaved();
    next_.delete_to = std::max(next_.delete_to, std::min(number, last()));
  }
  // Drops the new events, and makes the next save delete all that the store has, even any above saved().
  void Erase() {
    events_.clear();
    next_ = {.erases = saved_.last != 0};
    saved_ = {.last = saved_.last, .deleted = saved_.last};
  }
  void SetAfterSnapshot(uint64_t count) { saved_.replay = count; }

  uint64_t based() const { return saved_.based; }
  void set_based(uint64_t based) { saved_.based = based; }

  // The types that the grain's Histories list.
  const std::vector<HistoryEventType>& types() const { return types_; }
  void AddTypes(EventTypes types) { types_.insert(types_.end(), types.begin(), types.end()); }

  // Answers when the next write with an event is stored.
  void Watch(Deferred<HistoryPage> reply) {
    std::erase_if(watchers_, [](const auto& watcher) { return !watcher.wanted(); });
    watchers_.push_back(std::move(reply));
    watched_ = std::min(watched_, saved());
  }

  OnStored BeforeWrite() override {
    if (content().events.last <= watched_) return nullptr;
    watched_ = UINT64_MAX;
    return [watchers = std::make_shared<Watchers>(std::exchange(watchers_, {}))] {
      for (Deferred<HistoryPage>& watcher : *watchers) {
        if (watcher.wanted()) watcher.Answer(HistoryPage());
      }
    };
  }

  Status Load() override {
    saved_ = content().events;
    return absl::OkStatus();
  }

  void BeginUpdate() override { before_.emplace_back(events_.size(), next_); }
  void EndUpdate(bool undo) override {
    if (undo) {
      events_.resize(before_.back().first);
      next_ = before_.back().second;
    }
    before_.pop_back();
  }

  // From now on the new events count as saved.
  StatusOr<PartChange> Collect(bool /*clears*/) override {
    if (!next_.mistake.ok()) return next_.mistake;
    uint64_t delete_to = next_.delete_to > saved_.deleted ? next_.delete_to : 0;
    saved_.last = last();
    saved_.deleted = std::max(saved_.deleted, delete_to);
    if (std::exchange(next_.erases, false)) delete_to = kAllEvents;
    return PartChange{
        [this, numbers = saved_, events = std::exchange(events_, {}), delete_to]() mutable {
          content().events = numbers;
          image_.SetNewEvents(std::move(events), delete_to);
        }};
  }

 private:
  using Watchers = std::vector<Deferred<HistoryPage>>;
  struct Next {
    uint64_t delete_to = 0;
    Status mistake = {};
    bool erases = false;
  };

  RecordImage& image_;
  std::vector<HistoryEventType> types_;
  EventNumbers saved_;
  std::vector<StoredEvent> events_;
  Next next_;
  // Both as they were when the running transaction and Update() began.
  std::vector<std::pair<size_t, Next>> before_;
  Watchers watchers_;
  uint64_t watched_ = UINT64_MAX;  // the lowest number after which one of them waits
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_NEW_EVENTS_H_
