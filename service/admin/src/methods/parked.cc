#include "methods/parked.h"

#include <algorithm>
#include <chrono>
#include <compare>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "quern/channel/internal/durable_checks.h"
#include "quern/channel/internal/parking.h"
#include "text/text.h"

namespace quern::admin {
namespace {

using durable::Parking;

constexpr size_t kQueueTagDigits = 12;
constexpr Duration kParkedCountPatience = std::chrono::milliseconds(50);
constexpr Duration kJobsLeftPatience = std::chrono::milliseconds(150);
constexpr size_t kJobsLeftQueuesMax = 10;  // that the problem names

// The id of a parked message is "TAG-SEQUENCE". The name of a queue may have any bytes, and another
// datacenter has another queue of that name, so the tag is a hash of both.
struct ParkedId {
  auto operator<=>(const ParkedId&) const = default;
  std::string ToString() const { return absl::StrCat(tag, "-", sequence); }

  std::string tag = {};
  uint64_t sequence = 0;
};

StatusOr<ParkedId> ParseParkedId(const std::string& given) {
  const std::string text = http::Normalized(given);
  ParkedId id{.tag = text.substr(0, kQueueTagDigits)};
  if (text.find('-') == kQueueTagDigits && std::ranges::all_of(id.tag, absl::ascii_isxdigit) &&
      absl::SimpleAtoi(text.substr(kQueueTagDigits + 1), &id.sequence) &&
      id.sequence != UINT64_MAX) {
    return id;
  }
  return absl::InvalidArgumentError(
      durable::Quote(given) + " is not the id of a parked message; see them with: quern parked");
}

// Returns the names of the node's queues by their tags.
std::map<std::string, std::string> QueuesByTag(const LocalNode& node) {
  std::map<std::string, std::string> queues;
  for (std::string& name : node.system.Service<Parking>().Queues()) {
    const uint64_t hash = StableHash(GrainId(node.facts.datacenter, name), 0);
    queues[absl::StrCat(absl::Hex(hash, absl::kZeroPad16)).substr(0, kQueueTagDigits)] =
        std::move(name);
  }
  return queues;
}

// A user of NATS that may not list streams still sees the queues that its node has opened.
Status DiscoverQueues(const Call& call) {
  const Status found =
      call.node.system.Service<Parking>().Discover(call.deadline - SystemClock().Now());
  return absl::IsPermissionDenied(found) ? absl::OkStatus() : found;
}

void FillParkedRow(const LocalNode& node, const std::string& tag, const durable::ParkedEntry& entry,
                   v1::ParkedMessage& row) {
  row.set_id(ParkedId{tag, entry.sequence}.ToString());
  row.set_source(entry.source);
  row.set_type(entry.type);
  row.set_tries(static_cast<uint32_t>(std::max(entry.tries, 0)));
  row.set_why(entry.why);
  row.set_age_ms(std::max(http::Milliseconds(SystemClock().WallNow() - entry.parked_at), 0.0));
  if (!entry.node.empty()) row.set_parked_by(FullName(node.facts.datacenter, entry.node));
  row.set_node(node.name);
  row.set_replayable(entry.replayable);
}

Status ListParked(const Call& call, const v1::ParkedRequest& request,
                  v1::ParkedResponse& response) {
  const bool only_one = !request.id().empty();
  const std::string& start = only_one ? request.id() : request.after();
  const StatusOr<ParkedId> first = start.empty() ? ParkedId() : ParseParkedId(start);
  if (!first.ok()) return first.status();
  if (Status found = DiscoverQueues(call); !found.ok()) return found;
  size_t room = only_one ? 1 : PageRows(request.limit()) + 1;
  for (const auto& [tag, queue] : QueuesByTag(call.node)) {
    if (room == 0 || tag < first->tag || (only_one && tag != first->tag)) continue;
    const uint64_t from = tag == first->tag ? first->sequence + (only_one ? 0 : 1) : 1;
    const auto entries = call.node.system.Service<Parking>().List(
        queue, from, room, call.deadline - SystemClock().Now());
    if (!entries.ok()) return entries.status();
    for (const durable::ParkedEntry& entry : *entries) {
      if (only_one && entry.sequence != from) continue;
      FillParkedRow(call.node, tag, entry, *response.add_messages());
    }
    room -= std::min(room, entries->size());
  }
  return absl::OkStatus();
}

// The nodes of a datacenter list the same messages. The row of the node that suits a replay best stays.
void ReduceParked(const v1::ParkedRequest& request, v1::ParkedResponse& response) {
  auto& rows = *response.mutable_messages();
  KeepFirst(static_cast<size_t>(rows.size()), rows, [](const v1::ParkedMessage& row) {
    return std::tuple(ParseParkedId(row.id()).value_or(ParkedId()), !row.replayable(),
                      row.node() != row.parked_by());
  });
  int kept = 0;
  for (int i = 0; i < rows.size() && std::cmp_less_equal(kept, PageRows(request.limit())); ++i) {
    if (kept == 0 || rows[i].id() != rows[kept - 1].id()) rows.SwapElements(kept++, i);
  }
  rows.DeleteSubrange(kept, rows.size() - kept);
}

std::string ParkedCursor(const v1::ParkedMessage& row) { return row.id(); }

template <bool kReplays>
Status ChangeParked(const Call& call, const v1::ParkedChangeRequest& request,
                    v1::ParkedChangeResponse& response) {
  const StatusOr<ParkedId> id = ParseParkedId(request.id());
  if (!id.ok()) return id.status();
  if (!QueuesByTag(call.node).contains(id->tag)) {
    if (Status found = DiscoverQueues(call); !found.ok()) return found;
  }
  const std::map<std::string, std::string> queues = QueuesByTag(call.node);
  const auto queue = queues.find(id->tag);
  if (queue == queues.end()) {
    return absl::NotFoundError(absl::StrCat(call.node.name, " does not know the queue of ",
                                            id->ToString(), "; name the node that lists it"));
  }
  auto& parking = call.node.system.Service<Parking>();
  const Status changed = kReplays ? parking.Replay(queue->second, id->sequence, call.timeout)
                                  : parking.Discard(queue->second, id->sequence);
  if (!changed.ok()) return {changed.code(), absl::StrCat(id->ToString(), ": ", changed.message())};
  call.NoteChange(id->ToString(),
                  kReplays ? "replay of a parked message" : "discard of a parked message");
  response.add_ids(id->ToString());
  return absl::OkStatus();
}

// Only the nodes of a drained datacenter reach its queues and its log.
void AddJobsLeft(LocalNode& node, v1::OverviewResponse& overview) {
  const std::string& own = node.facts.datacenter;
  const auto is_drained = [&](const auto& known) { return known.id == own && known.drained; };
  if (own.empty() || std::ranges::none_of(node.host.membership().datacenters, is_drained)) return;
  const auto counts = node.system.Service<Parking>().CountUnfinished(kJobsLeftPatience);
  const std::vector<std::string> names = node.system.Service<Parking>().NamesWithUnread();
  if (counts.ok() && counts->empty() && names.empty()) return;
  v1::Problem& problem = *overview.add_problems();
  problem.set_severity(v1::Problem::WARNING);
  problem.set_id("jobs_left");
  problem.set_advice(
      "Before you retire the datacenter, let its workers finish the jobs, let its subscriptions "
      "read on or drop them, and replay or discard "
      "what is parked. See: quern parked");
  if (!counts.ok()) {
    return problem.set_text(
        absl::StrCat("the jobs of ", own, " cannot be counted: ", counts.status().message()));
  }
  std::vector<std::string> queues;
  for (const auto& [queue, count] : *counts) {
    queues.push_back(absl::StrCat(count, " in ", durable::Quote(queue)));
  }
  for (const std::string& name : names) {
    queues.push_back("unread messages of the subscription " + durable::Quote(name));
  }
  if (queues.size() > kJobsLeftQueuesMax) {
    queues.resize(kJobsLeftQueuesMax);
    queues.emplace_back("and more");
  }
  problem.set_text(absl::StrCat(own,
                                " keeps jobs or parked messages, which a drain does not move: ",
                                absl::StrJoin(queues, ", ")));
}

}  // namespace

// The text has no number, so that the reports of all nodes become one problem.
void AddParkedProblems(LocalNode& node, v1::OverviewResponse& overview) {
  AddJobsLeft(node, overview);
  for (const auto& [queue, count] : node.system.Service<Parking>().Count(kParkedCountPatience)) {
    if (count == 0) continue;
    const std::string what = queue == durable::kParkedQueue
                                 ? "messages that kept failing are parked"
                                 : "jobs of the durable channel " + durable::Quote(queue) +
                                       " are parked as dead letters";
    const std::string& datacenter = node.facts.datacenter;
    v1::Problem& problem = *overview.add_problems();
    problem.set_severity(v1::Problem::WARNING);
    problem.set_id("messages_parked");
    problem.set_text(absl::StrCat(what, datacenter.empty() ? "" : " in ", datacenter));
    problem.set_advice("Correct the receiver and replay them, or discard them. See: quern parked");
  }
}

constinit const Method kParked = {.name = "Parked",
                                  .answer = kTyped<ListParked>,
                                  .reduce = kTyped<ReduceParked>,
                                  .rows = "messages",
                                  .cursor = kTyped<ParkedCursor>};
constinit const Method kReplayParked = {
    .name = "ReplayParked", .reach = Method::Reach::kOneNode, .answer = kTyped<ChangeParked<true>>};
constinit const Method kDiscardParked = {.name = "DiscardParked",
                                         .reach = Method::Reach::kOneNode,
                                         .answer = kTyped<ChangeParked<false>>};

}  // namespace quern::admin
