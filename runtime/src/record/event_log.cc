#include "quern/runtime/internal/event_log.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "codec/wire_sort.h"
#include "description/stored_signs.h"
#include "quern/runtime/check.h"
#include "quern/runtime/history.h"
#include "quern/runtime/internal/cause.h"
#include "record/record.h"

namespace quern::internal {
namespace {

constexpr size_t kEventsPerRead = 1000;

Status KeepsNoEvents() {
  return absl::FailedPreconditionError(
      "the grain has a History or a Journal: host its kind with {.keep_events = true}");
}

// Constant once main() has begun.
std::vector<EventTypes>& HistoriesOfProgram() {
  static auto* const all = new std::vector<EventTypes>();
  return *all;
}

}  // namespace

bool RegisterHistory(EventTypes types) {
  HistoriesOfProgram().push_back(types);
  return true;
}

std::vector<std::vector<std::string_view>> RegisteredHistories() {
  std::vector<std::vector<std::string_view>> all;
  for (const EventTypes types : HistoriesOfProgram()) {
    std::vector<std::string_view>& names = all.emplace_back();
    for (const HistoryEventType& type : types) names.push_back(type.name());
  }
  return all;
}

EventLog::EventLog(GrainBase* grain, EventTypes types) : grain_(*grain) {
  Record::Of(grain_).parts().events().AddTypes(types);
}

StatusOr<bool> EventLog::MayHaveFormerState() const {
  return record().value().MayHaveFormerState();
}

void EventLog::ForgetFormerState() {
  const RecordHost* const host = record().host();
  const bool is_doubted =
      events().based() != 0 || (host != nullptr && host->description().journal_since);
  if (is_doubted) events().set_based(EventNumbers::kOnEvents);
}

Record& EventLog::record() const {
  Record& record = Record::Of(grain_);
  QUERN_CHECK(record.has_value() && "a grain with a History needs a State");
  return record;
}

NewEvents& EventLog::events() const { return record().parts().events(); }

const std::string& EventLog::key() const { return record().queue().id().key; }
uint64_t EventLog::last() const { return events().last(); }
uint64_t EventLog::deleted() const { return events().deleted(); }
bool EventLog::has_unsaved() const { return events().last() != events().saved(); }
bool EventLog::keeps_json() const {
  return record().host() != nullptr && record().host()->options().keep_json;
}
void EventLog::Fail(const Status& why) { events().Fail(why); }
void EventLog::DeleteUpTo(uint64_t number) { events().DeleteUpTo(number); }
void EventLog::SetAfterSnapshot(uint64_t count) const { events().SetAfterSnapshot(count); }

void EventLog::Append(const HistoryEventType& type, std::string data, const Status& encoded) {
  const RecordHost* const host = record().host();
  StoredEvent event{.type = std::string(type.name()), .data = std::move(data)};
  if (!encoded.ok()) return Fail(CannotStore("its event " + event.type, encoded));
  if (event.type.empty())
    return Fail(absl::InvalidArgumentError("the Codec of its event has an empty kName"));
  if (event.data.size() > kEventBytesMax) {
    return Fail(absl::InvalidArgumentError(absl::StrCat("its event ", event.type, " has ",
                                                        event.data.size(), " bytes; the limit is ",
                                                        kEventBytesMax)));
  }
  if (record().in_system() && host == nullptr) {
    return Fail(absl::FailedPreconditionError("an event cannot be recorded before OnActivate"));
  }
  if (host != nullptr) {
    if (!host->options().keep_events) return Fail(KeepsNoEvents());
    if (const Status sign = CheckSignOfEvent(host->description(), type.sign, event.data);
        !sign.ok())
      return Fail(CannotStore("its event " + event.type, sign));
    event.time = host->WallNow();
    StatusOr<std::string> json = record().value().JsonOf(type.schema, event.data);
    if (!json.ok()) return Fail(json.status());
    event.json = *std::move(json);
  }
  events().Add(std::move(event));
}

Status EventLog::Read(EventRange range,
                      const std::function<Status(const StoredEvent&)>& visit) const {
  return ReadSavedEvents(record(), range, visit);
}

Status ReadSavedEvents(Record& record, EventRange range,
                       const std::function<Status(const StoredEvent&)>& visit) {
  const NewEvents& events = record.parts().events();
  RecordHost* const host = record.host();
  if (host == nullptr) return absl::OkStatus();
  if (!host->options().keep_events) return KeepsNoEvents();
  range.to = std::min(range.to, events.saved());
  StateClaim claim;
  {
    const WriteQueue::Front front(record.queue());  // the write of another handler may be under way
    if (Status saved = host->AwaitHeldSaves(); !saved.ok()) return saved;
    claim = record.queue().claim();
  }
  for (;;) {
    range.from = std::max(range.from, events.deleted() + 1);
    if (range.from > range.to || range.count_max == 0) return absl::OkStatus();
    auto page =
        host->ReadEvents(claim, {range.from, range.to, std::min(range.count_max, kEventsPerRead)});
    if (!page.ok()) return page.status();
    if (range.from <= events.deleted())
      continue;  // another handler has deleted some during the read
    for (size_t i = 0; i < std::max<size_t>(page->size(), 1);
         ++i, ++range.from, --range.count_max) {
      if (page->empty() || (*page)[i].number != range.from) {
        return absl::DataLossError(absl::StrCat("the store lacks event ", range.from, " of ",
                                                claim.id.ToString(),
                                                ": restore its events with its state"));
      }
      if (Status same = RestateEvent(host->description(), events.types(), (*page)[i]); !same.ok())
        return same;
      if (Status visited = visit((*page)[i]); !visited.ok()) return visited;
    }
  }
}

Status RestateEvent(const KindDescription& description, EventTypes types, StoredEvent& event) {
  if (!description.restates() && !DependsOnSign(event.data)) return absl::OkStatus();
  for (const HistoryEventType& type : types) {
    if (type.name() != event.type) continue;
    if (const Status sign = CheckSignOfEvent(description, type.sign, event.data); !sign.ok())
      return UnreadableEvent(event, Reworded(sign, absl::StrCat("it ", sign.message())));
    const Status same = description.Restate(event.type, type.schema, event.data);
    return same.ok() ? same : UnreadableEvent(event, same);
  }
  return absl::OkStatus();
}

Status UnknownEvent(const StoredEvent& event) {
  return absl::FailedPreconditionError(absl::StrCat("event ", event.number, " has the type ",
                                                    event.type, ": list it among the events"));
}

Status UnreadableEvent(const StoredEvent& event, const Status& why) {
  return WithCausesOf(absl::DataLossError(absl::StrCat("event ", event.number, " (", event.type,
                                                       ") does not parse: ", why.message())),
                      why);
}

}  // namespace quern::internal
