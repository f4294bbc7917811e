#include "quern/testing/sim_chaos.h"

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "quern/cluster/internal/placement_traits.h"
#include "quern/testing/sim_lease_age.h"
#include "sim_vanishing.h"

namespace quern::testing {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

enum class Loss : uint8_t { kNone, kSuffix, kAll };

Loss LossFor(uint64_t seed, const ChaosOptions& chaos) {
  if (!chaos.store_loses) return Loss::kNone;
  return seed % 5 == 3 ? Loss::kSuffix : seed % 5 == 4 ? Loss::kAll : Loss::kNone;
}

SimOptions OptionsFor(Random& random, const ChaosOptions& chaos, Loss loss, uint64_t seed) {
  SimOptions options;
  options.opens_store = loss != Loss::kNone;
  options.recovers = options.opens_store && seed / 5 % 2 == 0;
  options.placement =
      static_cast<PlacementStrategy>(random.Below(cluster::internal::CountOf<PlacementStrategy>()));
  options.partitions = static_cast<uint32_t>(1 + random.Below(16));
  options.exit_provable = random.Below(3) == 0;
  options.one_machine = random.Below(3) == 0;
  options.ended_epochs_max = 1 + random.Below(64);
  options.net.delay_max = milliseconds(1 + random.Below(random.Below(4) == 0 ? 60 : 5));
  options.net.loss = random.Below(3) == 0 ? 0.02 : 0;
  options.net.repeat = random.Below(3) == 0 ? 0.02 : 0;
  options.store_delay_max = milliseconds(1 + random.Below(random.Below(4) == 0 ? 40 : 4));
  options.moves_per_second = 40;
  options.blind_saves = chaos.blind_saves;
  options.guards_store = chaos.store_loses && !chaos.blind_saves && seed % 5 == 2;
  options.lease.outage_max = seconds(4 + seed % 7 * 2);  // so that storms reach it, and converge
  return options;
}

class Storm {
 public:
  Storm(uint64_t seed, const ChaosOptions& options)
      : options_(options),
        loss_(LossFor(seed, options)),
        random_(SeededRandom(seed)),
        faults_(random_->Fork("faults")),
        gossip_(SeededRandom(~seed)),
        drains_(SeededRandom(seed ^ 0xd7a1)),
        splits_(SeededRandom(seed ^ 0x5b117)),
        fakes_(SeededRandom(seed ^ 0xfa4e)),
        sim_(seed, OptionsFor(*random_, options, loss_, seed)),
        executor_(sim_.time().NewExecutor()) {
    if (forgets_) age_.emplace(sim_.time(), sim_.store(), lease_age_);
  }

  ChaosResult Run() {
    const uint64_t count = options_.nodes != 0 ? options_.nodes : 2 + random_->Below(4);
    for (uint64_t i = 0; i < count; ++i) names_.push_back("n" + std::to_string(i));
    if (!sim_.Start(names_)) sim_.oracles().Fail("the cluster did not start");
    if (sim_.options().guards_store) VanishLater();
    stormy_ = true;
    AskLater();
    FaultLater();
    SuspectLater();
    DrainLater();
    FakeExitsLater();
    DownLater();
    if (forgets_) OutageLater();
    if (options_.outages) SplitLater();
    if (loss_ != Loss::kNone) LoseLater();
    sim_.RunFor(options_.storm);
    stormy_ = false;
    for (const std::string& name : names_) sim_.Kill(TwinOf(name));
    if (loss_ != Loss::kNone && !sim_.options().recovers) RestartAll();
    sim_.HealAll();
    for (int round = 0; round < 2; ++round) {
      CompleteLeaves();
      sim_.RunFor(seconds(3));  // pending calls end and pending faults are undone
    }
    for (const std::string& name : names_) {
      if (!sim_.Has(name) || sim_.node(name).left()) sim_.Boot(name);
      SetDrained(name, false);
    }
    sim_.HealAll();
    if (vanishing_) vanishing_->Accept();
    sim_.RunUntilQuiet();
    return Result();
  }

 private:
  ChaosResult Result() {
    const SimOracles& oracles = sim_.oracles();
    result_.violations = oracles.violations();
    result_.trace_hash = oracles.trace_hash();
    result_.effects = oracles.effects();
    result_.activations = oracles.activations();
    result_.views = oracles.views();
    result_.duplicates = oracles.duplicates();
    result_.duplicates_after_loss = oracles.duplicates_after_loss();
    result_.happened = {{"crashes", crashes_},
                        {"pauses", pauses_},
                        {"messages lost in cuts", sim_.net().lost_in_cuts()},
                        {"resets from live nodes", sim_.net().sessions_rejected()},
                        {"reused host names", twins_},
                        {"nodes taken down", downs_},
                        {"evictions", sim_.counts().evictions},
                        {"peer leases", sim_.counts().peer_leases},
                        {"joins after a recovery", sim_.counts().joins_after_recovery},
                        {"moves to joiners", sim_.counts().moves_to_joiners},
                        {"moves by drains", sim_.counts().moves_by_drains},
                        {"stalled requests", sim_.store_log().stalled_requests},
                        {"unknown outcomes", sim_.store_log().unknown_outcomes},
                        {"stale reads", sim_.store_log().stale_reads},
                        {"vanished records", vanishing_ ? vanishing_->vanished() : 0},
                        {"forgotten leases", age_ ? age_->forgotten() : 0},
                        {"writes lost as a suffix", loss_ == Loss::kSuffix ? lost_writes_ : 0},
                        {"writes lost with the store", loss_ == Loss::kAll ? lost_writes_ : 0}};
    return result_;
  }

  static constexpr const char* kLinks[] = {"", ".lease", ".state"};
  static constexpr size_t kNodesWithJoinersMax = 8;

  static std::string TwinOf(const std::string& name) { return name + "-twin"; }

  const std::string& Anyone() { return names_[faults_->Below(names_.size())]; }
  Duration Some(int64_t min_ms, int64_t max_ms) {
    return milliseconds(
        min_ms + static_cast<int64_t>(faults_->Below(static_cast<uint64_t>(max_ms - min_ms))));
  }
  void Undo(Duration after, std::function<void()> undo) {
    executor_->PostAfter(after, std::move(undo));
  }

  void AskLater() {
    executor_->PostAfter(options_.ask_every, [this] {
      if (!stormy_) return;
      AskLater();
      const std::string& name = names_[random_->Below(names_.size())];
      const GrainId id("sim", std::to_string(random_->Below(options_.grains)));
      if (!sim_.Has(name)) return;
      ++result_.asks;
      sim_.node(name).Ask(id, seconds(4), [this](const Status& status) {
        if (status.ok()) ++result_.answered;
      });
    });
  }

  void FaultLater() {
    executor_->PostAfter(Some(10, options_.fault_every_max / milliseconds(1)), [this] {
      if (!stormy_) return;
      FaultLater();
      ++result_.faults;
      const std::string name = Anyone();
      if (!sim_.Has(name)) return;
      sim_.oracles().Trace(name, "fault");
      switch (faults_->Below(4)) {
        case 0:
          return ProcessFault(name);
        case 1:
          return NetFault(name);
        case 2:
          return StoreFault(name);
        default:
          return Passivate(name);
      }
    });
  }

  // Stands for a failure detector whose verdicts have nothing to do with the truth.
  void SuspectLater() {
    executor_->PostAfter(milliseconds(1 + gossip_->Below(400)), [this] {
      if (!stormy_) return;
      SuspectLater();
      const std::string& name = names_[gossip_->Below(names_.size())];
      if (!sim_.Has(name) || sim_.node(name).frozen()) return;
      cluster::Membership& membership = sim_.node(name).membership();
      const cluster::ViewPtr view = membership.view();
      if (view == nullptr || view->members.empty()) return;
      membership.OnSuspicion(view->members[gossip_->Below(view->members.size())].process_id,
                             gossip_->Below(3) != 0);
    });
  }

  // Drains a node, or ends its drain.
  void DrainLater() {
    executor_->PostAfter(
        milliseconds(1 + drains_->Below(static_cast<uint64_t>(options_.storm / milliseconds(2)))),
        [this] {
          if (!stormy_) return;
          DrainLater();
          SetDrained(names_[drains_->Below(names_.size())], drains_->Below(2) == 0);
        });
  }

  void SetDrained(const std::string& name, bool drained) {
    if (!sim_.Has(name) || sim_.node(name).frozen()) return;
    sim_.node(name).membership().SetDrained(drained, [](const Status&) {});
  }

  // Returns a pause of at most a share of the storm.
  Duration PauseOfFakes(int64_t shares) {
    return Duration(1 + fakes_->Below(static_cast<uint64_t>(options_.storm.count() / shares)));
  }

  // Cuts some live nodes off from everything else, in a way that looks like their exit: their connections
  // are reset, or other machines start under their names. Resets are for nodes that do not trust them.
  void FakeExitsLater() {
    executor_->PostAfter(PauseOfFakes(1), [this] {
      if (!stormy_) return;
      FakeExitsLater();
      const bool resets = !sim_.options().exit_provable && fakes_->Below(2) == 0;
      const Duration length = PauseOfFakes(3);
      std::vector<std::string> group;
      std::vector<std::string> others;
      const uint64_t fifths = options_.outages ? 3 : 1;
      for (const std::string& name : names_) {
        (fakes_->Below(5) < fifths && sim_.Has(name) ? group : others).push_back(name);
      }
      for (const std::string& name : resets ? std::vector<std::string>() : group) {
        sim_.BootTwin(others.emplace_back(TwinOf(name)), name);
        ++twins_;
        Undo(length, [this, name] { sim_.Kill(TwinOf(name)); });
      }
      for (const std::string& name : group) {
        CutOff(name, true);
        Undo(length, [this, name] { CutOff(name, false); });
        for (const std::string& other : others) {
          resets ? sim_.net().Reject(name, other) : sim_.CutBoth(name, other);
        }
      }
      Undo(length, [this] { sim_.net().HealAll(); });
    });
  }

  // Stands for an operator, who declares an exit only if that is true.
  void DownLater() {
    executor_->PostAfter(PauseOfFakes(2), [this] {
      if (!stormy_) return;
      DownLater();
      const std::string& asked = names_[fakes_->Below(names_.size())];
      const std::string& victim = names_[fakes_->Below(names_.size())];
      if (!sim_.Has(asked) || sim_.node(asked).frozen()) return;
      const bool exited = !sim_.Has(victim) && !sim_.Has(TwinOf(victim));
      sim_.node(asked).membership().Down(victim, exited, [this](const Status& status) {
        if (status.ok()) ++downs_;
      });
    });
  }

  // Disconnects all nodes from the store, for longer than it keeps leases.
  void OutageLater() {
    executor_->PostAfter(Some(1000, 6000), [this] {
      if (!stormy_) return;
      CutAllOff(true);
      Undo(lease_age_ + Some(0, 2000), [this] {
        CutAllOff(false);
        OutageLater();
      });
    });
  }

  void SplitLater() {
    executor_->PostAfter(milliseconds(100 + splits_->Below(4000)), [this] {
      if (!stormy_) return;
      SplitLater();
      SimOptions& options = sim_.options();
      options.new_hosts = splits_->Below(2) == 0;
      const uint64_t kind = splits_->Below(8);
      if (kind < 6) return Split(kind);
      for (uint64_t i = splits_->Below(3); i < 3 && names_.size() < kNodesWithJoinersMax; ++i) {
        sim_.Boot(names_.emplace_back("n" + std::to_string(names_.size())));
      }
    });
  }

  // Takes the control plane from all nodes (kind 0) or from a group. The group also loses none of its
  // links to the other nodes (1), all of them (2, 3), or some (4, 5).
  void Split(uint64_t kind) {
    std::vector<std::string> group;
    std::vector<std::string> others;
    for (const std::string& name : names_) {
      (kind == 0 || splits_->Below(5) < 3 ? group : others).push_back(name);
    }
    const Duration length = milliseconds(1500 + splits_->Below(9000));
    for (const std::string& name : group) {
      // Some lose it earlier, so that their leases are taken while the others still renew.
      const Duration delay = milliseconds(splits_->Below(3) == 0 ? 0 : splits_->Below(1500));
      Undo(delay, [this, name] { CutOff(name, stormy_); });
      Undo(length, [this, name] { CutOff(name, false); });
      for (const std::string& other : others) {
        if (kind < 2 || (kind > 3 && splits_->Below(2) == 0)) continue;
        sim_.CutBoth(name, other);
        Undo(length, [this, name, other] {
          sim_.net().Heal(name, other);
          sim_.net().Heal(other, name);
        });
      }
    }
  }

  // Restarts the store from a backup that is up to a quarter of the storm old, or without one.
  void LoseLater() {
    executor_->PostAfter(Some(0, options_.storm / milliseconds(3)), [this] {
      if (loss_ == Loss::kSuffix) sim_.BackUpStore();
      const uint64_t kept = loss_ == Loss::kSuffix ? sim_.store_log().acknowledged_writes : 0;
      Undo(Some(1, faults_->Below(2) == 0 ? 200 : options_.storm / milliseconds(4)), [this, kept] {
        lost_writes_ = sim_.store_log().acknowledged_writes - kept;
        sim_.RestoreStore();
      });
    });
  }

  void VanishLater() {
    vanishing_.emplace(sim_, options_.grains);
    Undo(PauseOfFakes(1), [this] {
      for (uint64_t i = fakes_->Below(6); i < 6; ++i) {
        vanishing_->Vanish(GrainId("sim", std::to_string(fakes_->Below(options_.grains))));
      }
    });
  }

  void CompleteLeaves() {
    for (const std::string& name : names_) {
      if (!sim_.Has(name) || sim_.node(name).left()) sim_.Boot(name);
      // Its call of Leave() failed but was applied. Repeat it, as the contract of Leave() demands.
      if (sim_.node(name).half_left()) sim_.node(name).Leave();
    }
  }

  // Does what the operator has to do after lost writes, if the nodes do not recover the store.
  void RestartAll() {
    for (const std::string& name : names_) sim_.Kill(name);
    for (const std::string& name : names_) sim_.Boot(name);
  }

  void CutAllOff(bool on) {
    for (const std::string& name : names_) CutOff(name, on);
  }

  void CutOff(const std::string& name, bool on) {
    for (const char* const link : kLinks) sim_.store().CutOff(name + link, on);
  }

  void ProcessFault(const std::string& name) {
    SimNode& node = sim_.node(name);
    switch (faults_->Below(4)) {
      case 0:
        sim_.Kill(name);
        ++crashes_;
        return Undo(Some(20, 3000), [this, name] {
          if (!sim_.Has(name)) sim_.Boot(name);
        });
      case 1:
        node.Leave();
        return Undo(Some(500, 3000), [this, name] {
          if (sim_.Has(name) && sim_.node(name).left()) sim_.Boot(name);
        });
      default:
        node.Freeze();
        ++pauses_;
        return Undo(Some(50, 4000), [this, name] {
          if (sim_.Has(name)) sim_.node(name).Thaw();
        });
    }
  }

  void NetFault(const std::string& name) {
    const std::string& other = Anyone();
    switch (faults_->Below(4)) {
      case 0:
        sim_.net().Cut(name, other);
        return Undo(Some(50, 4000), [this, name, other] { sim_.net().Heal(name, other); });
      case 1:
        sim_.CutBoth(name, other);
        return Undo(Some(50, 4000), [this] { sim_.net().HealAll(); });
      case 2:
        for (const std::string& each : names_) sim_.CutBoth(name, each);
        return Undo(Some(50, 4000), [this] { sim_.net().HealAll(); });
      default:
        if (!sim_.Has(other)) return;
        return sim_.net().EndSession(sim_.node(name).process(), sim_.node(other).process(),
                                     remoting::StreamEnd::kReset);
    }
  }

  void StoreFault(const std::string& name) {
    const std::string link = name + kLinks[faults_->Below(3)];
    cluster::EmbeddedStore& store = sim_.store();
    switch (faults_->Below(5)) {
      case 0:
        sim_.Stall(link, true);
        return Undo(Some(50, 4000), [this, link] { sim_.Stall(link, false); });
      case 1:
        store.CutOff(link, true);
        return Undo(Some(50, 4000), [&store, link] { store.CutOff(link, false); });
      case 2:
        ServeStaleReads(name, true);
        return Undo(Some(50, 2000), [this, name] { ServeStaleReads(name, false); });
      case 3:
        store.Deafen(link, true);
        return Undo(Some(500, 5000), [&store, link] { store.Deafen(link, false); });
      default:
        store.SetFaultShares(link, {0.1, 0.1, 0.1, 0.05});
        return Undo(Some(500, 3000), [&store, link] { store.SetFaultShares(link, {}); });
    }
  }

  void ServeStaleReads(const std::string& name, bool on) {
    for (const char* const link : kLinks) sim_.store().ServeStaleReads(name + link, on);
  }

  void Passivate(const std::string& name) {
    SimHost& host = sim_.node(name).host();
    for (const GrainId& id : host.active()) {
      if (faults_->Below(2) == 0) host.Deactivate(id);
    }
  }

  const ChaosOptions options_;
  const Loss loss_;
  const std::unique_ptr<Random> random_;
  const std::unique_ptr<Random> faults_;
  const std::unique_ptr<Random> gossip_;
  const std::unique_ptr<Random> drains_;
  const std::unique_ptr<Random> splits_;
  const std::unique_ptr<Random> fakes_;
  SimCluster sim_;
  const std::unique_ptr<VirtualExecutor> executor_;
  // Shorter than in production, where it is ten lease lengths. Only a recovery depends on it,
  // which would never end, so those storms keep their leases.
  const bool forgets_ = faults_->Below(2) == 0 && !sim_.options().recovers;
  const Duration lease_age_ = Some(1500, 5000);
  std::optional<SimLeaseAge> age_;
  std::optional<SimVanishing> vanishing_;
  std::vector<std::string> names_;
  bool stormy_ = false;
  uint64_t crashes_ = 0;
  uint64_t pauses_ = 0;
  uint64_t twins_ = 0;
  uint64_t downs_ = 0;
  uint64_t lost_writes_ = 0;
  ChaosResult result_;
};

}  // namespace

ChaosResult RunChaos(uint64_t seed, const ChaosOptions& options) {
  return Storm(seed, options).Run();
}

}  // namespace quern::testing
