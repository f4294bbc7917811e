#include "quern/delivery/marks.h"

#include <algorithm>
#include <chrono>
#include <limits>
#include <optional>
#include <utility>

#include <absl/cleanup/cleanup.h>
#include <absl/strings/str_cat.h>

#include "delivery/consumer_check.h"
#include "delivery/tickets.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/handler_access.h"
#include "quern/runtime/internal/utf8.h"
#include "quern/runtime/system.h"
#include "quern/schedule/limits.h"
#include "quern/schedule/schedule_tick.h"
#include "quern/support/cause.h"

namespace quern {
namespace delivery {

void EncodeParcel(const Parcel& parcel, std::string* out) {
  DerivedCodec<Parcel>::Encode(parcel, out);
}

Status DecodeParcel(std::string_view bytes, Parcel* parcel) {
  return DerivedCodec<Parcel>::Decode(bytes, parcel);
}

}  // namespace delivery

namespace {

void Refuse(const Status& why, Confirmation* confirmation) {
  const std::string_view text(why.message().data(), why.message().size());
  confirmation->refusal_code = static_cast<int32_t>(why.code());
  confirmation->refusal = quern::internal::Utf8Prefix(text, kRefusalBytesMax);
  confirmation->refusal_causes = support::CausesToWire(why);
}

// Returns true if the caller's clock agrees with a tick, and shows that `mark` is the due time of one that a
// wrong clock has sent. A late copy of a tick finds no such mark, because the marks of right clocks are past.
bool IsMarkOfWrongClock(uint64_t mark, uint64_t due) {
  System* const system = mark > due ? internal::SystemOfCaller() : nullptr;
  if (system == nullptr) return false;
  const Duration latest = system->clock().WallNow().time_since_epoch() + kScheduleClockSkewMax;
  return std::cmp_less_equal(due, latest.count()) && std::cmp_greater(mark, latest.count());
}

// Returns true if the caller's clock has not reached this due time.
bool IsStillAhead(uint64_t due) {
  System* const system = internal::SystemOfCaller();
  return system != nullptr &&
         std::cmp_greater(due, system->clock().WallNow().time_since_epoch().count());
}

// Returns true if the tick `mark` may come again after the mark of its schedule has gone back: its shard does not
// know that it was applied, or `tick` is that of a wrong clock, so a late copy of it would pass.
bool MayComeAgain(uint64_t mark, const ScheduleTick& tick) {
  const auto due = static_cast<uint64_t>(tick.due.time_since_epoch().count());
  const auto first_due = static_cast<uint64_t>(tick.first_due.time_since_epoch().count());
  return mark > 0 && mark < due &&
         ((first_due > 0 && first_due <= mark) || IsMarkOfWrongClock(due, mark));
}

Status CheckCallerIsNotStateless() {
  System* const system = internal::SystemOfCaller();
  const auto grain = system != nullptr ? internal::OwnActivation::Get() : std::nullopt;
  return grain.has_value() ? delivery::CheckIsNotStateless(*system, grain->id()) : Status();
}

}  // namespace

Confirmation Marks::ApplyEncoded(const delivery::Parcel& parcel,
                                 const std::function<Status(std::string_view)>& handle) {
  return ApplyAs(std::nullopt, parcel, handle);
}

Confirmation Marks::ApplyAs(internal::Sign reader, const delivery::Parcel& parcel,
                            const std::function<Status(std::string_view)>& handle) {
  Confirmation confirmation;
  if (const Status fit = CheckCallerIsNotStateless(); !fit.ok()) {
    Refuse(fit, &confirmation);
    return confirmation;
  }
  confirmation = ApplyOwnStream(reader, parcel, handle);
  // A consumer need not save after a batch that has changed nothing.
  if (parcel.closes.empty() || confirmation.refusal_code != 0 || confirmation.duplicates != 0) {
    return confirmation;
  }
  bool has_closed = true;
  for (size_t i = 0; i + 1 < parcel.closes.size(); i += 2) {
    const uint64_t ticket = parcel.closes[i + 1];
    has_closed &= ticket != 0 && ticket <= delivery::kTicketMax && Close(parcel.closes[i], ticket);
  }
  confirmation.has_closed = has_closed;
  return confirmation;
}

Confirmation Marks::ApplyOwnStream(internal::Sign reader, const delivery::Parcel& parcel,
                                   const std::function<Status(std::string_view)>& handle) {
  Confirmation confirmation;
  const uint64_t ticket = parcel.ticket.value_or(0);
  if ((parcel.first == 0 && (ticket == 0 || !parcel.messages.empty())) ||
      parcel.first > std::numeric_limits<uint64_t>::max() - parcel.messages.size() ||
      ticket > delivery::kTicketMax) {
    Refuse(absl::InvalidArgumentError("the numbers of the batch are out of range"), &confirmation);
    return confirmation;
  }
  if (parcel.first == 0) {
    Close(parcel.stream, ticket);
    return confirmation;
  }
  if (ticket == 0) return ApplyMessages(reader, parcel, handle);
  if (Find(parcel.stream) == nullptr) {
    if (const Status admitted = Admit(parcel, &confirmation); !admitted.ok()) {
      Refuse(admitted, &confirmation);
      return confirmation;
    }
  }
  if (Entry& entry = Touch(parcel.stream, Life::kOpen); ticket > entry.ticket) {
    entry.ticket = ticket;
    entry.life = Life::kOpen;
  }
  confirmation = ApplyMessages(reader, parcel, handle);
  if (CountOpen() > kMarksCloseFrom) confirmation.awaits_close = true;
  return confirmation;
}

Status Marks::ApplyTick(const ScheduleTick& tick, const std::function<Status()>& handle) {
  const auto due = static_cast<uint64_t>(tick.due.time_since_epoch().count());
  uint64_t stream = delivery::StreamOfSchedule(tick.name, tick.was_parked ? due : 0);
  if (Entry* const last = Find(stream); last != nullptr && !last->applying && !tick.was_parked) {
    // The last tick gets a mark of its own if that of the schedule will not always cover it.
    const uint64_t mark = last->mark;
    const bool is_wrong = IsMarkOfWrongClock(mark, due);
    if (is_wrong) last->mark = due - 1;
    if (is_wrong || MayComeAgain(mark, tick)) {
      const Life life = is_wrong ? Life::kOpen : Life::kClosed;
      Touch(delivery::StreamOfSchedule(tick.name, mark), life).mark = mark;
    }
  }
  const uint64_t own = delivery::StreamOfSchedule(tick.name, due);
  const Entry* const of_name = Find(stream);
  const bool is_late =
      tick.was_set_late.value_or(false) && of_name != nullptr && of_name->mark > due;
  if (is_late || Find(own) != nullptr) stream = own;
  const delivery::Parcel parcel{stream, due, {std::string()}};
  if (tick.settled.has_value()) {
    for (Entry& entry : table_.entries) {
      if (entry.life != Life::kOpen || entry.ticket != 0 || entry.stream == parcel.stream) continue;
      const auto ends_it = [&](const schedule::TickId& settled) {
        return settled.stream == entry.stream && settled.due >= entry.mark;
      };
      if (entry.mark > due && IsStillAhead(entry.mark)) continue;
      if (tick.settled->all_others || std::ranges::any_of(tick.settled->ticks, ends_it)) {
        entry.life = Life::kClosed;
      }
    }
    if (Find(parcel.stream) == nullptr) {
      if (Status room = MakeRoom(delivery::TicketAt(tick.due)); !room.ok()) return room;
    }
    Touch(parcel.stream, Life::kOpen).life = Life::kOpen;
    Trim(producers_max_);
  }
  const uint64_t before = Touch(parcel.stream).mark;
  Status handled;
  const Confirmation confirmation =
      ApplyMessages(std::nullopt, parcel, [&](std::string_view) { return handled = handle(); });
  if (!handled.ok()) Touch(parcel.stream).mark = before;  // a mark is always that of a tick
  if (confirmation.refusal_code == 0 || !handled.ok()) return handled;
  return absl::UnavailableError("the receiver still handles an earlier tick of this schedule");
}

// `handle` may suspend, and other handlers may change the entries meanwhile. So no reference to an
// entry is kept across it.
Confirmation Marks::ApplyMessages(internal::Sign reader, const delivery::Parcel& parcel,
                                  const std::function<Status(std::string_view)>& handle) {
  Confirmation confirmation;
  Entry& entry = Touch(parcel.stream);
  if (entry.applying) {
    confirmation.mark = entry.mark;
    Refuse(absl::UnavailableError("the consumer still handles an earlier batch"), &confirmation);
    return confirmation;
  }
  entry.mark = std::max(entry.mark, parcel.first - 1);
  entry.applying = true;
  confirmation.mark = entry.mark;
  const absl::Cleanup finish = [&] { Touch(parcel.stream).applying = false; };
  uint64_t sequence = parcel.first - 1;
  for (const std::string& message : parcel.messages) {
    if (++sequence <= confirmation.mark) {
      ++confirmation.duplicates;
      continue;
    }
    Status handled = internal::CheckSign(parcel.SignAt(sequence - parcel.first), reader, message);
    if (handled.ok()) handled = handle(message);
    if (!handled.ok()) {
      Refuse(handled, &confirmation);
      break;
    }
    confirmation.mark = sequence;
    Entry& applied = Touch(parcel.stream);
    applied.mark = sequence;
    applied.applying = true;
  }
  return confirmation;
}

Status Marks::Admit(const delivery::Parcel& parcel, Confirmation* confirmation) {
  if (Status room = MakeRoom(*parcel.ticket); !room.ok()) return room;
  if (table_.expired_through != 0 && parcel.since.value_or(0) <= table_.expired_through) {
    return absl::FailedPreconditionError(
        "the consumer may have applied this message, and has forgotten its sender after a week of "
        "silence: park it, and replay it if its effect is missing");
  }
  if (*parcel.ticket > table_.closed_through) return absl::OkStatus();
  // This ticket stays valid until all closed entries have left, so the sender does not starve.
  uint64_t highest = table_.closed_through;
  for (const Entry& entry : table_.entries) {
    if (entry.life == Life::kClosed) highest = std::max(highest, entry.ticket);
  }
  confirmation->ticket_needed = highest + 1;
  return absl::UnavailableError("the batch may be a late copy, so it needs a new ticket");
}

Status Marks::MakeRoom(uint64_t now) {
  if (CountOpen() <= kMarksDefault) return absl::OkStatus();
  constexpr auto kSilence = static_cast<uint64_t>(kMarkSilenceMax / std::chrono::microseconds(1));
  table_.forgotten += std::erase_if(table_.entries, [&](const Entry& entry) {
    const uint64_t heard = entry.ticket != 0 ? entry.ticket : entry.mark / 1000;  // a due time
    if (entry.life != Life::kOpen || entry.applying || heard + kSilence >= now) return false;
    table_.expired_through = std::max(table_.expired_through, entry.ticket);
    return true;
  });
  if (CountOpen() < kMarksOpenMax) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("the consumer waits for one of its ",
                                                   kMarksOpenMax, " senders to close its stream"));
}

// An entry with a higher ticket belongs to messages that were sent after the close.
bool Marks::Close(uint64_t stream, uint64_t ticket) {
  Entry* const entry = Find(stream);
  if (entry == nullptr || entry->ticket > ticket) return entry != nullptr;
  entry->ticket = ticket;
  entry->life = Life::kClosed;
  Trim(producers_max_);
  return true;
}

Marks::Entry& Marks::Touch(uint64_t stream, Life life_if_new) {
  if (Entry* const found = Find(stream)) {
    std::rotate(found, found + 1, table_.entries.data() + table_.entries.size());
    return table_.entries.back();
  }
  if (life_if_new != Life::kOpen) Trim(std::max<size_t>(producers_max_, 1) - 1);
  return table_.entries.emplace_back(Entry{.stream = stream, .life = life_if_new});
}

Marks::Entry* Marks::Find(uint64_t stream) {
  const auto found =
      std::ranges::find(table_.entries.rbegin(), table_.entries.rend(), stream, &Entry::stream);
  return found == table_.entries.rend() ? nullptr : &*found;
}

size_t Marks::CountOpen() const {
  return static_cast<size_t>(std::ranges::count(table_.entries, Life::kOpen, &Entry::life));
}

void Marks::Trim(size_t kept) {
  size_t count = table_.entries.size() - CountOpen();
  if (count <= kept) return;
  std::erase_if(table_.entries, [&](const Entry& entry) {
    if (count <= kept || entry.life == Life::kOpen || entry.applying) return false;
    --count;
    if (entry.life == Life::kCounted) ++table_.forgotten;
    table_.closed_through = std::max(table_.closed_through, entry.ticket);
    return true;
  });
}

bool Codec<Marks>::OutlivesClear(const Marks& marks) {
  return std::ranges::any_of(marks.table_.entries, [](const Marks::Entry& entry) {
    return entry.life != Marks::Life::kClosed;
  });
}

void Codec<Marks>::Encode(const Marks& marks, std::string* out) {
  internal::EncodeMarkTable(marks.table_, out);
}

Status Codec<Marks>::Decode(std::string_view bytes, Marks* marks) {
  StatusOr<internal::MarkTable> table = internal::DecodeMarkTable(bytes);
  if (!table.ok()) return table.status();
  marks->table_ = *std::move(table);
  return absl::OkStatus();
}

}  // namespace quern
