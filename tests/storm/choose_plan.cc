#include "choose_plan.h"

#include <memory>

#include "promises.h"
#include "quern/runtime/random.h"

namespace quern::storm {
namespace {

constexpr int kMinute = 60'000;
constexpr int kDaySeconds = 86'400;

class Chooser {
 public:
  explicit Chooser(int seed) : random_(SeededRandom(seed)) { plan_.world.seed = seed; }

  Plan Choose() {
    ChooseWorld();
    const int share = Pick({15, 25, 25, 35, 100});
    for (int feature = 0; feature < kFeatures; ++feature) {
      // Most programs call grains, and workflows have the most ways to fail.
      const int weight =
          IsOneOf(static_cast<Feature>(feature), {Feature::kGrain, Feature::kWorkflow}) ? 2 : 1;
      if (Chance(weight * share) || (plan_.streams.empty() && feature + 1 == kFeatures)) {
        AddStream(static_cast<Feature>(feature));
      }
    }
    for (int left = Pick({0, 1, 1, 2, 3}); left > 0; --left) AddClusterEvent();
    for (int left = Pick({0, 0, 0, 0, 1, 1, 1, 1, 2, 6}); left > 0; --left) AddFault();
    for (Stream& stream : plan_.streams) {
      for (int left = Pick({0, 1, 1, 1, 2}); left > 0; --left) AddStreamEvent(stream);
    }
    std::ranges::stable_sort(plan_.events, {}, &Event::at_ms);
    LeaveTimeToRecover();
    return plan_;
  }

 private:
  int Below(int bound) { return static_cast<int>(random_->Below(bound)); }
  bool Chance(int percent) { return Below(100) < percent; }
  template <typename T>
  T Pick(std::initializer_list<T> values) {
    return values.begin()[random_->Below(values.size())];
  }

  void ChooseWorld() {
    World& world = plan_.world;
    world.datacenters = Pick({0, 0, 0, 0, 0, 1, 2, 2, 2, 3});
    world.nodes = world.datacenters <= 1   ? Pick({1, 2, 2, 3, 3})
                  : world.datacenters == 2 ? Pick({1, 2, 2, 2})
                                           : Pick({1, 1, 2});
    world.lease_s = Pick({6, 10, 20});
    world.database = Pick({0, 1, 1});
    if (world.datacenters > 1) world.round_trip_ms = Pick({20, 80});
    is_quiet_ = Chance(8);
    span_ms_ = is_quiet_ ? 2 * kMinute : Pick({8000, 20'000});
  }

  // Sets an option if the stream can have it.
  void Try(Stream& stream, int Stream::* option, int percent, int value) {
    if (!Chance(percent)) return;
    Stream changed = stream;
    changed.*option = value;
    if (MakeRoom(changed)) stream = changed;
  }

  // Lowers the rate and raises the timeout until the stream is sound. Returns false if that fails.
  bool MakeRoom(Stream& stream) const {
    const World& world = plan_.world;
    while (Utilisation(world, stream) > 0.4) stream.period_ms *= 2;
    for (const int timeout : {5000, 30'000, 2 * kMinute}) {
      if (stream.timeout_ms < UsualTime(world, stream)) stream.timeout_ms = timeout;
    }
    return IsSound(world, stream);
  }

  int ChooseVariant(Feature feature) {
    using enum Feature;
    if (IsOneOf(feature, {kRouter, kRemoteRouter})) return Below(4);
    if (IsOneOf(feature, {kTransaction, kWorkflow, kWorkPool})) return Below(3);
    return IsOneOf(feature, {kRelay, kKeyed, kProducer, kNamedActor}) ? Below(2) : 0;
  }

  void AddStream(Feature feature) {
    Stream stream{
        .feature = feature,
        .variant = ChooseVariant(feature),
        .callers = Pick({1, 1, 2, 3}),
        .node = Below(6),
        .period_ms = is_quiet_ ? Pick({15'000, kMinute}) : Pick({300, 500, 1000, 2000, 6000}),
        .burst = Pick({1, 1, 1, 1, 4}),
        .keys = Pick({1, 2, 4, 4, 16}),
        .work_ms = Pick({0, 10, 10, 10, 100, 100, 250, 1000, 3000}),
        .timeout_ms = Pick({2000, 5000, 5000, 30'000})};
    if (feature == Feature::kWorkflow) {
      stream.period_ms *= 2;
      stream.work_ms = stream.variant == 1 ? Pick({10, 250, 1000}) : Pick({100, 1000, 3000, 8000});
    }
    if (plan_.world.datacenters > 0 && feature == Feature::kWorkflow) stream.scope = kGlobalByRule;
    if (plan_.world.datacenters > 0 && feature == Feature::kDurableTopic) {
      stream.scope = kPerDatacenter;
    }
    if (!MakeRoom(stream)) return;
    Try(stream, &Stream::tells, 55, 1);
    Try(stream, &Stream::idle_ms, 25, Pick({100, 400, 1000, 3000}));
    Try(stream, &Stream::deactivate_every, 15, Pick({1, 3, 10}));
    Try(stream, &Stream::start_ms, 25, Pick({200, 200, 1500, 6000}));
    Try(stream, &Stream::stop_ms, 15, Pick({200, 1500}));
    Try(stream, &Stream::nested, 20, 1);
    Try(stream, &Stream::reentrant, 50, 1);
    Try(stream, &Stream::save_soon, 25, 1);
    Try(stream, &Stream::eager, 15, 1);
    Try(stream, &Stream::placement, 40, Below(5));
    Try(stream, &Stream::scope, 60, Below(5));
    Try(stream, &Stream::mailbox, 15, 16);
    Try(stream, &Stream::width, 50, Pick({8, 8, 100, 400}));
    if (stream.width > 8) stream.period_ms = std::max(stream.period_ms, 12'000 * stream.burst);
    // A sale starts many wide workflows at once. That takes seconds to simulate, so it is rare.
    if (stream.width == 100 && stream.variant != 1) Try(stream, &Stream::burst, 8, 150);
    plan_.streams.push_back(stream);
  }

  // Half of the events begin shortly before an earlier choice, so that they meet it.
  Event NewEvent(EventKind kind) {
    Event event{.kind = kind,
                .at_ms = 1000 + Below(span_ms_),
                .for_ms = Pick({1000, 4000, 12'000}),
                .node = Below(6)};
    if (plan_.events.empty() || Chance(50)) return event;
    const Event& other = plan_.events[Below(std::min(static_cast<int>(plan_.events.size()), 3))];
    event.at_ms = std::max(1000, other.at_ms - Below(event.for_ms));
    return event;
  }

  void Add(const Event& event) {
    plan_.events.push_back(event);
    if (!IsSound(plan_)) plan_.events.pop_back();
  }

  void AddClusterEvent() {
    using enum EventKind;
    Event event = NewEvent(Pick({kDeploy, kDeploy, kDeploy, kScaleOut, kScaleIn, kDrainNode,
                                 kDrainDatacenter, kDrainDatacenter, kClockJump, kAllClocksJump}));
    if (event.kind == kDeploy || event.kind == kDrainDatacenter) event.amount = Below(2);
    if (event.kind == kClockJump || event.kind == kAllClocksJump) {
      event.amount = Pick({1, -1}) * Pick({20, 3600, 2 * kDaySeconds, 40 * kDaySeconds});
    }
    Add(event);
  }

  void AddFault() {
    using enum EventKind;
    Event event = NewEvent(Pick({kCrash, kCrash, kCrash, kCrash, kPause, kPartition, kIsolate,
                                 kStoreFaults, kCrashDatacenter, kIsolateDatacenter}));
    if (Chance(30)) event.for_ms = 2000 * plan_.world.lease_s;
    if (event.kind == kCrash && Chance(50)) event.for_ms = 0;  // the node does not return
    Add(event);
  }

  // Slow handlers make an overload cheap to simulate, and short timeouts make it show soon.
  void PrepareOverload(Stream& stream) {
    Stream slower = stream;
    slower.work_ms = 250;
    slower.timeout_ms = 2000;
    slower.burst = 1;
    if (MakeRoom(slower) && Applies(EventKind::kOverload, slower)) stream = slower;
  }

  EventKind ChooseStreamEvent(Stream& stream) {
    using enum EventKind;
    EventKind kind = kThrow;
    do {
      kind =
          Pick({kResize, kResize, kPassivate, kThrow, kThrow, kPoison, kImpatient, kImpatient,
                kStash, kStash, kSlow, kSlow, kHang, kOutage, kFailingStart, kOverload, kOverload});
      if (kind == kOverload) PrepareOverload(stream);
    } while (!Applies(kind, stream));
    // These events mean little to a receiver that stays active, or to a pool that is idle.
    if (IsOneOf(kind, {kImpatient, kFailingStart, kStash}))
      Try(stream, &Stream::idle_ms, 50, Pick({100, 400}));
    if (kind == kResize) {
      Try(stream, &Stream::work_ms, 100, 250);
      Try(stream, &Stream::burst, 100, 8);
    }
    return kind;
  }

  void AddStreamEvent(Stream& stream) {
    using enum EventKind;
    const EventKind kind = ChooseStreamEvent(stream);
    Event event = NewEvent(kind);
    event.stream = stream.feature;
    event.node = kind == kImpatient ? Pick({0, 0, 1}) : 0;
    if (kind == kThrow || kind == kPoison) {
      event.amount = Pick({2000, 4000});
      event.for_ms = Pick({4000, 30'000, 50'000});
    }
    if (kind == kResize) event.for_ms = Pick({2000, 8000});
    if (kind == kImpatient) {
      event.amount = Pick({1, 3, 10, 50, 150});
      event.for_ms = Pick({4000, 20'000});
    }
    if (kind == kSlow) event.amount = Pick({1500, 4000, 7000, 15'000});
    if (kind == kHang) {
      event.amount = Pick({0, 0, 3000, 10'000});
      event.for_ms = Pick({8000, 20'000, 40'000});
    }
    if (kind == kOverload) {
      event.amount = Pick({2, 2, 10});
      const bool asks = CanAsk(stream.feature) && stream.tells == 0;
      if (asks && stream.timeout_ms > 5000) return;  // no ask would time out within the event
      event.for_ms = asks ? 2 * stream.timeout_ms + 8000 : event.amount == 2 ? 12'000 : 3000;
    }
    Add(event);
  }

  // The callers continue until the last trouble should be over.
  void LeaveTimeToRecover() {
    Millis end = span_ms_;
    for (const Event& event : plan_.events) {
      const Millis repair = IsFault(event.kind) ? RepairTime(plan_.world, event.kind) + 5000 : 0;
      end = std::max(end, event.at_ms + event.for_ms + repair);
    }
    plan_.world.seconds = static_cast<int>(end / 1000) + (is_quiet_ ? 70 : 12);
  }

  const std::unique_ptr<Random> random_;
  Plan plan_;
  bool is_quiet_ = false;  // a few calls per minute, for minutes
  int span_ms_ = 0;        // within which the events begin
};

}  // namespace

Plan ChoosePlan(int seed) { return Chooser(seed).Choose(); }

}  // namespace quern::storm
