#include "storm.h"

#include <functional>
#include <map>

#include "oracles.h"
#include "service.h"

namespace quern::storm {
namespace {

constexpr Millis kJoinTime = 30'000;     // for which a deploy waits for a new node
constexpr Millis kRebalanceTime = 4000;  // in which grains move to a node that has joined
constexpr Millis kOvertimeMax = 600'000;
constexpr Millis kOvertimeStep = 2000;
constexpr cluster::EmbeddedFaultShares kStoreFaultShares = {0.1, 0.1, 0.1, 0.05};

// The operator and the bad luck of a run. Its actions happen one at a time, so a stop delays the next one.
class Script {
 public:
  Script(Stage& stage, bool logs)
      : stage_(stage), ledger_(stage.ledger), service_(stage, logs), cluster_(service_.cluster()) {}

  void Run() {
    for (const Event& event : ledger_.plan.events)
      At(event.at_ms, [this, &event] { Begin(event); });
    while (!actions_.empty()) {
      auto next = actions_.extract(actions_.begin());
      service_.RunUntil(next.key());
      if (!service_.spins()) next.mapped()();
    }
    service_.RunUntil(Millis{ledger_.plan.world.seconds} * 1000);
    if (!service_.spins()) Finish();
    if (!service_.spins()) return service_.Audit();
    ledger_.mishaps = {
        {{}, "spins", absl::InternalError("time stands at " + Seconds(stage_.Now()))}};
    for (Piece& piece : ledger_.pieces) piece.sent.reset();  // their fates are unknown
  }

 private:
  void At(Millis time, std::function<void()> action) { actions_.emplace(time, std::move(action)); }
  void AtEnd(const Event& event, std::function<void()> action) {
    At(stage_.Now() + event.for_ms, std::move(action));
  }

  // Notes a trouble that begins now, and returns its index.
  size_t Note(const Event& event, std::vector<int> nodes = {}, Millis lasts = 0) {
    ledger_.troubles.push_back({event, stage_.Now(), stage_.Now() + lasts, std::move(nodes)});
    stage_.Trace(0, "EVENT " + Describe(ledger_.troubles.back()));
    return ledger_.troubles.size() - 1;
  }
  void NoteEnd(size_t index, const Status& result = {}) {
    Trouble& trouble = ledger_.troubles[index];
    trouble.until = stage_.Now();
    trouble.result = result;
    stage_.Trace(0, "EVENT ENDS " + Describe(trouble));
  }

  void Begin(const Event& event) {
    using enum EventKind;
    if (ConcernsStream(event.kind)) return BeginInStream(event);
    const std::vector<int> running = service_.RunningNodes();
    if (running.empty()) return;
    const int node = running[event.node % running.size()];
    const std::string datacenter = cluster_.DatacenterOf(node);
    if (IsFault(event.kind)) return BeginFault(event, node, datacenter);
    if (event.kind == kDeploy) return Deploy(event, running);
    if (event.kind == kScaleOut) return Join(event, service_.Add(datacenter));
    if (event.kind == kScaleIn && service_.RunningNodes(datacenter).size() > 1) Stop(event, node);
    if (event.kind == kDrainNode) DrainNode(event, node);
    if (event.kind == kDrainDatacenter && drained_.empty()) DrainDatacenter(event, datacenter);
    if (event.kind == kClockJump) ShiftClocks(event, {node});
    if (event.kind == kAllClocksJump) ShiftClocks(event, running);
  }

  // The handlers and the callers find the other events of a stream in the ledger.
  void BeginInStream(const Event& event) {
    if (event.kind == EventKind::kStash) {
      return At(event.at_ms + event.for_ms, [this, &event] { Act(event, /*begins=*/false); });
    }
    if (event.kind != EventKind::kResize && event.kind != EventKind::kPassivate) return;
    // A pool shrinks and grows in turns, and grains are deactivated as often.
    Note(event, {}, event.for_ms);
    for (Millis after = 0; after < event.for_ms; after += kScalingPeriod) {
      At(stage_.Now() + after, [this, &event] { Act(event, /*begins=*/true); });
      At(stage_.Now() + after + kScalingPeriod / 2,
         [this, &event] { Act(event, /*begins=*/false); });
    }
  }

  // A stop may have delayed this action, which prolongs its trouble.
  void Act(const Event& event, bool begins) {
    for (Trouble& trouble : ledger_.troubles) {
      if (trouble.event == event) trouble.until = std::max(trouble.until, stage_.Now());
    }
    service_.Act(event, begins);
  }

  void Join(const Event& event, int node) {
    const size_t trouble = Note(event, {node});
    service_.AwaitServing(node, kJoinTime);
    ledger_.troubles[trouble].until = stage_.Now() + kRebalanceTime;
  }

  void Stop(const Event& event, int node) {
    const size_t trouble = Note(event, {node});
    ledger_.troubles[trouble].is_stop = true;
    NoteEnd(trouble, service_.Stop(node));
  }

  // The only node of a datacenter always gets its replacement first.
  void Deploy(const Event& event, const std::vector<int>& nodes) {
    service_.Release();
    for (const int node : nodes) {
      const std::string datacenter = cluster_.DatacenterOf(node);
      const bool surges = event.amount == 1 || service_.RunningNodes(datacenter).size() == 1;
      if (surges) Join(event, service_.Add(datacenter));
      Stop(event, node);
      if (surges) continue;
      service_.Restart(node);
      Join(event, node);
    }
  }

  void DrainNode(const Event& event, int node) {
    const size_t trouble = Note(event, {node});
    NoteEnd(trouble, cluster_.Drain(node, FromMillis(kJoinTime)));
    AtEnd(event, [this, &event, node] {
      Note(event, {node}, kRebalanceTime);
      cluster_.Undrain(node).IgnoreError();  // it may have stopped since
    });
  }

  void DrainDatacenter(const Event& event, const std::string& datacenter) {
    drained_ = datacenter;
    const size_t trouble = Note(event, service_.RunningNodes(datacenter));
    const Status drained = cluster_.DrainDatacenter(datacenter);
    service_.RunUntil(stage_.Now() + kRebalanceTime);
    std::vector<int> stopped;
    if (event.amount == 1 && drained.ok()) stopped = service_.RunningNodes(datacenter);
    for (const int node : stopped) Stop(event, node);
    AtEnd(event, [this, &event, stopped, trouble, drained] {
      for (const int node : stopped) service_.Restart(node);
      for (const int node : stopped) Join(event, node);
      Undrain(trouble, drained);
    });
  }

  void Undrain(size_t trouble, const Status& drained) {
    if (!cluster_.UndrainDatacenter(drained_).ok() && stage_.Now() < kOvertimeMax) {
      return At(stage_.Now() + kOvertimeStep,
                [this, trouble, drained] { Undrain(trouble, drained); });
    }
    drained_.clear();
    NoteEnd(trouble, drained);
    // Its home returns within about a lease.
    ledger_.troubles[trouble].until += Millis{ledger_.plan.world.lease_s} * 1500;
  }

  void ShiftClocks(const Event& event, const std::vector<int>& nodes) {
    const size_t trouble = Note(event, nodes);
    for (const int node : nodes) cluster_.ShiftWallClock(node, std::chrono::seconds(event.amount));
    AtEnd(event, [this, nodes, trouble] {
      for (const int node : nodes) cluster_.ShiftWallClock(node, Duration::zero());
      NoteEnd(trouble);
    });
  }

  void BeginFault(const Event& event, int node, const std::string& datacenter) {
    using enum EventKind;
    const std::vector<int> nodes =
        event.kind >= kCrashDatacenter ? service_.RunningNodes(datacenter) : std::vector{node};
    if (event.kind == kCrash || event.kind == kCrashDatacenter) return Crash(event, nodes);
    const size_t trouble = Note(event, nodes);
    const std::string name = testing::TestCluster::NameOf(node);
    if (event.kind == kPause) service_.SetPaused(node, true);
    if (event.kind == kPartition) cluster_.Partition(nodes);
    if (event.kind == kIsolate) cluster_.Isolate(node);
    if (event.kind == kIsolateDatacenter) cluster_.IsolateDatacenter(datacenter);
    if (event.kind == kStoreFaults)
      cluster_.store(datacenter).SetFaultShares(name, kStoreFaultShares);
    AtEnd(event, [this, &event, node, name, datacenter, trouble] {
      if (event.kind == kPause) {
        service_.SetPaused(node, false);
      } else if (event.kind == kStoreFaults) {
        cluster_.store(datacenter).SetFaultShares(name, {});
      } else {
        cluster_.Heal();
      }
      NoteEnd(trouble);
    });
  }

  // The crash of the last node is the loss of its datacenter, which lasts until the node returns.
  void Crash(Event event, const std::vector<int>& nodes) {
    const bool is_total =
        service_.RunningNodes(cluster_.DatacenterOf(nodes.front())).size() == nodes.size();
    if (is_total) event.kind = EventKind::kCrashDatacenter;
    const size_t trouble = Note(event, nodes);
    for (const int node : nodes) service_.Crash(node);
    if (event.for_ms == 0 && !is_total) return;
    AtEnd(event, [this, event, nodes, trouble, is_total]() mutable {
      for (const int node : nodes) service_.Restart(node);
      event.kind = EventKind::kScaleOut;
      for (const int node : nodes) Join(event, node);
      if (is_total) NoteEnd(trouble);
    });
  }

  void Finish() {
    if (const Status settled = cluster_.Settle(FromMillis(kOvertimeMax)); !settled.ok()) {
      ledger_.mishaps.push_back({{}, "does not settle", settled});
    }
    const Millis limit = stage_.Now() + kOvertimeMax;
    do {
      service_.RunUntil(stage_.Now() + kOvertimeStep);
      service_.FindSetAside();
    } while (!service_.spins() && stage_.Now() < std::min(limit, OwedUntil(ledger_)));
  }

  Stage& stage_;
  Ledger& ledger_;
  Service service_;
  testing::TestCluster& cluster_;
  std::multimap<Millis, std::function<void()>> actions_;
  std::string drained_;  // one datacenter at a time
};

}  // namespace

Ledger RunStorm(const Plan& plan, const StormOptions& options) {
  Stage stage{.ledger = Ledger(plan), .trace = options.trace};
  Script script(stage, options.logs);
  script.Run();
  stage.trace = nullptr;
  return stage.ledger;  // a copy, before the end of the cluster lets crashed nodes run
}

}  // namespace quern::storm
