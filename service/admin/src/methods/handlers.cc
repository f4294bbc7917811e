// The methods that show what handlers do: Top, Stack and Waits.

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <iterator>
#include <map>
#include <tuple>

#include "methods/own_parts.h"
#include "methods/wait_graph.h"
#include "text/text.h"

namespace quern::admin {
namespace {

// ---- Top

// Samples show only turns that have ended, so handlers that still wait or run are added.
std::map<std::string, HotSpot> SpotsOf(const Call& call) {
  constexpr Duration kFirstWindow = std::chrono::milliseconds(100);
  std::map<std::string, HotSpot> spots;
  for (HotSpot& spot : call.node.inspector.HotSpots(std::min(call.patience(), kFirstWindow))) {
    HotSpot& place = spots[spot.target];
    place = std::move(spot);
  }
  for (const WaitingHandler& wait : call.node.inspector.Waits(call.patience())) {
    if (wait.queued.value_or(0) > 0) spots[wait.target].queued = *wait.queued;
  }
  for (const HeldWorker& worker : call.node.inspector.HeldWorkers()) {
    if (!worker.target.empty()) spots[worker.target].cpu = 1;
  }
  return spots;
}

Status ListHotSpots(const Call& call, const v1::TopRequest& request, v1::TopResponse& response) {
  const std::array<std::string, 3> orders = {"cpu", "messages", "queued"};
  if (!request.sort().empty() &&
      std::ranges::count(orders, http::Normalized(request.sort())) == 0) {
    return absl::InvalidArgumentError("cannot sort by \"" + request.sort() +
                                      "\": " + http::Choices(request.sort(), orders));
  }
  for (const auto& [target, spot] : SpotsOf(call)) {
    v1::HotSpot& row = *response.add_spots();
    row.set_node(call.node.name);
    row.set_target(target);
    // A grain's class is its kind. That of an actor is unknown until one of its turns has been sampled.
    row.set_actor_class(spot.actor_class.empty() ? target.substr(0, target.find('/'))
                                                 : spot.actor_class);
    row.set_cpu(std::round(spot.cpu * 1e6) / 1e6);
    row.set_messages_per_second(std::round(spot.messages_per_second * 10) / 10);
    row.set_queued(static_cast<uint32_t>(spot.queued));
    if (request.without_own() && IsOwnClass(row.actor_class()))
      response.mutable_spots()->RemoveLast();
  }
  return absl::OkStatus();
}

void ReduceHotSpots(const v1::TopRequest& request, v1::TopResponse& response) {
  KeepFirst(PageRows(request.limit()), *response.mutable_spots(),
            [sort = http::Normalized(request.sort())](const v1::HotSpot& row) {
              const double first = sort == "messages" ? row.messages_per_second()
                                   : sort == "queued" ? row.queued()
                                                      : 0;
              return std::pair(-first, -row.cpu());
            });
}

// ---- Stack

// Feeds have usually waited longest, so the handlers that they have displaced are fetched one by one.
std::vector<HandlerStack> StacksOf(const Call& call, const std::string& target, size_t limit) {
  constexpr Duration kRunsLong = std::chrono::milliseconds(200);
  Inspector& inspector = call.node.inspector;
  const auto patience = [&] { return std::min(call.patience(), kRunsLong); };
  std::vector<HandlerStack> stacks = inspector.Stacks(target, limit, patience());
  if (!target.empty()) return stacks;
  const bool is_full = stacks.size() == limit;
  std::erase_if(stacks,
                [](const HandlerStack& one) { return !one.running && IsFeed(one.handler); });
  if (!is_full || stacks.size() == limit) return stacks;
  for (const WaitingHandler& wait : inspector.Waits(patience())) {
    if (stacks.size() >= limit || SystemClock().Now() >= call.deadline) break;
    const auto is_it = [&](const HandlerStack& one) { return one.handler.target == wait.target; };
    if (IsFeed(wait) || std::ranges::any_of(stacks, is_it)) continue;
    std::ranges::move(inspector.Stacks(wait.target, limit - stacks.size(), patience()),
                      std::back_inserter(stacks));
  }
  return stacks;
}

Status ListStacks(const Call& call, const v1::StackRequest& request, v1::StackResponse& response) {
  constexpr size_t kStacksPerNodeMax = 20;  // finding the names of their functions takes time
  const size_t limit = std::min(PageRows(request.limit()), kStacksPerNodeMax);
  for (const HandlerStack& stack : StacksOf(call, request.target(), limit)) {
    v1::HandlerStack& row = *response.add_stacks();
    row.set_node(call.node.name);
    row.set_target(stack.handler.target);
    row.set_message(stack.handler.message);
    row.set_running(stack.running);
    row.set_waits_for(stack.handler.waits_for);
    row.set_waited_ms(http::Milliseconds(stack.handler.waited));
    row.mutable_frames()->Add(stack.frames.begin(), stack.frames.end());
  }
  return absl::OkStatus();
}

void ReduceStacks(const v1::StackRequest& request, v1::StackResponse& response) {
  KeepFirst(PageRows(request.limit()), *response.mutable_stacks(), [](const v1::HandlerStack& row) {
    return std::pair(!row.running(), -row.waited_ms());
  });
}

// ---- Waits

// Cycles are looked for among more rows than a page has. Asks come first, because only they form cycles.
constexpr size_t kWaitsExamined = 1'000;

Status ListWaits(const Call& call, const v1::WaitsRequest& request, v1::WaitsResponse& response) {
  std::vector<WaitingHandler> waits = call.node.inspector.Waits(call.patience());
  std::erase_if(waits, [&](const WaitingHandler& wait) {
    return IsFeed(wait) || wait.waited < std::chrono::milliseconds(request.min_ms());
  });
  std::ranges::stable_partition(waits,
                                [](const WaitingHandler& wait) { return !wait.waits_for.empty(); });
  response.set_total(static_cast<double>(waits.size()));
  AddWaits(call.node, waits, kRowsMax, *response.mutable_waits());
  return absl::OkStatus();
}

void ReduceWaits(const v1::WaitsRequest& /*request*/, v1::WaitsResponse& response) {
  KeepFirst(kWaitsExamined, *response.mutable_waits(), [](const v1::Wait& row) {
    return std::pair(row.waits_for().empty(), -row.waited_ms());
  });
}

void FinishWaits(const Call& /*call*/, const v1::WaitsRequest& /*request*/,
                 v1::WaitsResponse& response) {
  constexpr int kCyclesMax = 20;
  for (v1::Cycle& cycle : MarkCycles(*response.mutable_waits())) {
    if (response.cycles_size() < kCyclesMax) *response.add_cycles() = std::move(cycle);
  }
  KeepFirst(kRowsMax, *response.mutable_waits(),
            [](const v1::Wait& row) { return std::pair(!row.in_cycle(), -row.waited_ms()); });
}

}  // namespace

constinit const Method kTop = {.name = "Top",
                               .answer = kTyped<ListHotSpots>,
                               .reduce = kTyped<ReduceHotSpots>,
                               .rows = "spots"};
constinit const Method kStack = {.name = "Stack",
                                 .answer = kTyped<ListStacks>,
                                 .reduce = kTyped<ReduceStacks>,
                                 .rows = "stacks"};
constinit const Method kWaits = {.name = "Waits",
                                 .answer = kTyped<ListWaits>,
                                 .reduce = kTyped<ReduceWaits>,
                                 .finish = kTyped<FinishWaits>,
                                 .rows = "waits"};

}  // namespace quern::admin
