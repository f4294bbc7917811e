// Eight workers activate grains at once, beside the executor of their node. For ThreadSanitizer, too.

#include "node/protocol_port.h"
#include "node_test_kit.h"

namespace quern::cluster {
namespace {

constexpr int kCallers = 8;

// Records the numbers that grains receive. Each caller counts up from zero for each grain.
class Ledger {
 public:
  void Add(const std::string& key, int64_t number) {
    const absl::MutexLock lock(&mutex_);
    int64_t& next = next_[{key, number % kCallers}];
    if (number / kCallers != next) ++out_of_order_;
    next = number / kCallers + 1;
    ++received_;
  }
  std::pair<int64_t, int64_t> ReceivedAndOutOfOrder() {
    const absl::MutexLock lock(&mutex_);
    return {received_, out_of_order_};
  }

 private:
  absl::Mutex mutex_;
  std::map<std::pair<std::string, int64_t>, int64_t> next_ ABSL_GUARDED_BY(mutex_);
  int64_t received_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t out_of_order_ ABSL_GUARDED_BY(mutex_) = 0;
};

// A grain that records numbers, and ends when it is asked to.
struct BriefApi : Protocol<void(int64_t), std::string(std::string)> {
  static constexpr std::string_view kKind = "brief";
};
struct Brief : Grain<BriefApi> {
  explicit Brief(Ledger* ledger) : ledger_(ledger) {}
  Status OnActivate() override {
    TheCensus().Enter(key());
    return absl::OkStatus();
  }
  void OnDeactivate(const Status&) override { TheCensus().Leave(key()); }
  void On(const int64_t& number) { ledger_->Add(key(), number); }
  std::string On(const std::string& what) {
    if (what == "end") DeactivateSoon();
    return what;
  }
  Ledger* ledger_;
};

// Runs a function on a worker.
struct Job {
  std::function<Status()> run;
};
struct JobApi : Protocol<bool(Job)> {};
struct JobRunner : Actor<JobApi> {
  StatusOr<bool> On(const Job& job) {
    if (Status ran = job.run(); !ran.ok()) return ran;
    return true;
  }
};

class ParallelActivationTest : public NodeTest {
 protected:
  ~ParallelActivationTest() override { peers_.clear(); }

  Peer& StartPeer() {
    Peer& added = MakePeer();
    SystemOptions options;
    options.name = added.id;
    options.workers = kCallers;
    options.state_store = &state_;
    added.system->Stop();
    added.system = std::make_unique<System>(options);
    EXPECT_EQ(added.system->Host<Brief>({}, &ledger_), absl::OkStatus());
    EXPECT_EQ(Start(added), absl::OkStatus());
    return added;
  }

  // Calls `job` with the number of each caller, in actors of that peer. The result waits for them.
  static std::function<Status()> Begin(Peer& at, const std::function<Status(int)>& job) {
    auto jobs = std::make_shared<std::vector<Pending<bool>>>();
    for (int caller = 0; caller < kCallers; ++caller) {
      const auto runner = at.system->Spawn<JobRunner>("caller-" + std::to_string(caller)).value();
      jobs->push_back(runner.AskAsync(Job{std::bind_front(job, caller)}, 5 * kPatience));
    }
    return [jobs] {
      Status all;
      for (Pending<bool>& one : *jobs) all.Update(one.Await().status());
      return all;
    };
  }

  // An ask may lose the race with the grain's ends several times, and is then guaranteed not to have run.
  static Status AskUntilItRuns(const Ref<BriefApi>& grain, const std::string& what) {
    Status asked = absl::AbortedError("not asked");
    for (int i = 0; i < 100 && (absl::IsAborted(asked) || absl::IsUnavailable(asked)); ++i) {
      asked = grain.Ask(what, kPatience).status();
    }
    return asked;
  }

  Ledger ledger_;
};

TEST_F(ParallelActivationTest, GrainsStartWhileTheExecutorIsBusy) {
  Peer& alone = StartPeer();
  ASSERT_EQ(AskUntilItRuns(alone.system->Grain<BriefApi>("first"), "stay"), absl::OkStatus());
  const auto held = std::make_shared<absl::Notification>();
  const auto released = std::make_shared<absl::Notification>();
  alone.node->executor().Post([held, released] {
    held->Notify();
    released->WaitForNotification();
  });
  held->WaitForNotification();

  const Status asked = Begin(alone, [&alone](int caller) {
    Status all;
    for (int i = 0; i < 100 && all.ok(); ++i) {
      const auto grain = alone.system->Grain<BriefApi>(std::to_string(i * kCallers + caller));
      all = grain.Ask(std::string("stay"), kPatience / 2).status();
    }
    return all;
  })();
  released->Notify();

  EXPECT_EQ(asked, absl::OkStatus());
}

TEST_F(ParallelActivationTest, GrainsStartOnThreeMembersWhileAllExecutorsAreBusy) {
  const std::array peers{&StartPeer(), &StartPeer(), &StartPeer()};
  for (Peer* peer : peers) ASSERT_TRUE(peer->AwaitMembers(3));
  const auto grain = [&](int key) {
    return peers[0]->system->Grain<BriefApi>(std::to_string(key));
  };
  for (int key = 0; key < 400; ++key) {  // these open the lanes, and wait for the reports
    ASSERT_EQ(AskUntilItRuns(grain(key), "stay"), absl::OkStatus());
  }
  const auto released = std::make_shared<absl::Notification>();
  for (Peer* peer : peers) {
    const auto held = std::make_shared<absl::Notification>();
    peer->node->executor().Post([held, released] {
      held->Notify();
      released->WaitForNotification();
    });
    held->WaitForNotification();
  }

  Status asked;
  for (int key = 400; key < 460 && asked.ok(); ++key) {
    asked = grain(key).Ask(std::string("stay"), kPatience / 2).status();
  }
  released->Notify();

  EXPECT_EQ(asked, absl::OkStatus());
}

TEST_F(ParallelActivationTest, FirstAsksOfManyCallersShareEachStart) {
  const std::array peers{&StartPeer(), &StartPeer(), &StartPeer()};
  for (Peer* peer : peers) ASSERT_TRUE(peer->AwaitMembers(3));
  std::vector<std::function<Status()>> awaits;

  for (Peer* const peer : {peers[0], peers[1]}) {
    awaits.push_back(Begin(*peer, [peer](int /*caller*/) {
      Status all;
      for (int key = 0; key < 200 && all.ok(); ++key) {
        const auto grain = peer->system->Grain<BriefApi>(std::to_string(key));
        all = grain.Ask(std::string("stay"), kPatience).status();
      }
      return all;
    }));
  }

  for (const auto& await : awaits) EXPECT_EQ(await(), absl::OkStatus());
  EXPECT_EQ(TheCensus().most_at_once(), 1);
}

TEST_F(ParallelActivationTest, GrainsThatEndAtOnceRunOnceAndGetTellsInOrderWhileMembersChange) {
  constexpr int kGrains = 24;
  Peer& first = StartPeer();
  std::atomic<bool> members_change = true;
  std::atomic<int64_t> told = 0;

  const auto await_callers = Begin(first, [&](int caller) {
    Status all;
    for (int64_t round = 0; (members_change || round < 40) && all.ok(); ++round) {
      for (int i = 0; i < kGrains; ++i) {
        const auto grain =
            first.system->Grain<BriefApi>(std::to_string((i + 3 * caller) % kGrains));
        grain.Tell(round * kCallers + caller);
        ++told;
        all.Update(AskUntilItRuns(grain, "end"));
      }
    }
    return all;
  });
  for (int i = 0; i < 2; ++i) {
    Peer& guest = StartPeer();
    EXPECT_TRUE(first.AwaitMembers(2));
    for (int key = 0; key < kGrains; ++key) {
      EXPECT_EQ(AskUntilItRuns(guest.system->Grain<BriefApi>(std::to_string(key)), "end"),
                absl::OkStatus());
    }
    EXPECT_EQ(guest.node->Leave(), absl::OkStatus());
    EXPECT_TRUE(first.AwaitMembers(1));
  }
  members_change = false;

  EXPECT_EQ(await_callers(), absl::OkStatus());
  EXPECT_EQ(TheCensus().most_at_once(), 1);
  EXPECT_EQ(ledger_.ReceivedAndOutOfOrder(), std::pair(told.load(), int64_t{0}));
}

// Members order grains as soon as the view has this node, while Node::Start() sets the router on its own thread.
TEST_F(ParallelActivationTest, AnOrderWaitsUntilTheSystemHasItsRouter) {
  Peer& joining = MakePeer();
  NodeContext context{.options = OptionsFor(joining), .port = joining.system->network_port()};
  context.scoped_io = std::make_shared<support::ScopedExecutor>(*store_io_);
  ProtocolPort port(context, *joining.system, [](uint64_t) {});

  port.Activate(GrainId("counter", "early"), Epoch{.counter = 1}, [](const auto&) {});
  const size_t before = context.port.Activations().size();
  port.OnRouterSet();

  EXPECT_EQ(before, 0);
  EXPECT_EQ(context.port.Activations().size(), 1);
}

}  // namespace
}  // namespace quern::cluster
