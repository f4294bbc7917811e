#include "shrink.h"

#include <set>
#include <utility>

#include "promises.h"
#include "verdict.h"

namespace quern::storm {
namespace {

constexpr int kRoundsMax = 3;

class Shrinker {
 public:
  Shrinker(Plan plan, const std::function<bool(const Plan&)>& fails)
      : plan_(std::move(plan)), fails_(fails), tried_{ToText(plan_)} {}

  Plan Run() {
    for (int round = 0; round < kRoundsMax; ++round) {
      const std::string before = ToText(plan_);
      DropStreams();
      DropEvents();
      ShrinkWorld();
      for (size_t i = 0; i < plan_.streams.size(); ++i) ShrinkStream(i);
      for (size_t i = 0; i < plan_.events.size(); ++i) ShrinkEvent(i);
      if (ToText(plan_) == before) break;
    }
    return plan_;
  }

 private:
  // Keeps the change if the plan still fails.
  bool Try(const std::function<void(Plan&)>& change) {
    Plan changed = plan_;
    change(changed);
    std::erase_if(changed.events, [&](const Event& event) {
      return ConcernsStream(event.kind) && changed.Find(event.stream) == nullptr;
    });
    if (!IsSound(changed) || !tried_.insert(ToText(changed)).second || !fails_(changed))
      return false;
    plan_ = std::move(changed);
    return true;
  }

  // Most violations need one stream, and a run with one stream is cheap.
  void DropStreams() {
    for (const Stream& stream : std::vector(plan_.streams)) {
      if (Try([&](Plan& plan) { plan.streams = {stream}; })) return;
    }
    for (size_t i = plan_.streams.size(); i-- > 0;) {
      Try([&](Plan& plan) { plan.streams.erase(plan.streams.begin() + static_cast<int>(i)); });
    }
  }

  void DropEvents() {
    for (size_t i = plan_.events.size(); i-- > 0;) {
      Try([&](Plan& plan) { plan.events.erase(plan.events.begin() + static_cast<int>(i)); });
    }
  }

  void ShrinkWorld() {
    Try([](Plan& plan) {
      plan.world.datacenters = 0;
      plan.world.round_trip_ms = World().round_trip_ms;
      for (Stream& stream : plan.streams) stream.scope = kClaimed;
    });
    for (const int percent : {50, 80}) {
      const auto shorten = [&](Plan& plan) {
        plan.world.seconds = plan.world.seconds * percent / 100;
      };
      while (plan_.world.seconds > 2 && Try(shorten)) continue;
    }
    Try([](Plan& plan) { plan.world.datacenters = std::min(plan.world.datacenters, 2); });
    Try([](Plan& plan) { --plan.world.nodes; });
    for (int World::* option : {&World::lease_s, &World::database, &World::round_trip_ms}) {
      Try([&](Plan& plan) { plan.world.*option = World().*option; });
    }
  }

  void ShrinkStream(size_t index) {
    for (const Field<Stream>& field : FieldsOf(Stream())) {
      Try([&](Plan& plan) { plan.streams[index].*field.member = Stream().*field.member; });
    }
    const auto halve_load = [&](Plan& plan) { plan.streams[index].period_ms *= 2; };
    while (plan_.streams[index].period_ms < plan_.world.seconds * 1000 && Try(halve_load)) continue;
  }

  void ShrinkEvent(size_t index) {
    for (const Field<Event>& field : FieldsOf(Event())) {
      Try([&](Plan& plan) { plan.events[index].*field.member = Event().*field.member; });
    }
    const auto shorten = [&](Plan& plan) { plan.events[index].for_ms /= 2; };
    while (plan_.events[index].for_ms > 2 * Event().for_ms && Try(shorten)) continue;
  }

  Plan plan_;
  const std::function<bool(const Plan&)>& fails_;
  std::set<std::string> tried_;
};

}  // namespace

Plan Shrink(Plan plan, const std::function<bool(const Plan&)>& fails) {
  return Shrinker(std::move(plan), fails).Run();
}

std::string ShortStory(const Plan& plan, const Violation& violation) {
  std::string story;
  const auto fails = [&](const Plan& candidate) {
    // A plan without the stream of the violation is not worth a run.
    if (violation.stream && candidate.Find(*violation.stream) == nullptr) return false;
    const auto [troubles, violations] = RunAndJudge(candidate);
    const auto found = std::ranges::find(violations, violation.name, &Violation::name);
    if (found == violations.end()) return false;
    story = ToText(candidate) + troubles;
    story += "  " + std::to_string(found->count) + " times, first: " + found->example + "\n";
    return true;
  };
  Shrink(plan, fails);
  if (story.empty()) fails(plan);
  return story;
}

}  // namespace quern::storm
