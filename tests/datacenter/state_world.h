// Datacenters with a store each, a global control plane that is 80 ms away, and processes that have a
// HomeStateStore, all in virtual time. A state is shown as its data, "(none)" or the code of an error.

#ifndef QUERN_TESTS_DATACENTER_STATE_WORLD_H_
#define QUERN_TESTS_DATACENTER_STATE_WORLD_H_

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "quern/cluster/control_plane_state_catalog.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/datacenter/home_state_store.h"
#include "quern/testing/virtual_time.h"
#include "state/home_record.h"

namespace quern::datacenter {

inline constexpr Duration kStateTimeout = std::chrono::seconds(5);

class StateWorld {
 public:
  struct Process {
    Process(StateWorld& world, const std::string& datacenter, const std::string& node,
            HomeStateStoreOptions options)
        : name(node),
          executor(world.time.NewExecutor()),
          own_plane(world.Own(datacenter).Connect(node, *executor)),
          global_plane(world.global.Connect(node, *executor)),
          own(*own_plane, *executor,
              {.cluster = "c", .clock = &world.time, .random = world.random.get()}) {
      options.cluster = "c";
      if (options.own == nullptr) options.own = &own;
      options.own_plane = own_plane.get();
      options.global = global_plane.get();
      options.home_state = [&world](std::string_view) { return world.home_state; };
      options.clock = &world.time;
      options.random = world.random.get();
      store = std::make_unique<HomeStateStore>(*executor, std::move(options));
    }

    const std::string name;
    const std::unique_ptr<testing::VirtualExecutor> executor;
    const std::unique_ptr<cluster::ControlPlane> own_plane;
    const std::unique_ptr<cluster::ControlPlane> global_plane;
    cluster::ControlPlaneStateStore own;
    std::unique_ptr<HomeStateStore> store;
  };

  explicit StateWorld(uint64_t seed = 1) : random(SeededRandom(seed)) {}

  // Starts a process. Its end is a crash.
  std::unique_ptr<Process> Start(const std::string& datacenter, const std::string& node,
                                 HomeStateStoreOptions options = {}) {
    return std::make_unique<Process>(*this, datacenter, node, std::move(options));
  }

  cluster::EmbeddedStore& Own(const std::string& datacenter) {
    using std::chrono::microseconds;
    const cluster::EmbeddedStoreOptions near{microseconds(200), microseconds(500)};
    return own_.try_emplace(datacenter, *servers_, SeededRandom(random->Next()), near)
        .first->second;
  }

  Epoch NextEpoch(uint64_t term) { return {term, 1, 1, ++counter_}; }

  // Calls `start` with a callback, and runs the world until that has been called.
  template <typename T, typename Begin>
  T Await(Begin start) {
    const auto result = std::make_shared<std::optional<T>>();
    start([result](T given) { *result = std::move(given); });
    time.RunUntil([&] { return result->has_value(); }, std::chrono::minutes(2));
    return result->value_or(T(absl::InternalError("no answer")));
  }

  // Returns the global record.
  HomeRecord Global(const GrainId& id) {
    const auto stored = Await<StatusOr<StoredState>>(
        [&](auto done) { cluster::FindStoredState(*reader_, "c", id, kStateTimeout, done); });
    return HomeRecord::Decode(stored.value().exists, stored->snapshot);
  }

  testing::VirtualTime time;
  const std::unique_ptr<Random> random;
  HomeState home_state = HomeState::kGlobalStore;  // of all kinds

 private:
  const std::unique_ptr<testing::VirtualExecutor> servers_ = time.NewExecutor();
  std::map<std::string, cluster::EmbeddedStore> own_;
  uint64_t counter_ = 0;

 public:
  cluster::EmbeddedStore global{*servers_,
                                SeededRandom(random->Next()),
                                {std::chrono::milliseconds(40), std::chrono::milliseconds(40)}};

 private:
  const std::unique_ptr<cluster::ControlPlane> reader_ = global.Connect("reader", *servers_);
};

// One activation, whose calls run the world until they have ended.
class TestActivation {
 public:
  TestActivation(StateWorld& world, StateWorld::Process& process, uint64_t term,
                 const GrainId& id = {"cart", "alice"})
      : world_(world), store_(*process.store) {
    claimed = world.Await<StatusOr<ClaimedState>>(
        [&](auto done) { store_.Claim(id, world.NextEpoch(term), kStateTimeout, done); });
  }

  // Returns the state that the claim has found.
  std::string found() const {
    if (!claimed.ok()) return absl::StatusCodeToString(claimed.status().code());
    return claimed->exists ? claimed->snapshot.data : "(none)";
  }

  Status Save(std::string data) { return SaveWhole({.data = std::move(data), .marks = {}}); }
  Status SaveWhole(StateSnapshot snapshot) {
    return Write([&](auto done) { store_.Save(claimed->claim, snapshot, kStateTimeout, done); });
  }
  Status Clear() {
    return Write([&](auto done) { store_.Clear(claimed->claim, kStateTimeout, done); });
  }

  StatusOr<ClaimedState> claimed;

 private:
  template <typename Begin>
  Status Write(Begin start) {
    if (!claimed.ok()) return claimed.status();
    const auto next = world_.Await<StatusOr<StateClaim>>(start);
    if (next.ok()) claimed->claim = *next;
    return next.status();
  }

  StateWorld& world_;
  HomeStateStore& store_;
};

}  // namespace quern::datacenter

#endif  // QUERN_TESTS_DATACENTER_STATE_WORLD_H_
