// The rules of Transact(), in virtual time.

#include <functional>
#include <stdexcept>

#include <absl/strings/str_cat.h>
#include <gmock/gmock.h>

#include "bank.h"
#include "quern/outbox.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/history.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/network_port.h"
#include "quern/runtime/stored_map.h"
#include "quern/schedules.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"
#include "quern/testing/test_cluster.h"

namespace quern::bank_test::rules {

using Code = absl::StatusCode;
using ::testing::HasSubstr;
using testing::IsOk;
using testing::IsOkAndHolds;
using testing::StatusIs;

struct InboxApi : Protocol<Confirmation(Batch<Book>), int64_t(Dump)> {
  static constexpr std::string_view kKind = "inbox";
};
struct Inbox : Grain<InboxApi> {
  StatusOr<Confirmation> On(const Batch<Book>& batch) {
    return marks.Apply(batch, [&](const Book&) { ++count; });
  }
  int64_t On(const Dump&) const { return count; }

  Marks marks;
  int64_t count = 0;
};

struct Touch {
  bool throws = false;
};
struct AskAccount {
  Duration after = {};
};
struct Forget {};
struct PartsApi : Protocol<void(Touch), void(AskAccount), void(Forget), std::string(Dump)> {
  static constexpr std::string_view kKind = "parts";
};
// Has every part of a record.
struct Parts : Grain<PartsApi> {
  explicit Parts(int* activations) { ++*activations; }

  Status On(const Touch& touch, Context& context) {
    ++value->cents;
    entries.Set(value->cents, {});
    events.Record(Book{});
    value.Send(context.Grain<InboxApi>("i"), Book{});
    context.Grain<AccountApi>("told").Tell(Book{1});
    Status saved = value.Save();
    if (touch.throws) throw std::runtime_error("broken");
    return saved;
  }
  Status On(const AskAccount& ask, Context& context) {
    if (ask.after > 0s) SleepFor(ask.after).IgnoreError();
    return context.Grain<AccountApi>("a").Ask(Book{}).status();
  }
  Status On(const Forget&) { return value.Clear(); }
  std::string On(const Dump&) { return absl::StrCat(value->cents, entries.size(), events.last()); }

  StateWithOutbox<Book, Book> value{this};
  StoredMap<int64_t, Book> entries{this, "entries"};
  History<Book> events{this};
};

struct Job {
  std::function<void()> run;
};
struct Runner : Actor<Protocol<void(Job)>> {
  void On(const Job& job) const { job.run(); }
};
void Go(System& system, std::function<void()> run) {
  system.SpawnUnnamed<Runner>().value().Tell(Job{std::move(run)});
}

std::string Balances(System& system) {
  const auto of = [&](const char* key) {
    return system.Grain<AccountApi>(key).Ask(Dump{}, 1min).value().cents;
  };
  return absl::StrCat(of("a"), " ", of("b"));
}

Move AToB(int64_t cents = 10) { return {{{"b", cents}, {"a", -cents}}}; }

// It can keep a commit back, so that the test applies it later.
struct SlowStore : MemoryStateStore {
  internal::RowStore* row_store() override { return own_row_store(); }
  void SaveAll(std::vector<StateWrite> writes, Duration timeout,
               std::function<void(StatusOr<std::vector<StateClaim>>)> done) override {
    ++commits;
    apply = [=, this] {
      MemoryStateStore::SaveAll(writes, timeout,
                                [&](const StatusOr<std::vector<StateClaim>>& stored) {
                                  outcome = stored.status();
                                  done(stored);
                                });
    };
    if (!std::exchange(holds, false)) std::exchange(apply, nullptr)();
  }

  bool holds = false;
  int commits = 0;
  Status outcome;
  std::function<void()> apply;
};

class TransactionTest : public ::testing::Test {
 protected:
  TransactionTest() {
    EXPECT_THAT(system_.Host<Account>({.transactional = true}), IsOk());
    EXPECT_THAT(system_.Host<Parts>({.keep_events = true, .transactional = true}, &activations_),
                IsOk());
    EXPECT_THAT(system_.Host<Teller>({.keep_replies = 1h}), IsOk());
    EXPECT_THAT(system_.Host<Inbox>(), IsOk());
    EXPECT_THAT(HostSchedules(system_), IsOk());
  }

  // Returns a digit each for the value, the entries, the events, the outbox messages and the tells.
  std::string Effects() {
    system_.RunFor(30s);
    return absl::StrCat(parts_.Ask(Dump{}).value(),
                        system_.Grain<InboxApi>("i").Ask(Dump{}).value(),
                        system_.Grain<AccountApi>("told").Ask(Dump{}).value().writers.size());
  }

  Status TouchThen(const std::function<Status(Transaction&)>& then) {
    return Transact({a_, parts_}, [&](Transaction& tx) {
      const Status touched = tx.Ask(parts_, Touch{});
      return touched.ok() ? then(tx) : touched;
    });
  }

  int activations_ = 0;
  SlowStore store_;
  testing::StepSystem system_{{.system = {.logger = &NullLogger(), .state_store = &store_}}};
  const Ref<AccountApi> a_ = system_.Grain<AccountApi>("a");
  const Ref<PartsApi> parts_ = system_.Grain<PartsApi>("p");
};

TEST_F(TransactionTest, OneCommitStoresEveryPart) {
  EXPECT_THAT(TouchThen([&](Transaction& tx) { return tx.Ask(parts_, Touch{}); }), IsOk());

  EXPECT_EQ(Effects(), "22222");
  EXPECT_THAT(parts_.Ask(Touch{}), IsOk());
  EXPECT_THAT(system_.Deactivate(parts_), IsOk());
  EXPECT_EQ(Effects(), "33333");
  EXPECT_EQ(store_.commits, 1);
}

TEST_F(TransactionTest, ARefusalLeavesNothingAndCostsNoActivationOrWrite) {
  EXPECT_THAT(TouchThen([&](Transaction& tx) { return tx.Ask(a_, Book{-500}).status(); }),
              StatusIs(Code::kOutOfRange));

  EXPECT_EQ(Effects(), "00000");
  EXPECT_THAT(parts_.Ask(Touch{}), IsOk());
  EXPECT_EQ(Effects(), "11111");
  EXPECT_EQ(activations_, 1);
  EXPECT_EQ(store_.commits, 0);
  EXPECT_EQ(system_.dead_letters(), 0U);
}

TEST_F(TransactionTest, AnExceptionLeavesNothingEvenIfItsErrorIsIgnored) {
  EXPECT_THROW(
      TouchThen([](Transaction&) -> Status { throw std::runtime_error("no"); }).IgnoreError(),
      std::runtime_error);
  EXPECT_THAT(TouchThen([&](Transaction& tx) {
                tx.Ask(parts_, Touch{.throws = true}).IgnoreError();
                return Status();
              }),
              StatusIs(Code::kUnknown));

  EXPECT_EQ(Effects(), "00000");
}

TEST_F(TransactionTest, AClearIsRolledBackOrCommitted) {
  ASSERT_THAT(parts_.Ask(Touch{}), IsOk());
  const auto forget = [&](const Status& result) {
    return Transact({parts_}, [&](Transaction& tx) {
      EXPECT_THAT(tx.Ask(parts_, Forget{}), IsOk());
      return result;
    });
  };

  EXPECT_THAT(forget(absl::NotFoundError("no")), StatusIs(Code::kNotFound));
  EXPECT_EQ(Effects(), "11111");
  EXPECT_THAT(forget({}), IsOk());
  EXPECT_THAT(system_.Deactivate(parts_), IsOk());
  EXPECT_THAT(Effects(), ::testing::StartsWith("00"));
}

struct CartApi : Protocol<void(Touch), void(Forget)> {
  static constexpr std::string_view kKind = "cart";
};
struct Cart : Grain<CartApi> {
  Status On(const Touch&) { return value.Save(); }
  Status On(const Forget&) { return value.Clear(); }

  State<Book> value{this};
};

TEST_F(TransactionTest, OnlyACommittedClearLeavesNoStateInTheStore) {
  ASSERT_THAT(system_.Host<Cart>({.transactional = true}), IsOk());
  for (const bool commits : {false, true}) {
    const GrainId id{"cart", absl::StrCat(commits)};
    const auto cart = system_.Grain<CartApi>(id.key);
    ASSERT_THAT(cart.Ask(Touch{}), IsOk());
    const auto forget = [&](Transaction& tx) {
      return tx.Ask(cart, Forget{}).ok() && commits ? Status() : absl::NotFoundError("no");
    };

    EXPECT_EQ(Transact({cart}, forget).ok(), commits);
    system_.Deactivate(cart).IgnoreError();
    system_.RunUntilIdle();

    StatusOr<ClaimedState> stored;
    store_.Claim(id, {.home_term = 9}, 1s,
                 [&](StatusOr<ClaimedState> found) { stored = std::move(found); });
    EXPECT_EQ(stored.value().exists, !commits);
  }
}

TEST_F(TransactionTest, OppositeTransfersAllFinishAndAuditsSeeTheSumWithoutAWrite) {
  int finished = 0;
  for (int i = 0; i < 20; ++i) {
    Go(system_, [&, i] {
      const Move back{{{"a", 2}, {"b", -2}}};
      EXPECT_THAT(Transfer(system_, i % 2 == 0 ? AToB(1) : back), IsOk());
      const Sights audit = Transfer(system_, AToB(0)).value();
      finished += audit[0].cents + audit[1].cents == 2 * kFirstCents ? 1 : 0;
    });
  }

  system_.RunUntilIdle();

  EXPECT_EQ(finished, 20);
  EXPECT_EQ(Balances(system_), "110 90");
  EXPECT_EQ(store_.commits, 20);
}

TEST_F(TransactionTest, LocksLastUntilTheCommitIsConfirmedAndADeactivationWaits) {
  store_.holds = true;
  Go(system_, [&] { EXPECT_THAT(Transfer(system_, AToB()), IsOk()); });
  system_.RunUntilIdle();
  Go(system_, [&] { EXPECT_THAT(system_.Deactivate(a_), IsOk()); });

  EXPECT_FALSE(a_.Ask(Book{}, 2s).ok());
  store_.apply();

  EXPECT_EQ(Balances(system_), "90 110");
}

TEST_F(TransactionTest, AnEvictionBreaksALockEvenIfTheNodeRejoinsBeforeTheNextTurn) {
  const auto read = [&](Transaction& tx) {
    NetworkPort& port = system_.network_port();
    port.SetServingUntil(Time::min());
    port.Deactivate({"account", "a"}, absl::UnavailableError("evicted"));
    port.SetServingUntil(kNever);
    return tx.Ask(a_, Book{}).status();
  };

  EXPECT_THAT(Transact({a_}, read), StatusIs(Code::kUnavailable));
}

TEST_F(TransactionTest, ACommitBehindTheNextClaimIsRefused) {
  store_.holds = true;
  EXPECT_THAT(Transfer(system_, AToB()), StatusIs(Code::kDeadlineExceeded));
  EXPECT_EQ(Balances(system_), "100 100");

  store_.apply();

  EXPECT_THAT(store_.outcome, StatusIs(Code::kAborted));
}

TEST_F(TransactionTest, ASilentCallerBlocksUntilItsDeadlineAndItsLateReleaseHarmsNobody) {
  const auto slow = [&](Duration pause) {
    return Transact({a_}, [&](Transaction& tx) {
      EXPECT_THAT(tx.Ask(a_, Book{pause / 1s}), IsOk());
      return SleepFor(pause);
    });
  };
  Go(system_, [&] { EXPECT_THAT(slow(6s), StatusIs(Code::kUnavailable)); });
  system_.RunFor(4s);

  Go(system_, [&] { EXPECT_THAT(slow(2s), IsOk()); });
  system_.RunFor(10s);

  EXPECT_EQ(Balances(system_), "102 100");
}

TEST_F(TransactionTest, AParticipantsOwnAskIsRefusedAtOnce) {
  const Time began = system_.clock().Now();

  EXPECT_THAT(TouchThen([&](Transaction& tx) { return tx.Ask(parts_, AskAccount{}); }),
              StatusIs(Code::kFailedPrecondition, HasSubstr("transaction")));

  EXPECT_EQ(system_.clock().Now(), began);
}

TEST_F(TransactionTest, ItYieldsToAPlainHandlerThatWaitsForALockedGrain) {
  Go(system_, [&] { EXPECT_THAT(parts_.Ask(AskAccount{100ms}), IsOk()); });
  system_.RunUntilIdle();

  EXPECT_THAT(TouchThen([](Transaction&) { return Status(); }), IsOk());

  EXPECT_EQ(Effects(), "11111");
}

TEST_F(TransactionTest, TheCallersStateAndReplyAreInTheCommit) {
  const auto teller = system_.Grain<TellerApi>("t");
  EXPECT_THAT(teller.Ask(AToB(500)), StatusIs(Code::kOutOfRange));
  const auto keyed = [&] {
    const HeaderScope key({{kIdempotencyKeyHeader, "once"}});
    return teller.Ask(AToB(), 1min);
  };
  store_.holds = true;
  EXPECT_THAT(keyed(), StatusIs(Code::kDeadlineExceeded));
  store_.apply();
  ASSERT_THAT(store_.outcome, IsOk());

  EXPECT_EQ(keyed().value().at(0).cents, kFirstCents);

  EXPECT_EQ(Balances(system_), "90 110");
  EXPECT_THAT(teller.Ask(Dump{}), IsOkAndHolds(1));
}

TEST(TransactionRefusalTest, WhatCannotTakePartIsNamed) {
  struct OwnStore : MemoryStateStore {
  } own;
  MemoryStateStore other;
  testing::StepSystem system;
  const auto a = system.Grain<AccountApi>("a");
  ASSERT_THAT(system.Host<Account>({.transactional = true}), IsOk());
  const auto refusal = [&](const char* kind, GrainOptions options) {
    options.kind = kind;
    Status status = system.Host<Account>(options);
    if (status.ok())
      status =
          Transact({a, system.Grain<AccountApi>("b", kind)}, [](Transaction&) { return Status(); });
    return status.ToString();
  };
  const auto ask_b = [&](Transaction& tx) {
    return tx.Ask(system.Grain<AccountApi>("b"), Book{}).status();
  };

  EXPECT_THAT(refusal("k1", {}), HasSubstr("k1/b: host its kind with {.transactional = true}"));
  EXPECT_THAT(refusal("k2", {.state_store = &other, .transactional = true}),
              HasSubstr("another state_store"));
  EXPECT_THAT(refusal("k3", {.state_store = &own, .transactional = true}), HasSubstr("SaveAll()"));
  EXPECT_THAT(refusal("k4", {.reentrancy = Reentrancy::kAllowAll, .transactional = true}),
              HasSubstr("reentran"));
  EXPECT_THAT(
      refusal("k5", {.placement = {.home_state = HomeState::kMirrored}, .transactional = true}),
      HasSubstr("irrored"));
  EXPECT_THAT(Transact({system.Grain<TellerApi>("t")}, ask_b).ToString(),
              HasSubstr("does not host"));
  EXPECT_THAT(Transact({a}, ask_b), StatusIs(Code::kInvalidArgument, HasSubstr("account/b")));
  EXPECT_THAT(Transact({system.Grain<AccountApi>("")}, ask_b), StatusIs(Code::kInvalidArgument));
}

testing::TestClusterOptions ThreeNodes(uint64_t seed = 1) {
  return {.seed = seed,
          .kinds = {KindOf<Account>({.transactional = true})},
          .configure = [](int, ClusterNodeOptions& node) { node.log = LogLevel::kOff; }};
}

TEST(TransactionClusterTest, AKillOfAnyNodeAtAnyStepLeavesEverythingOrNothing) {
  std::map<std::string, int> outcomes;
  for (int step = 0; step < 90; ++step) {
    testing::TestCluster cluster(ThreeNodes(1 + step % 2));
    Balances(cluster.system(0));
    Go(cluster.system(0),
       [&caller = cluster.system(0)] { Transfer(caller, AToB()).IgnoreError(); });
    cluster.RunFor(100us * step);

    cluster.Crash(step % 3);
    ASSERT_THAT(cluster.Settle(), IsOk());
    cluster.RunFor(6s);

    ++outcomes[Balances(cluster.system((step + 1) % 3))];
  }
  EXPECT_THAT(outcomes,
              ::testing::ElementsAre(::testing::Key("100 100"), ::testing::Key("90 110")));
}

TEST(TransactionClusterTest, ALostAnswerIsNeverUnavailable) {
  testing::TestCluster cluster(ThreeNodes());
  System& system = cluster.system(0);

  const auto moved = Transact(AccountsOf(system, AToB()), [&](Transaction& tx) {
    cluster.store().NextMutations("node-0", cluster::EmbeddedFate::kAppliedUnanswered);
    return BookAll(system, tx, AToB());
  });

  EXPECT_THAT(moved.status().code(), ::testing::AnyOf(Code::kOk, Code::kDeadlineExceeded));
  EXPECT_EQ(Balances(system), "90 110");
}

TEST(TransactionClusterTest, ADrainAndAStopWaitForALock) {
  for (const bool stops : {false, true}) {
    Status moved = absl::UnknownError("not ended");
    testing::TestCluster cluster(ThreeNodes());
    Balances(cluster.system(0));
    const int host = cluster.NodeOf({"account", "a"}).value();
    System& caller = cluster.system((host + 1) % 3);
    Go(caller, [&] {
      moved = Transact(AccountsOf(caller, AToB()), [&](Transaction& tx) {
        SleepFor(2s).IgnoreError();
        return BookAll(caller, tx, AToB()).status();
      });
    });
    cluster.RunFor(100ms);

    EXPECT_THAT(stops ? cluster.Stop(host) : cluster.Drain(host), IsOk());

    EXPECT_EQ(Balances(caller), "90 110") << stops;
    EXPECT_THAT(moved, IsOk());
  }
}

}  // namespace quern::bank_test::rules
