#include "nats_batch_journal.h"

#include <chrono>
#include <utility>

#include "quern/runtime/random.h"

namespace quern::cluster {
namespace {

constexpr Duration kSettlePause = std::chrono::seconds(1);
constexpr Duration kSettleTimeout = std::chrono::seconds(30);

}  // namespace

void BatchJournal::Reading::Add(const StoredMessage& message) {
  if (std::optional<UndoPlace> place = UndoPlaceOf(message)) slots.insert(std::move(place->slot));
}

JournalHead BatchJournal::Begin(std::string batch) {
  if (free_.empty()) free_.push_back({std::to_string(SystemRandom().Next())});
  JournalHead head = std::move(free_.back());
  free_.pop_back();
  head.batch = std::move(batch);
  return head;
}

void BatchJournal::OnCommitted(const JournalHead& head, uint64_t sequence) {
  EmptyJournal(link_, head, sequence + 1 - head.messages,
               TimeAfter(link_.loop.clock().Now(), kSettleTimeout),
               std::bind_front(&BatchJournal::FreeOrSettle, this, head.slot));
}

void BatchJournal::OnFailed(const JournalHead& head, Time deadline, OnSettled done) {
  SettleSlot(
      link_, head.slot, deadline,
      [this, slot = head.slot, done = std::move(done)](const StatusOr<JournalHead>& settled) {
        FreeOrSettle(slot, settled);
        done(settled);
      });
}

void BatchJournal::FreeOrSettle(const std::string& slot, const StatusOr<JournalHead>& settled) {
  settled.ok() && settled->parts == 0 ? free_.push_back(*settled) : SettleLater(slot);
}

// Readers would do that too, but until then the journal takes space, and has values that may have been erased.
void BatchJournal::SettleLater(const std::string& slot) {
  const auto again = [this, slot](const StatusOr<JournalHead>& settled) {
    if (settled.ok() ? settled->parts != 0 : !absl::IsDataLoss(settled.status())) SettleLater(slot);
  };
  link_.loop.After(kSettlePause, [this, slot, again] {
    SettleSlot(link_, slot, TimeAfter(link_.loop.clock().Now(), kSettleTimeout), again);
  });
}

uint64_t BatchJournal::NoteRollbacks(const JournalHead& settled) {
  if (settled.undone == 0) return 0;
  Rollbacks& known = rollbacks_[settled.slot];
  if (settled.undone > known.count) known = {settled.undone, ++version_};
  return known.known_since;
}

// All slots are settled even after a rollback, so that one more read is enough.
void BatchJournal::Confirm(Reading reading, Time deadline,
                           std::function<void(StatusOr<bool>)> done) {
  if (reading.slots.empty()) return done(true);
  const std::string slot = std::move(reading.slots.extract(reading.slots.begin()).value());
  SettleSlot(link_, slot, deadline,
             [this, reading = std::move(reading), deadline,
              done = std::move(done)](const StatusOr<JournalHead>& settled) mutable {
               if (!settled.ok()) return done(settled.status());
               if (NoteRollbacks(*settled) > reading.version) {
                 done = [first = std::move(done)](const StatusOr<bool>& rest) {
                   first(rest.ok() ? StatusOr<bool>(false) : rest);
                 };
               }
               Confirm(std::move(reading), deadline, std::move(done));
             });
}

}  // namespace quern::cluster
