#include "schedule/schedule_table.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <absl/strings/str_cat.h>

#include "delivery/retry.h"
#include "delivery/tickets.h"
#include "quern/runtime/check.h"

namespace quern::schedule {
namespace {

constexpr size_t kEndedCallsMax = 1024;

uint64_t ReceiverNumber(const ScheduleId& id) { return StableHash(id.receiver(), 0); }

Duration RetryPause(uint32_t failures, uint64_t jitter) {
  return delivery::PauseAfter(failures, jitter, {kTickRetryMin, kTickRetryMax});
}

Status ShardIsFull() {
  return absl::ResourceExhaustedError(
      absl::StrCat("its shard has ", kSchedulesPerShardMax, " schedules, the maximum"));
}

}  // namespace

Status ScheduleTable::Load(uint32_t number, Page page, WallTime now) {
  const auto lacks_time = [](const Entry& entry) {
    return entry.next <= 0 && !entry.id.is_wake_up();
  };
  if (std::ranges::any_of(page.entries, lacks_time)) {
    return absl::DataLossError("a schedule has no due time");
  }
  if (number >= pages_.size()) pages_.resize(number + 1);
  QUERN_DCHECK(pages_[number].empty());
  cold_.Remove(number);
  if (number == 0) notes_ = std::move(page.notes);
  pages_with_room_.insert(number);
  NoteLatestSent(page, now);
  for (Entry& entry : page.entries) {
    const auto [place, is_new] = slots_.try_emplace(entry.id);
    if (!is_new) {
      // It was cancelled and set again, and only one of the two pages was written before a crash.
      // Neither call has returned OK, so either entry may stay.
      changed_pages_.insert(number);
      continue;
    }
    Restore(place, std::move(entry), number);
    if (place->first.is_wake_up()) {
      queue_.Add(place->second.number, ReceiverNumber(place->first), WallTime::min());
    } else {
      unstored_.insert(place->second.number);
    }
  }
  return absl::OkStatus();
}

std::optional<Page> ScheduleTable::IdlePage(uint32_t number, WallTime until) const {
  const auto only_waits = [&](Place place) {
    const Slot& slot = place->second;
    return slot.rule.ok() && (slot.paused || slot.send_at() > until) && slot.last_error.ok() &&
           !queue_.IsUnderWay(slot.number);
  };
  if (pages_[number].empty() || changed_pages_.contains(number) ||
      !std::ranges::all_of(pages_[number], only_waits)) {
    return std::nullopt;
  }
  Page page{.latest_sent = Nanoseconds(latest_sent_)};
  for (const Place place : pages_[number]) page.entries.push_back(EntryOf(*place));
  return page;
}

void ScheduleTable::Unload(uint32_t number, PageSummary summary) {
  QUERN_DCHECK(!changed_pages_.contains(number));
  if (number >= pages_.size()) pages_.resize(number + 1);
  for (const Place place : std::exchange(pages_[number], {})) {
    ForgetNumber(place->second.number);
    slots_.erase(place);
  }
  pages_with_room_.erase(number);
  cold_.Add(number, std::move(summary));
}

// While pages can be added, a load is only worth half a page of room.
std::optional<uint32_t> ScheduleTable::PageToReuse(size_t count) const {
  size_t room = 0;
  for (auto it = pages_with_room_.begin(); it != pages_with_room_.end() && room < count; ++it) {
    room += kSchedulesPerPage - pages_[*it].size();
  }
  if (room >= count) return std::nullopt;
  const bool can_grow = room + (kPagesMax - pages_.size()) * kSchedulesPerPage >= count;
  const size_t used_max = can_grow ? kSchedulesPerPage / 2 : kSchedulesPerPage - 1;
  for (const auto& [number, summary] : cold_.summaries()) {
    if (summary.fingerprints.size() <= used_max) return number;
  }
  return std::nullopt;
}

Status ScheduleTable::Adopt(Page page, WallTime now) {
  if (size() + page.entries.size() > kSchedulesPerShardMax) return ShardIsFull();
  for (const Entry& entry : page.entries) {
    if (Status valid = CheckId(entry.id); !valid.ok()) return valid;
    if (entry.next <= 0 && !entry.id.is_wake_up()) {
      return absl::InvalidArgumentError("a schedule has no due time");
    }
  }
  NoteLatestSent(page, now);
  for (Entry& entry : page.entries) {
    if (const auto twin = slots_.find(entry.id); twin != slots_.end() &&
                                                 entry.set_at > twin->second.set_at &&
                                                 entry.definition != twin->second.definition) {
      entry.paused |= twin->second.paused;
      Erase(twin);
    }
    const auto [place, is_new] = slots_.try_emplace(entry.id);
    if (!is_new && !entry.id.is_wake_up()) continue;
    // As in Set(), the answer to a wake-up that is under way must not end the entry.
    is_new ? Restore(place, std::move(entry), PageWithRoom()) : Renumber(place);
    NoteChange(place);
  }
  return absl::OkStatus();
}

Status ScheduleTable::Set(const ScheduleId& id, const Definition& definition, WallTime now,
                          const std::optional<RunningTick>& by, std::optional<uint64_t> call) {
  if (Status valid = CheckId(id); !valid.ok()) return valid;
  Slot fresh;
  if (!id.is_wake_up()) {
    fresh.definition = definition;
    fresh.call = call;
    fresh.rule = CheckNewDefinition(definition, now);
    if (!fresh.rule.ok()) return fresh.rule.status();
    fresh.next = fresh.rule->First(now, LatestSent(now));
    // The receiver's mark of this name may be that of any tick that was sent.
    const bool is_late = definition.timing.kind == Timing::kAt && fresh.next <= now;
    fresh.was_set_late = is_late || (!fresh.rule->repeats() && fresh.next <= highest_sent_);
  }
  auto place = slots_.find(id);
  if (call.has_value() && ((place != slots_.end() && place->second.call == call) ||
                           std::ranges::count(ended_calls_, *call) != 0)) {
    return absl::OkStatus();
  }
  if (place == slots_.end()) {
    if (size() >= kSchedulesPerShardMax) return ShardIsFull();
    place = slots_.try_emplace(id).first;
    AddToPage(place, PageWithRoom());
  }
  Slot& slot = place->second;
  if (slot.rule.ok() && slot.definition.timing == definition.timing &&
      definition.timing.kind != Timing::kAfter) {
    if (std::exchange(slot.definition, definition) != definition) NoteChange(place);
    // A receiver whose clock is behind finds its tick early, and asks for the same time again.
    slot.set_again = slot.owed.empty() && !slot.rule->repeats() &&
                     now <= WallTimeAfter(slot.next, kScheduleClockSkewMax);
    return absl::OkStatus();
  }
  // The running tick keeps its number and its failures, and the new schedule waits behind it.
  if (by.has_value() && slot.rule.ok() && WallTimeOf(by->first_due) == slot.oldest() &&
      by->due >= by->first_due) {
    slot.owed = {OwedTicks{by->first_due, by->due, slot.present(), slot.present_was_set_late()}};
    slot.definition = definition;
    slot.rule = std::move(fresh.rule);
    slot.next = fresh.next;
    slot.was_set_late = fresh.was_set_late;
    slot.set_again = false;
    slot.rewound_from = kNoTick;
    slot.call = call;
    NoteChange(place);
    return absl::OkStatus();
  }
  fresh.number = slot.number;
  fresh.page = slot.page;
  fresh.paused = slot.paused;
  slot = std::move(fresh);
  Renumber(place);
  NoteChange(place);
  return absl::OkStatus();
}

void ScheduleTable::Cancel(const ScheduleId& id) {
  if (const auto place = slots_.find(id); place != slots_.end()) Erase(place);
}

Status ScheduleTable::SetPaused(const ScheduleId& id, bool paused, WallTime now) {
  const auto place = slots_.find(id);
  if (place == slots_.end()) return absl::NotFoundError("there is no such schedule");
  Slot& slot = place->second;
  if (std::exchange(slot.paused, paused) == paused) return absl::OkStatus();
  failing_.erase(slot.number);
  if (slot.rule.ok() && slot.rule->repeats()) {
    if (paused) {
      slot.KeepDueTicks(now);
    } else {
      slot.next = slot.rule->FirstAfter(slot.next, now);
      if (slot.owed.empty()) slot.ForgetFailures();
    }
  }
  slot.oldest() == kNoTick ? Erase(place) : NoteChange(place);
  return absl::OkStatus();
}

void ScheduleTable::NoteSetTime(const ScheduleId& id, WallTime now) {
  const auto place = slots_.find(id);
  if (place == slots_.end()) return;
  place->second.set_at = Nanoseconds(now);
  changed_pages_.insert(place->second.page);
}

bool ScheduleTable::Holds(const GrainId& receiver) const {
  const auto first = slots_.upper_bound({receiver.kind, receiver.key});
  return first != slots_.end() && first->first.receiver() == receiver;
}

std::vector<std::string> ScheduleTable::Kinds() const {
  std::set<std::string> kinds;
  for (auto it = slots_.begin(); it != slots_.end();
       it = slots_.lower_bound({it->first.kind + '\0'}))
    kinds.insert(it->first.kind);
  for (const auto& [number, summary] : cold_.summaries()) {
    for (const ScheduleId& id : summary.kinds) kinds.insert(id.kind);
  }
  return {kinds.begin(), kinds.end()};
}

const std::vector<std::string>* ScheduleTable::KindsAt(const PlaceId& place) const {
  const auto note = std::ranges::find(notes_, place, &PlaceNote::place);
  return note == notes_.end() ? nullptr : &note->kinds;
}

void ScheduleTable::SetKindsAt(const PlaceId& place, std::vector<std::string> kinds) {
  if (KindsAt(place) != nullptr && *KindsAt(place) == kinds) return;
  std::erase_if(notes_, [&place](const PlaceNote& note) { return note.place == place; });
  notes_.push_back({place, std::move(kinds)});
  changed_pages_.insert(pages_.empty() ? PageWithRoom() : 0);
}

std::vector<ScheduleTable::Row> ScheduleTable::List(const ScheduleId& after, bool same_receiver,
                                                    size_t limit) const {
  std::vector<Row> rows;
  for (auto it = slots_.upper_bound(after); it != slots_.end() && rows.size() < limit; ++it) {
    if (same_receiver && (it->first.kind != after.kind || it->first.key != after.key)) break;
    if (!it->first.is_wake_up()) rows.push_back({EntryOf(*it), it->second.last_error});
  }
  return rows;
}

std::vector<ScheduleTable::Row> ScheduleTable::List(const PageNumbers& pages) const {
  std::vector<Row> rows;
  for (const uint32_t number : pages) {
    QUERN_DCHECK(!cold_.contains(number));
    for (const Place place : pages_[number]) {
      if (!place->first.is_wake_up()) rows.push_back({EntryOf(*place), place->second.last_error});
    }
  }
  return rows;
}

Page ScheduleTable::PageOf(const GrainId& receiver) const {
  Page page{.latest_sent = Nanoseconds(latest_sent_)};
  for (auto it = slots_.lower_bound({receiver.kind, receiver.key});
       it != slots_.end() && page.entries.size() < kSchedulesPerPage; ++it) {
    if (it->first.kind != receiver.kind || it->first.key != receiver.key) break;
    page.entries.push_back(EntryOf(*it));
  }
  return page;
}

std::optional<GrainId> ScheduleTable::ReceiverAfter(const GrainId& receiver) const {
  const auto next = slots_.lower_bound({receiver.kind, receiver.key + '\0'});
  return next == slots_.end() ? std::nullopt : std::optional(next->first.receiver());
}

std::map<uint32_t, Page> ScheduleTable::TakeChanges() {
  std::map<uint32_t, Page> changes;
  for (const uint32_t number : std::exchange(changed_pages_, {})) {
    Page& page = changes[number];
    page.latest_sent = Nanoseconds(latest_sent_);
    if (number == 0) page.notes = notes_;
    for (const Place place : pages_[number]) page.entries.push_back(EntryOf(*place));
  }
  return changes;
}

void ScheduleTable::OnStored(Time now) {
  for (const uint64_t number : std::exchange(unstored_, {})) {
    auto& [id, slot] = *by_number_.at(number);
    if (std::exchange(slot.blame.unstored, false) && !slot.paused) {
      queue_.Add(number, ReceiverNumber(id), TimeAfter(now, RetryPause(slot.failures, number)));
    } else if (id.is_wake_up()) {
      queue_.Add(number, ReceiverNumber(id), TimeAfter(now, kOutboxWakeEvery));
    } else if (!slot.paused && slot.rule.ok()) {
      queue_.Add(number, ReceiverNumber(id), slot.send_at());
      unchecked_.push_back(number);
    }
  }
}

// One that is under way is looked at after its answer.
void ScheduleTable::Rewind(Moment now) {
  const Duration offset = now.wall.time_since_epoch() - now.steady.time_since_epoch();
  if (offset < highest_offset_ - kScheduleClockSkewMax) {
    highest_offset_ = offset;
    for (const auto& [id, slot] : slots_) unchecked_.push_back(slot.number);
  }
  highest_offset_ = std::max(highest_offset_, offset);
  for (const uint64_t number : std::exchange(unchecked_, {})) {
    const auto found = by_number_.find(number);
    if (found == by_number_.end() || queue_.IsUnderWay(number)) continue;
    if (found->second->second.Rewind(now.wall)) NoteChange(found->second);
  }
}

std::optional<ScheduleTable::Delivery> ScheduleTable::Next(Moment now) {
  wall_ = {now.wall, now.steady};
  Rewind(now);
  while (const std::optional<uint64_t> number = queue_.Take(now)) {
    const Place place = by_number_.at(*number);
    auto& [id, slot] = *place;
    if (id.is_wake_up()) return Delivery{*number, id.receiver(), {}, kOutboxWakeEvery};
    // The clock may have been set during a pause after a failure.
    const bool has_moved = slot.UndoRewind(now.wall) || slot.Rewind(now.wall);
    if (has_moved || slot.send_at() > now.wall) {
      queue_.Finish(*number);
      has_moved ? NoteChange(place) : queue_.Add(*number, ReceiverNumber(id), slot.send_at());
      continue;
    }
    slot.set_again = false;
    if (!slot.blame.to_park.ok()) {
      const ScheduleTick tick{id.name, slot.sent, slot.present().data, slot.oldest()};
      return Delivery{*number, id.receiver(), tick, {}, slot.blame.to_park, slot.failures};
    }
    slot.sent = slot.DueAt(now.wall);
    if (slot.present().missed == MissedTicks::kSkip && now.wall - slot.sent > kTickLateMax) {
      queue_.Finish(*number);
      Advance(place);
      continue;
    }
    latest_sent_ = std::max(LatestSent(now.wall), slot.sent);
    highest_sent_ = std::max(highest_sent_, slot.sent);
    Settlement settled{settled_.Take(ReceiverNumber(id), *number), IsOnlyOne(place)};
    ScheduleTick tick{id.name, slot.sent, slot.present().data, slot.oldest(), std::move(settled)};
    if (slot.present_was_set_late()) tick.was_set_late = true;
    return Delivery{*number, id.receiver(), std::move(tick), Duration(slot.present().timeout)};
  }
  return std::nullopt;
}

uint32_t ScheduleTable::OnAnswer(uint64_t number, const StatusOr<bool>& answer, Time now) {
  queue_.Finish(number);
  const SettledTicks::Ticks taken = settled_.Finish(number);
  const auto found = by_number_.find(number);
  if (found == by_number_.end()) return 0;
  const Place place = found->second;
  auto& [id, slot] = *place;
  if (!answer.ok()) {
    for (const auto& tick : taken) settled_.Add(ReceiverNumber(id), tick);
    const bool parked = !slot.blame.to_park.ok();
    const WallTime since = slot.blame.since;
    slot.NoteFailure(answer.status(), WallTimeOf(wall_.ToStored(now)));
    // The page says whether the tick may be parked, so that the next activation does not send it.
    if (parked != !slot.blame.to_park.ok() || since != slot.blame.since) {
      slot.blame.unstored = true;
      NoteChange(place);
    }
    const Duration pause = RetryPause(++slot.failures, number);
    if (!slot.paused && !unstored_.contains(number)) {
      queue_.Add(number, ReceiverNumber(id), TimeAfter(now, pause));
    }
    if (!slot.paused && slot.failures >= kFailuresBeforeWarning) failing_.insert(number);
    return slot.failures;
  }
  slot.blame = {};
  if (slot.set_again) {
    if (slot.paused || unstored_.contains(number)) return 0;
    queue_.Add(number, ReceiverNumber(id), TimeAfter(now, RetryPause(++slot.repeats, number)));
  } else if (!id.is_wake_up()) {
    if (!IsOnlyOne(place)) {
      const auto due = static_cast<uint64_t>(Nanoseconds(slot.sent));
      settled_.Add(ReceiverNumber(id), {delivery::StreamOfSchedule(id.name), due});
      if (slot.present_was_set_late()) {
        settled_.Add(ReceiverNumber(id), {delivery::StreamOfSchedule(id.name, due), due});
      }
    }
    Advance(place);
  } else if (*answer) {
    Erase(place);
  } else {
    slot.failures = 0;
    failing_.erase(number);
    queue_.Add(number, ReceiverNumber(id), TimeAfter(now, kOutboxWakeEvery));
  }
  return 0;
}

std::optional<ScheduleTable::Row> ScheduleTable::FirstStalled() const {
  if (stalled_.empty()) return std::nullopt;
  const Place place = by_number_.at(*stalled_.begin());
  return Row{EntryOf(*place), place->second.rule.status()};
}

uint32_t ScheduleTable::pages_in_use() const {
  uint32_t count = page_count();
  while (count > 0 && pages_[count - 1].empty() && !cold_.contains(count - 1)) --count;
  return std::max<uint32_t>(count, notes_.empty() ? 0 : 1);
}

void ScheduleTable::Restore(Place place, Entry entry, uint32_t page) {
  Slot& slot = place->second;
  slot.Restore(std::move(entry));
  AddToPage(place, page);
  Renumber(place);
  if (place->first.is_wake_up()) return;
  slot.rule = CheckDefinition(slot.definition);
  slot.last_error = slot.rule.status();
  if (!slot.rule.ok()) stalled_.insert(slot.number);
}

void ScheduleTable::NoteLatestSent(const Page& page, WallTime now) {
  highest_sent_ = std::max(highest_sent_, WallTimeOf(page.latest_sent));
  if (WallTimeOf(page.latest_sent) <= WallTimeAfter(now, kScheduleClockSkewMax)) {
    latest_sent_ = std::max(latest_sent_, WallTimeOf(page.latest_sent));
  }
}

void ScheduleTable::AddToPage(Place place, uint32_t page) {
  place->second.page = page;
  pages_[page].push_back(place);
  if (pages_[page].size() >= kSchedulesPerPage) pages_with_room_.erase(page);
}

uint32_t ScheduleTable::PageWithRoom() {
  if (pages_with_room_.empty()) {
    pages_with_room_.insert(static_cast<uint32_t>(pages_.size()));
    pages_.emplace_back();
  }
  return *pages_with_room_.begin();
}

void ScheduleTable::Renumber(Place place) {
  ForgetNumber(std::exchange(place->second.number, ++last_number_));
  by_number_.emplace(last_number_, place);
}

void ScheduleTable::ForgetNumber(uint64_t number) {
  queue_.Remove(number);
  unstored_.erase(number);
  stalled_.erase(number);
  failing_.erase(number);
  by_number_.erase(number);
}

void ScheduleTable::Erase(Place place) {
  const Slot& slot = place->second;
  if (IsOnlyOne(place)) settled_.Forget(ReceiverNumber(place->first));
  ForgetNumber(slot.number);
  std::erase(pages_[slot.page], place);
  pages_with_room_.insert(slot.page);
  changed_pages_.insert(slot.page);
  slots_.erase(place);
}

void ScheduleTable::Advance(Place place) {
  Slot& slot = place->second;
  slot.PassSent();
  if (slot.call.has_value() && slot.oldest() == kNoTick) ended_calls_.push_back(*slot.call);
  if (ended_calls_.size() > kEndedCallsMax) ended_calls_.pop_front();
  slot.ForgetFailures();
  failing_.erase(slot.number);
  slot.oldest() == kNoTick ? Erase(place) : NoteChange(place);
}

void ScheduleTable::NoteChange(Place place) {
  queue_.Remove(place->second.number);
  unstored_.insert(place->second.number);
  changed_pages_.insert(place->second.page);
}

bool ScheduleTable::IsOnlyOne(Place place) const {
  const auto is_sibling = [&](Slots::const_iterator other) {
    return other != slots_.end() && !other->first.is_wake_up() &&
           other->first.key == place->first.key && other->first.kind == place->first.kind;
  };
  return !is_sibling(std::next(place)) &&
         (place == slots_.begin() || !is_sibling(std::prev(place))) &&
         cold_.WithReceiver(place->first.receiver(), 1).empty();
}

WallTime ScheduleTable::LatestSent(WallTime now) const {
  return latest_sent_ <= WallTimeAfter(now, kScheduleClockSkewMax) ? latest_sent_ : WallTime();
}

}  // namespace quern::schedule
