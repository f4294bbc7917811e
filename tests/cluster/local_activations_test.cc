// Activations that a caller places without the executor: when it may, and how the roles take them over.

#include "directory/local_activations.h"

#include <functional>

#include "directory/worker_placer.h"
#include "directory_world.h"
#include "quern/runtime/activation_outcome.h"

namespace quern::cluster {
namespace {

class LocalWorld : public Cluster {
 public:
  using Outcome = std::shared_ptr<std::optional<StatusOr<Location>>>;

  Node& AddWithTable(const std::string& name) {
    Node& added = Add(name);
    DirectoryOptions its = options;
    its.local = std::make_shared<internal::LocalActivations>(
        std::bind_front(&Node::Activate, &added),
        std::shared_ptr<Executor>(added.executor.get(), [](Executor*) {}), time);
    added.member.protocol_max = kProtocolLevelMax;
    placers[name] = std::make_shared<internal::WorkerPlacer>(internal::WorkerPlacer::Parts{
        its.local, time, [this, name](const GrainId&) { return terms[name]; },
        std::bind_front(&LocalWorld::Ask, this)});
    placers[name]->Open();
    added.directory = std::make_unique<GrainDirectory>(its, *added.executor, time, *added.random,
                                                       NullLogger(), &added);
    added.directory->OnServingUntil(time.Now() + seconds(1000));
    return added;
  }

  void Settle(const std::vector<std::string>& members) {
    ShowView(members);
    time.RunFor(seconds(1));
  }

  // Returns null if the grain is left to the executor.
  Outcome Try(const std::string& name, const GrainId& id, Duration patience = seconds(10)) {
    const auto outcome = std::make_shared<Outcome::element_type>();
    const auto done = [outcome](const StatusOr<Location>& location) {
      EXPECT_FALSE(outcome->has_value()) << "answered twice";
      *outcome = location;
    };
    const Time deadline = time.Now() + patience;
    const auto or_locate = [=, this](const StatusOr<Location>& location) {
      if (!absl::IsCancelled(location.status())) return done(location);
      ++left_to_executor;
      if (is_trying_) return;
      node(name).executor->Post(
          [=, this] { node(name).directory->Locate(id, {}, deadline, done); });
    };
    const int before = left_to_executor;
    is_trying_ = true;
    const bool has_begun = placers.at(name)->TryPlace(id, deadline, or_locate);
    is_trying_ = false;
    return has_begun && left_to_executor == before ? outcome : nullptr;
  }

  StatusOr<Location> Await(const Outcome& outcome) {
    if (outcome == nullptr) return absl::InternalError("left to the executor");
    time.RunUntil([&] { return outcome->has_value(); }, seconds(20));
    return outcome->value_or(absl::InternalError("never answered"));
  }

  std::map<std::string, std::shared_ptr<internal::WorkerPlacer>> placers;
  std::map<std::string, uint64_t> terms;
  // Returns how long a step is under way to a member.
  std::function<Duration(const std::string&)> delay = [](const std::string&) {
    return milliseconds(1);
  };
  int left_to_executor = 0;

 private:
  void Ask(const remoting::PeerAddress& to, const GrainId& id, const internal::PlacementStep& step,
           Time deadline, const internal::StepDone& done) {
    const auto once =
        [done, answered = std::make_shared<bool>(false)](const internal::StepResult& result) {
          if (!std::exchange(*answered, true)) done(result);
        };
    VirtualExecutor* const wire = node(to.address).executor.get();
    wire->PostAfter(deadline - time.Now(), std::bind_front(once, internal::StepResult()));
    wire->PostAfter(delay(to.address), [=, this] {
      placers.at(to.address)->OnStep(id, step, [=](const internal::StepResult& result) {
        wire->PostAfter(milliseconds(1), std::bind_front(once, result));
      });
    });
  }

  bool is_trying_ = false;
};

class LocalActivationsTest : public ::testing::Test {
 protected:
  static GrainId Cart(int number) { return GrainId("cart", std::to_string(number)); }

  Node& StartAlone() {
    Node& a = world_.AddWithTable("a");
    world_.Settle({"a"});
    return a;
  }

  // Starts "a" and "b". Only "a" hosts carts.
  Node& StartWithOtherOwner() {
    Node& a = world_.AddWithTable("a");
    world_.AddWithTable("b").member.kinds.clear();
    world_.Settle({"a", "b"});
    return a;
  }

  // Starts the members "caller", "owner" and "host", and returns a grain for which they are that.
  GrainId StartThreeParts() {
    world_.AddWithTable("host");
    for (const char* name : {"caller", "owner"}) world_.AddWithTable(name).member.kinds.clear();
    world_.Settle({"caller", "owner", "host"});
    return world_.OwnedBy("owner");
  }

  LocalWorld world_;
};

TEST_F(LocalActivationsTest, TheCallerStartsTheGrainAndTheDirectoryKnowsIt) {
  Node& a = StartAlone();

  const auto outcome = world_.Try("a", Cart(1));
  EXPECT_EQ(a.activations, 1);
  const StatusOr<Location> here = world_.Await(outcome);

  ASSERT_TRUE(here.ok()) << here.status();
  EXPECT_EQ(a.directory->HostedEpoch(Cart(1)), here->epoch);
  EXPECT_EQ(a.directory->hosted().size(), 1);
  EXPECT_EQ(a.directory->entries().size(), 1);
  EXPECT_EQ(world_.Try("a", Cart(1)), nullptr);
  EXPECT_EQ(world_.Locate("a", Cart(1)), here);
  const DirectoryStats stats = a.directory->stats();
  EXPECT_EQ(std::tuple(stats.entries, stats.hosted, stats.placements), std::tuple(1U, 1U, 1U));
  EXPECT_EQ(a.activations, 1);
}

TEST_F(LocalActivationsTest, EachActivationHasAHigherEpochWhoeverPlacesIt) {
  Node& a = StartAlone();
  Epoch last;

  for (const bool by_caller : {true, true, false, true, false, false, true}) {
    const StatusOr<Location> here =
        by_caller ? world_.Await(world_.Try("a", Cart(1))) : world_.Locate("a", Cart(1));
    ASSERT_TRUE(here.ok()) << here.status();
    EXPECT_GT(here->epoch, last);
    last = here->epoch;
    a.End(Cart(1));
    world_.time.RunFor(milliseconds(1));
  }

  EXPECT_EQ(a.directory->stats().hosted, 0);
}

TEST_F(LocalActivationsTest, NothingIsPlacedWhenTheOwnerWouldNotPlaceIt) {
  const std::map<std::string, std::function<void(LocalWorld&, Node&)>> causes = {
      {"frozen", [](LocalWorld&, Node& a) { a.directory->Freeze(); }},
      {"retired", [](LocalWorld&, Node& a) { a.directory->Retire(); }},
      {"closed", [](LocalWorld&, Node& a) { a.directory->Close(); }},
      {"destroyed", [](LocalWorld&, Node& a) { a.directory.reset(); }},
      {"fenced", [](LocalWorld& world, Node&) { world.time.RunFor(seconds(1000)); }},
      {"view skipped",
       [](LocalWorld& world, Node&) {
         ++world.version;
         world.ShowView({"a"});
       }},
      {"eager", [](LocalWorld& world, Node& a) {
         a.placement.relocation = Relocation::kEager;
         world.Settle({"a"});
       }}};
  for (const auto& [cause, arrange] : causes) {
    LocalWorld world;
    Node& a = world.AddWithTable("a");
    world.Settle({"a"});
    ASSERT_TRUE(world.Await(world.Try("a", Cart(1))).ok());

    arrange(world, a);

    EXPECT_EQ(world.Try("a", Cart(2)), nullptr) << cause;
  }
}

TEST_F(LocalActivationsTest, NothingIsPlacedBeforeMinMembersHaveJoined) {
  world_.options.min_members = 2;
  StartAlone();

  EXPECT_EQ(world_.Try("a", Cart(1)), nullptr);
}

TEST_F(LocalActivationsTest, AGrainThatRunsElsewhereIsNotPlacedAgain) {
  world_.AddWithTable("b");
  world_.Settle({"b"});
  ASSERT_TRUE(world_.Await(world_.Try("b", Cart(1))).ok());
  world_.AddWithTable("a");
  world_.node("b").member.state = MemberState::kLeaving;

  world_.ShowView({"a", "b"});
  EXPECT_EQ(world_.Try("a", Cart(1)), nullptr) << "before the report";
  world_.time.RunFor(seconds(1));

  EXPECT_EQ(world_.Try("a", Cart(1)), nullptr) << "after the report";
  EXPECT_NE(world_.Try("a", Cart(2)), nullptr);
  EXPECT_EQ(world_.Locate("a", Cart(1))->peer.address, "b");
}

TEST_F(LocalActivationsTest, AnotherMemberFindsTheGrainWhileItStarts) {
  Node& a = StartWithOtherOwner();
  const GrainId id = world_.OwnedBy("a");
  a.activation_takes = milliseconds(50);

  const auto outcome = world_.Try("a", id);
  const StatusOr<Location> from_b = world_.Locate("b", id);
  const StatusOr<Location> from_a = world_.Await(outcome);

  ASSERT_TRUE(from_a.ok() && from_b.ok()) << from_a.status() << from_b.status();
  EXPECT_EQ(from_a->epoch, from_b->epoch);
  EXPECT_EQ(a.activations, 1);
}

TEST_F(LocalActivationsTest, AGrainWhoseMessagesAreForwardedIsLeftToTheOwner) {
  Node& a = StartAlone();
  const StatusOr<Location> first = world_.Await(world_.Try("a", Cart(1)));
  ASSERT_TRUE(first.ok()) << first.status();

  a.directory->AnnounceForwarding(Cart(1));
  a.End(Cart(1));
  world_.time.RunFor(seconds(1));

  EXPECT_EQ(world_.Try("a", Cart(1)), nullptr);
  const StatusOr<Location> next = world_.Locate("a", Cart(1));
  ASSERT_TRUE(next.ok() && next->previous != nullptr) << next.status();
  EXPECT_EQ(next->previous->epoch, first->epoch);
}

TEST_F(LocalActivationsTest, AFailureReachesTheCallerAfterOneAttempt) {
  Node& a = StartAlone();
  const Status outcome = absl::UnavailableError("no stock today");
  a.refuse_activation = AsActivationOutcome(outcome);

  const Status heard = world_.Await(world_.Try("a", Cart(1))).status();

  EXPECT_EQ(WithoutOutcomeMark(heard), outcome);
  EXPECT_EQ(a.activations, 1);
  EXPECT_EQ(a.directory->stats().hosted, 0);
  EXPECT_NE(world_.Try("a", Cart(1)), nullptr);
}

TEST_F(LocalActivationsTest, ARefusedGrainIsPlacedOnAnotherMember) {
  for (const char* name : {"a", "b"}) world_.AddWithTable(name);
  world_.Settle({"a", "b"});
  world_.node("a").refuse_activation = absl::FailedPreconditionError("its state is too new");
  LocalWorld::Outcome outcome;
  for (int i = 0; i < 100 && outcome == nullptr; ++i) outcome = world_.Try("a", Cart(i));

  const StatusOr<Location> there = world_.Await(outcome);

  ASSERT_TRUE(there.ok()) << there.status();
  EXPECT_EQ(there->peer.address, "b");
}

TEST_F(LocalActivationsTest, ASlowStartEndsAtTheCallersDeadline) {
  Node& a = StartAlone();
  a.activation_takes = seconds(8);
  const Time before = world_.time.Now();

  EXPECT_EQ(world_.Try("a", Cart(1), milliseconds(100)), nullptr);
  const auto patient = world_.Try("a", Cart(2), seconds(10));
  const Status late = world_.Await(world_.Try("a", Cart(1), seconds(5))).status();

  EXPECT_THAT(late.ToString(), HasSubstr("a has been activating it for"));
  EXPECT_EQ(world_.time.Now() - before, seconds(5));
  EXPECT_EQ(world_.Await(patient).status(), absl::OkStatus());
  EXPECT_EQ(a.activations, 2);
}

TEST_F(LocalActivationsTest, CloseReleasesACallerThatWaits) {
  Node& a = StartAlone();
  const auto outcome = world_.Try("a", Cart(1));

  a.directory->Close();

  EXPECT_NE(outcome, nullptr);
  EXPECT_EQ(world_.left_to_executor, 1);
}

TEST_F(LocalActivationsTest, WorkersPlaceEachGrainWhereItsOwnerWould) {
  LocalWorld plain;
  for (LocalWorld* world : {&world_, &plain}) {
    for (const char* name : {"a", "b", "c"}) world->AddWithTable(name);
    world->Settle({"a", "b", "c"});
  }

  for (int i = 0; i < 100; ++i) {
    const StatusOr<Location> placed = world_.Await(world_.Try("a", Cart(i)));
    ASSERT_TRUE(placed.ok()) << placed.status();
    EXPECT_EQ(placed->peer, plain.Locate("a", Cart(i))->peer);
    EXPECT_EQ(world_.Locate("a", Cart(i)), placed);
  }

  EXPECT_EQ(world_.left_to_executor, 0);
}

TEST_F(LocalActivationsTest, ASecondCallerFindsTheGrainAndItsEndLeavesNothing) {
  const GrainId id = StartThreeParts();
  const StatusOr<Location> first = world_.Await(world_.Try("caller", id));
  ASSERT_TRUE(first.ok()) << first.status();
  world_.time.RunFor(seconds(1));
  EXPECT_EQ(world_.Await(world_.Try("owner", id)), first);
  EXPECT_EQ(world_.node("owner").directory->stats().entries, 1);
  EXPECT_EQ(world_.node("host").directory->stats().hosted, 1);

  world_.node("host").End(id);
  world_.time.RunFor(seconds(1));

  EXPECT_EQ(world_.node("owner").directory->stats().entries, 0);
  EXPECT_EQ(world_.node("host").directory->stats().hosted, 0);
  EXPECT_GT(world_.Await(world_.Try("caller", id))->epoch, first->epoch);
  EXPECT_EQ(world_.left_to_executor, 0);
}

TEST_F(LocalActivationsTest, AGrantThatArrivesAfterTheOwnerHasAskedStartsNothing) {
  const GrainId id = StartThreeParts();
  world_.delay = [](const std::string& to) { return milliseconds(to == "host" ? 5000 : 1); };

  ASSERT_TRUE(world_.Await(world_.Try("caller", id)).ok());
  world_.node("host").End(id);
  world_.time.RunFor(seconds(10));

  EXPECT_EQ(world_.node("host").activations, 1);
}

TEST_F(LocalActivationsTest, AFailureOnAnotherMemberReachesTheCallerAfterOneAttempt) {
  const GrainId id = StartThreeParts();
  const Status outcome = absl::UnavailableError("no stock today");
  world_.node("host").refuse_activation = AsActivationOutcome(outcome);

  const Status heard = world_.Await(world_.Try("caller", id)).status();

  EXPECT_EQ(WithoutOutcomeMark(heard), outcome);
  EXPECT_EQ(world_.node("host").activations, 1);
  EXPECT_EQ(world_.node("owner").directory->stats().entries, 0);
}

TEST_F(LocalActivationsTest, AllThreeMustKnowTheSameTerm) {
  const GrainId id = StartThreeParts();
  for (const char* differs : {"", "owner", "host"}) {
    world_.terms = {{"caller", 7}, {"owner", 7}, {"host", 7}};
    world_.terms[differs] = 8;
    world_.left_to_executor = 0;

    world_.Await(world_.Try("caller", id)).IgnoreError();

    EXPECT_EQ(world_.left_to_executor, *differs == 0 ? 0 : 1) << differs;
    world_.node("host").End(id);
    world_.time.RunFor(seconds(20));
  }
}

TEST_F(LocalActivationsTest, TheOwnerNamesAnActiveGrainWithoutReachingItsHost) {
  const GrainId id = StartThreeParts();
  world_.lost.insert(std::string(v1::ActivationQuery::descriptor()->full_name()));

  const StatusOr<Location> placed = world_.Await(world_.Try("caller", id));
  world_.time.RunFor(seconds(1));

  ASSERT_TRUE(placed.ok()) << placed.status();
  EXPECT_EQ(world_.Locate("caller", id), placed);
}

TEST_F(LocalActivationsTest, TheGrantOfACallerThatCrashesIsForgotten) {
  const GrainId id = StartThreeParts();
  world_.Try("caller", id);
  world_.placers.at("caller")->Close();
  world_.time.RunFor(milliseconds(10));
  ASSERT_EQ(world_.node("owner").directory->stats().entries, 1);

  world_.time.RunFor(seconds(1));

  EXPECT_EQ(world_.node("owner").directory->stats().entries, 0);
  EXPECT_EQ(world_.node("host").activations, 0);
}

// Members stop and resume owning partitions, and some miss views, while grains start and end and steps are late.
class LocalStorm {
 public:
  explicit LocalStorm(uint64_t seed) : random_(SeededRandom(seed)) {
    world_.delay = [this](const std::string&) {
      return milliseconds(random_->Below(random_->Below(4) == 0 ? 600 : 5));
    };
    for (const std::string& name : names_) world_.AddWithTable(name);
    world_.Settle(names_);
  }

  void Step() {
    Node& node = world_.node(names_[random_->Below(names_.size())]);
    const GrainId id("cart", std::to_string(random_->Below(12)));
    node.activation_takes = milliseconds(random_->Below(8) == 0 ? 300 : random_->Below(3));
    const uint64_t what = random_->Below(40);
    if (what == 0) {
      const bool was_active = node.member.state == MemberState::kActive;
      node.member.state = was_active ? MemberState::kLeaving : MemberState::kActive;
      world_.ShowView(names_, {node.name, names_[random_->Below(names_.size())]});
    } else if (what < 3) {
      world_.ShowView(names_);
    } else if (what < 18) {
      node.End(id);
    } else if (what < 22) {
      node.directory->Locate(id, {}, world_.time.Now() + seconds(1), [](const auto&) {});
    } else if (auto outcome = world_.Try(node.name, id)) {
      tried_.push_back(std::move(outcome));
    }
    world_.time.RunFor(milliseconds(random_->Below(10)));
  }

  // Returns the violation, or "".
  std::string Check() {
    std::set<GrainId> seen;
    for (const auto& [name, node] : world_.nodes) {
      if (!node->deactivated.empty()) return node->deactivated.front() + " was surplus on " + name;
      for (const auto& [id, epoch] : node->running) {
        if (!seen.insert(id).second) return id.ToString() + " runs twice";
        if (epoch < std::exchange(latest_[id], epoch)) return id.ToString() + " has a lower epoch";
      }
    }
    return "";
  }

  size_t tried() const { return tried_.size(); }
  bool AllAreAnswered() {
    world_.ShowView(names_);
    world_.time.RunFor(seconds(11));
    return std::ranges::all_of(tried_, [](const auto& outcome) { return outcome->has_value(); });
  }

 private:
  const std::vector<std::string> names_{"a", "b", "c"};
  const std::unique_ptr<Random> random_;
  LocalWorld world_;
  std::vector<LocalWorld::Outcome> tried_;
  std::map<GrainId, Epoch> latest_;
};

TEST_F(LocalActivationsTest, NoGrainRunsTwiceWhileViewsChange) {
  size_t tried = 0;
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    LocalStorm storm(seed);
    for (int step = 0; step < 1000; ++step) {
      storm.Step();
      ASSERT_EQ(storm.Check(), "") << "seed " << seed << ", step " << step;
    }
    EXPECT_TRUE(storm.AllAreAnswered()) << "seed " << seed;
    tried += storm.tried();
  }

  EXPECT_GT(tried, 300);
}

}  // namespace
}  // namespace quern::cluster
