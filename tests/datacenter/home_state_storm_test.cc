// Grains save and move between the nodes of three datacenters, while nodes crash, connections are cut,
// writes go unanswered, and the home is drained or fails over. Each claim is checked against the saves
// before it. QUERN_STATE_SEEDS sets the number of seeds.

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <vector>

#include <gtest/gtest.h>

#include "state_world.h"

namespace quern::datacenter {
namespace {

using namespace std::chrono_literals;

// The saves of one grain, and what each claim may find.
class History {
 public:
  // Orders the saves: the epoch, and the number of the save. The zero is the empty beginning.
  using Place = std::pair<Epoch, size_t>;

  explicit History(bool mirrored) : mirrored_(mirrored) {}

  // Returns the number of a new save, which is also its data.
  size_t Begin(const Epoch& epoch, bool clears) {
    saves_.push_back({{epoch, saves_.size()}, clears});
    return saves_.size() - 1;
  }

  void End(size_t number, const Status& status) {
    const Place place = saves_[number].place;
    saves_[number].refused = absl::IsAborted(status) || absl::IsUnavailable(status);
    if (status.ok()) Show(place.first.home_term, place);
  }

  void OnDrained(uint64_t term) { Keep(term + 1, shown_[term]); }

  // Returns the oldest save that a claim which begins now may find.
  Place Floor(uint64_t term) {
    Place floor = shown_[term];
    for (const auto& [from, place] : kept_) {
      if (from <= term) floor = std::max(floor, place);
    }
    return floor;
  }

  // An empty state may be that of any Clear, so one of them has to fit.
  bool Check(uint64_t term, const Place& floor, const ClaimedState& found) {
    std::vector<Place> fitting;
    for (const Save& save : saves_) {
      const bool matches =
          found.exists ? found.snapshot.data == std::to_string(save.place.second) : save.clears;
      if (matches && !save.refused && save.place >= floor && !WasPassedOver(term, save.place)) {
        fitting.push_back(save.place);
      }
    }
    if (fitting.empty()) return false;
    const auto [oldest, newest] = std::ranges::minmax(fitting);
    Show(term, oldest);
    if (newest.first.home_term < term) {
      Keep(term, oldest);
      inherited_.try_emplace(term, newest);
      lost += newest < shown_[term - 1];
    }
    return true;
  }

  int lost = 0;  // claims that have missed a save of the term before

 private:
  struct Save {
    Place place;
    bool clears;
    bool refused = false;
  };

  void Show(uint64_t term, const Place& place) {
    shown_[term] = std::max(shown_[term], place);
    if (!mirrored_) Keep(0, place);
  }
  void Keep(uint64_t from, const Place& place) { kept_[from] = std::max(kept_[from], place); }

  // Returns true if a later term has begun without the save.
  bool WasPassedOver(uint64_t term, const Place& place) const {
    return std::ranges::any_of(inherited_, [&](const auto& start) {
      return start.first <= term && place.first.home_term < start.first && place > start.second;
    });
  }

  const bool mirrored_;
  std::vector<Save> saves_{{Place(), true}};
  std::map<uint64_t, Place> shown_;      // by term: the last save that was acknowledged or found
  std::map<uint64_t, Place> kept_;       // a save that no claim from that term on may miss
  std::map<uint64_t, Place> inherited_;  // by term: what it began with
};

struct Totals {
  int claims = 0;
  int drains = 0;
  int losses = 0;
};

class Storm {
 public:
  Storm(uint64_t seed, HomeState choice, Totals& totals) : world_(seed), totals_(totals) {
    world_.home_state = choice;
    for (size_t i = 0; i < kGrains; ++i) grains_.emplace_back(choice == HomeState::kMirrored);
    for (size_t i = 0; i < kNodes; ++i) Restart(i);
  }

  void Run() {
    for (int move = 0; move < 8 && !::testing::Test::HasFailure(); ++move) {
      Work(Pick(40));
      if (Pick(2) == 0) Drain();
      ++term_;
      holder_ = Pick(kNodes / 3);
    }
    Heal();
    for (size_t grain = 0; grain < kGrains; ++grain) Activate(grain);
    stopped_term_ = term_;
    world_.time.RunFor(30s);
    for (const auto& node : nodes_) EXPECT_EQ(node->store->mirror_stats().pending, 0);
    for (const History& grain : grains_) totals_.losses += grain.lost;
  }

 private:
  static constexpr size_t kGrains = 4;
  static constexpr size_t kNodes = 9;

  size_t Pick(size_t below) { return world_.random->Next() % below; }
  size_t NodeOfHolder() { return holder_ * 3 + Pick(3); }
  static std::string DatacenterOf(size_t node) { return std::to_string(node / 3); }
  static GrainId IdOf(size_t grain) { return {"cart", std::to_string(grain)}; }

  void Restart(size_t node) {
    ++lives_[node];
    nodes_[node].reset();
    nodes_[node] = world_.Start(DatacenterOf(node), std::to_string(node));
    busy_[node].clear();
  }

  void Work(size_t steps) {
    for (size_t i = 0; i < steps; ++i) {
      Pick(3) == 0 ? Disturb() : Activate(Pick(kGrains));
      world_.time.RunFor(Pick(300) * 1ms);
    }
  }

  void Disturb() {
    const size_t node = Pick(2) == 0 ? NodeOfHolder() : Pick(kNodes);
    const std::string name = std::to_string(node);
    const bool on = Pick(3) == 0;
    const double share = on ? 0.15 : 0;
    cluster::EmbeddedStore& store = Pick(3) == 0 ? world_.Own(DatacenterOf(node)) : world_.global;
    switch (Pick(6)) {
      case 0:
        crashed_ |= node / 3 == holder_;
        return Restart(node);
      case 1:
        return store.CutOff(name, on);
      case 2:
        return store.Stall(name, on);
      case 3:
        return store.SetFaultShares(name, {share, share, share, share});
      case 4:
        return world_.global.ServeStaleReads(name, on);
      default:  // also for a term that has ended
        return nodes_[node]->store->Reconcile(term_ - Pick(2), [](const Status&) {});
    }
  }

  void Heal() {
    for (size_t node = 0; node < kNodes; ++node) {
      for (cluster::EmbeddedStore* store : {&world_.Own(DatacenterOf(node)), &world_.global}) {
        store->CutOff(std::to_string(node), false);
        store->Stall(std::to_string(node), false);
        store->SetFaultShares(std::to_string(node), {});
        store->ServeStaleReads(std::to_string(node), false);
      }
    }
  }

  // Earlier activations are not ended: only the stores fence them.
  void Activate(size_t grain) {
    const size_t node = NodeOfHolder();
    const Epoch epoch = world_.NextEpoch(term_);
    const auto claimed = [=, this, life = lives_[node], floor = grains_[grain].Floor(term_)](
                             const StatusOr<ClaimedState>& state) {
      if (life != lives_[node]) return;
      --busy_[node][epoch.home_term];
      if (!state.ok()) return;
      ++totals_.claims;
      EXPECT_TRUE(grains_[grain].Check(epoch.home_term, floor, *state))
          << IdOf(grain) << " at " << epoch << " has found \"" << state->snapshot.data
          << "\", and the floor is save " << floor.second << " of " << floor.first;
      SaveSoon(grain, node, state->claim, Pick(6));
    };
    ++busy_[node][term_];
    nodes_[node]->store->Claim(IdOf(grain), epoch, kStateTimeout, claimed);
  }

  void SaveSoon(size_t grain, size_t node, const StateClaim& claim, size_t count) {
    if (count == 0) return;
    nodes_[node]->executor->PostAfter(Pick(200) * 1ms, [=, this] {
      const uint64_t term = claim.epoch.home_term;
      if (term == stopped_term_) return;
      const bool clears = Pick(8) == 0;
      const size_t number = grains_[grain].Begin(claim.epoch, clears);
      const auto saved = [=, this, life = lives_[node]](const StatusOr<StateClaim>& next) {
        if (life != lives_[node]) return;
        --busy_[node][term];
        grains_[grain].End(number, next.status());
        if (next.ok()) SaveSoon(grain, node, *next, count - 1);
      };
      ++busy_[node][term];
      HomeStateStore& store = *nodes_[node]->store;
      if (clears) return store.Clear(claim, kStateTimeout, saved);
      store.Save(claim, {.data = std::to_string(number), .marks = {}}, kStateTimeout, saved);
    });
  }

  // Takes the steps of HandOvers. The second reconciliation is only for a node that has crashed since.
  void Drain() {
    crashed_ = false;
    Insist(NodeOfHolder(), &HomeStateStore::Reconcile);
    Work(Pick(4));
    stopped_term_ = term_;
    for (size_t node = holder_ * 3; node < holder_ * 3 + 3; ++node) {
      const auto is_idle = [&] { return busy_[node][term_] == 0; };
      // A save whose reads show no record tries to create it for as long as they are stale.
      if (!world_.time.RunUntil(is_idle, 30s))
        world_.global.ServeStaleReads(std::to_string(node), false);
      ASSERT_TRUE(world_.time.RunUntil(is_idle, 30s));
      Insist(node, &HomeStateStore::Flush);
    }
    if (crashed_) Insist(NodeOfHolder(), &HomeStateStore::Reconcile);
    for (History& grain : grains_) grain.OnDrained(term_);
    ++totals_.drains;
  }

  // The first attempt meets the present faults.
  void Insist(size_t node, void (HomeStateStore::*copy)(uint64_t, HomeMirror::Done)) {
    Status status;
    for (int attempt = 0; attempt < 5; ++attempt) {
      status = world_.Await<Status>([&](auto done) { (*nodes_[node]->store.*copy)(term_, done); });
      if (status.ok()) return;
      Heal();
    }
    FAIL() << status;
  }

  StateWorld world_;
  Totals& totals_;
  std::vector<History> grains_;
  std::vector<int> lives_ = std::vector<int>(kNodes);
  std::vector<std::map<uint64_t, int>> busy_{kNodes};  // operations under way, by node and term
  uint64_t term_ = 2;
  uint64_t stopped_term_ = 0;
  size_t holder_ = 0;
  bool crashed_ = false;
  std::vector<std::unique_ptr<StateWorld::Process>> nodes_{kNodes};
};

Totals RunSeeds(HomeState choice) {
  const char* const given = std::getenv("QUERN_STATE_SEEDS");
  const int seeds = given == nullptr ? 100 : std::atoi(given);
  Totals totals;
  for (int seed = 1; seed <= seeds && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Storm(seed, choice, totals).Run();
  }
  std::cout << seeds << " seeds: " << totals.claims << " claims checked, " << totals.drains
            << " drains, " << totals.losses << " claims after a failover missed a save\n";
  return totals;
}

TEST(HomeStateStormTest, TheGlobalStoreNeverLosesASave) {
  const Totals totals = RunSeeds(HomeState::kGlobalStore);

  EXPECT_GT(totals.claims, 0);
  EXPECT_EQ(totals.losses, 0);
}

TEST(HomeStateStormTest, ADrainLosesNothingAndAFailoverOnlyTheLastMirroredSaves) {
  const Totals totals = RunSeeds(HomeState::kMirrored);

  EXPECT_GT(totals.drains, 0);
  EXPECT_GT(totals.losses, 0);
}

// Saves every 10 ms until both nodes crash, and returns the age of the oldest save that is lost.
Duration LossAfter(int saves, int moves_every) {
  StateWorld world(saves);
  world.home_state = HomeState::kMirrored;
  std::unique_ptr<StateWorld::Process> nodes[] = {world.Start("a", "1"), world.Start("a", "2")};
  std::optional<TestActivation> grain;
  std::vector<Time> acknowledged;
  for (int i = 0; i < saves; ++i) {
    if (i % moves_every == 0) grain.emplace(world, *nodes[i / moves_every % 2], 1);
    EXPECT_EQ(grain->Save(std::to_string(i + 1)), absl::OkStatus());
    acknowledged.push_back(world.time.Now());
    world.time.RunFor(10ms);
  }
  const Time crashed = world.time.Now();
  for (auto& node : nodes) node.reset();
  // This read is behind the writes that were on their way, so the half round trip of those is added.
  const size_t kept = std::atoi(world.Global({"cart", "alice"}).snapshot.data.c_str());
  return 40ms + (kept == acknowledged.size() ? 0ms : crashed - acknowledged[kept]);
}

TEST(HomeStateStormTest, AFailoverLosesAtMostMirrorEveryAndFourRoundTrips) {
  Duration steady{};
  Duration moving{};
  for (int saves = 100; saves < 300; ++saves) {
    steady = std::max(steady, LossAfter(saves, 1'000));
    moving = std::max(moving, LossAfter(saves, 97));
  }

  std::cout << "the oldest lost save: " << steady / 1ms
            << " ms; after a move between nodes: " << moving / 1ms << " ms\n";
  EXPECT_GT(steady, 100ms);
  EXPECT_LE(steady, 100ms + 80ms);
  EXPECT_LE(moving, 100ms + 4 * 80ms);
}

}  // namespace
}  // namespace quern::datacenter
