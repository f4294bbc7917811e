// The methods that show what has happened: DeadLetters and Timeline.

#include <algorithm>
#include <chrono>
#include <limits>
#include <map>
#include <set>
#include <tuple>

#include <absl/strings/match.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_format.h>

#include "base/fields.h"
#include "methods/losses.h"
#include "methods/method.h"
#include "text/text.h"

namespace quern::admin {
namespace {

// ---- DeadLetters

Status CheckReason(const std::string& reason) {
  std::vector<std::string> reasons;
  for (size_t i = 0; i < kDeadLetterReasons; ++i)
    reasons.emplace_back(DeadLetterReasonName(static_cast<DeadLetterReason>(i)));
  if (reason.empty() || std::ranges::count(reasons, reason) != 0) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "\"" + reason + "\" is no reason of dead letters: " + http::Choices(reason, reasons));
}

Status ListDeadLetters(const Call& call, const v1::DeadLettersRequest& request,
                       v1::DeadLettersResponse& response) {
  const std::string wanted = http::Normalized(request.reason());
  if (Status known = CheckReason(wanted); !known.ok()) return known;
  System& system = call.node.system;
  std::map<std::pair<DeadLetterReason, std::string>, v1::DeadLetterGroup*> groups;
  for (const DeadLetter& letter : system.RecentDeadLetters()) {
    if (!wanted.empty() && DeadLetterReasonName(letter.reason) != wanted) continue;
    v1::DeadLetterGroup*& row = groups[{letter.reason, letter.message}];
    if (row == nullptr) row = response.add_groups();
    row->set_node(call.node.name);
    row->set_reason(std::string(DeadLetterReasonName(letter.reason)));
    row->set_message(letter.message);
    row->set_count(row->count() + 1);
    row->set_advice(std::string(DeadLetterAdvice(letter.reason)));
    row->set_target(letter.target);
    row->set_sender(letter.sender);
    row->set_why(letter.why);
    row->set_age_ms(http::Milliseconds(system.clock().Now() - letter.at));
  }
  response.set_total(static_cast<double>(system.dead_letters()));
  return absl::OkStatus();
}

void ReduceDeadLetters(const v1::DeadLettersRequest& request, v1::DeadLettersResponse& response) {
  KeepFirst(PageRows(request.limit()), *response.mutable_groups(),
            [](const v1::DeadLetterGroup& row) { return row.age_ms(); });
}

// ---- Timeline

// Returns the time before which the events of a page are.
StatusOr<double> EndOfPage(const v1::TimelineRequest& request) {
  double before_ms = std::numeric_limits<double>::max();
  if (request.after().empty() || absl::SimpleAtod(request.after(), &before_ms)) return before_ms;
  return absl::InvalidArgumentError("`after` must be the `next` of the previous page");
}

double EventMilliseconds(int64_t unix_us) { return static_cast<double>(unix_us) / 1000; }

Status ListEvents(const Call& call, const v1::TimelineRequest& request,
                  v1::TimelineResponse& response) {
  const StatusOr<double> before_ms = EndOfPage(request);
  if (!before_ms.ok()) return before_ms.status();
  for (const Timeline::Event& event : call.node.timeline.Events()) {
    const double time_ms =
        EventMilliseconds(event.time.time_since_epoch() / std::chrono::microseconds(1));
    if (time_ms >= *before_ms) continue;
    v1::Event& row = *response.add_events();
    row.set_time_ms(time_ms);
    row.set_type(std::string(event.type));
    row.set_subject(event.subject);
    row.set_text(event.text);
    row.set_node(call.node.name);
    row.set_count(event.count);
    row.set_id(event.id);
  }
  return absl::OkStatus();
}

// Each node reports a change of the members. The earliest report is kept, and stands for one report of each
// other node that follows soon; "soon" allows for clocks that differ.
void DropRepeatedReports(google::protobuf::RepeatedPtrField<v1::Event>& events) {
  constexpr double kSoonMs = 10'000;
  struct Change {
    double time_ms = 0;
    std::set<std::string> reporters{};
  };
  const std::set<std::string> of_members = {"joined", "drained", "left", "evicted"};
  KeepFirst(static_cast<size_t>(events.size()), events,
            [](const v1::Event& row) { return row.time_ms(); });
  std::map<std::pair<std::string, std::string>, Change> latest;
  google::protobuf::RepeatedPtrField<v1::Event> kept;
  for (v1::Event& row : events) {
    if (of_members.contains(row.type())) {
      Change& change = latest[{row.type(), row.subject()}];
      if (row.time_ms() - change.time_ms < kSoonMs && change.reporters.insert(row.node()).second)
        continue;
      change = {row.time_ms(), {row.node()}};
    }
    kept.Add(std::move(row));
  }
  events.Swap(&kept);
}

void ReduceEvents(const v1::TimelineRequest& request, v1::TimelineResponse& response) {
  DropRepeatedReports(*response.mutable_events());
  KeepFirst(PageRows(request.limit()) + 1, *response.mutable_events(),
            [](const v1::Event& row) { return -row.time_ms(); });
}

// A node is named with or without its datacenter. The loss of a datacenter also belongs to that one.
bool IsSelected(const Call& call, const v1::TimelineRequest& request,
                const v1::StoredEvent& event) {
  const std::string& datacenter = request.datacenter();
  if (request.node().empty()) {
    return datacenter.empty() || absl::EqualsIgnoreCase(datacenter, event.datacenter()) ||
           (event.type().starts_with("datacenter_") &&
            absl::EqualsIgnoreCase(datacenter, event.subject()));
  }
  const std::string full =
      FullName(datacenter.empty() ? call.node.facts.datacenter : datacenter, request.node());
  return absl::EqualsIgnoreCase(event.node(), full) ||
         absl::EqualsIgnoreCase(event.node(), request.node());
}

// A running node has the better copy of an event, except for the time of an eviction.
void AddStoredEvents(const Call& call, const v1::TimelineRequest& request,
                     v1::TimelineResponse& response) {
  const v1::StoredTimeline record = ReadStoredTimeline(call);
  const double before_ms = EndOfPage(request).value_or(0);
  auto& rows = *response.mutable_events();
  for (const auto* events : {&record.of_members(), &record.others()}) {
    for (const v1::StoredEvent& event : *events) {
      const auto is_it = [&](const v1::Event& row) { return row.id() == event.id(); };
      const bool is_shown = std::ranges::any_of(rows, is_it);
      if (is_shown ? event.type() != "evicted" : !IsSelected(call, request, event)) continue;
      rows.erase(std::remove_if(rows.begin(), rows.end(), is_it), rows.end());
      if (EventMilliseconds(event.time_unix_us()) >= before_ms) continue;
      v1::Event& row = *rows.Add();
      row.set_time_ms(EventMilliseconds(event.time_unix_us()));
      row.set_type(event.type());
      row.set_subject(event.subject());
      row.set_text(event.text());
      row.set_node(event.node());
      row.set_count(event.count());
      row.set_id(event.id());
    }
  }
  ReduceEvents(request, response);
  CleanTexts(response);
}

std::string EventCursor(const v1::Event& row) { return absl::StrFormat("%.3f", row.time_ms()); }

}  // namespace

constinit const Method kDeadLetters = {.name = "DeadLetters",
                                       .answer = kTyped<ListDeadLetters>,
                                       .reduce = kTyped<ReduceDeadLetters>,
                                       .rows = "groups"};
constinit const Method kTimeline = {.name = "Timeline",
                                    .answer = kTyped<ListEvents>,
                                    .reduce = kTyped<ReduceEvents>,
                                    .finish = kTyped<AddStoredEvents>,
                                    .rows = "events",
                                    .cursor = kTyped<EventCursor>};

}  // namespace quern::admin
