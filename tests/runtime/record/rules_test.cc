#include "quern/runtime/end_by_force.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/journal.h"
#include "rig.h"

namespace quern::record_test {

INSTANTIATE_TEST_SUITE_P(Stores, RecordTest,
                         ::testing::Values("Memory", "Sqlite", "Postgres", "Own"), StoreName);
INSTANTIATE_TEST_SUITE_P(Stores, RecordRowsTest, ::testing::Values("Memory", "Sqlite", "Postgres"),
                         StoreName);
INSTANTIATE_TEST_SUITE_P(Stores, RecordRulesTest, ::testing::Values("Memory"), StoreName);

namespace rules {

TEST_P(RecordRulesTest, AMarkWithANameOfTheRuntimeIsRefused) {
  Start<OnlyState>();
  const auto save_mark = [&](const char* source) {
    return In<OnlyState>([&](OnlyState& m) {
      m.state.set_mark(source, 1);
      return m.state.Save();
    });
  };

  for (const char* source : {"quern.cleared", "quern.events.last", "quern.events.replay",
                             "quern.events.deleted", "quern.replies,x", "quern.home.term"}) {
    EXPECT_THAT(save_mark(source), StatusIs(Code::kInvalidArgument, HasSubstr("is reserved")));
  }

  EXPECT_FALSE(Stored().exists);
  EXPECT_THAT(save_mark("quern.example.org"), IsOk());
}

// Claims a further record, calls `between`, and saves it.
Status SavePage(const std::function<void()>& between) {
  const internal::OwnActivation own = internal::OwnActivation::Get().value();
  const StateClaim claim = own.ClaimAll({{"page", "1"}}).front().value().claim;
  between();
  return own.SaveAll({{claim, {"text", 1, {}}}}).front().status();
}

TEST_P(RecordRulesTest, AFailedWriteOfAFurtherRecordIsNotCountedAsOk) {
  Start<OnlyState>();
  system_->RunFor(1s);
  const auto good_calls = [&] { return system_->Metrics().Value(metric_names::kStoreCalls, "ok"); };
  double before = 0;

  const Status saved = In<OnlyState>([&](OnlyState&) {
    return SavePage([&] {
      before = good_calls();
      store_.Crash();
    });
  });

  EXPECT_FALSE(saved.ok());
  EXPECT_EQ(good_calls(), before);
}

TEST_P(RecordRulesTest, AnAbandonedActivationWritesNoFurtherRecord) {
  Start<OnlyState>();
  Status saved;
  OnCall<OnlyState>([&](OnlyState&, int64_t number) -> StatusOr<int64_t> {
    if (number == 1) return SleepFor(60s).ok();
    saved = SavePage([&] {
      system_->Grain<SubjectApi>("sleeper")
          .Ask(Call{1}, {.timeout = 30s, .uninterruptible = true})
          .IgnoreError();
    });
    return 0;
  });
  subject().Tell(Call{});
  system_->RunFor(1s);

  ASSERT_TRUE(EndByForce(*system_, {"subject", key_}).value().abandoned);
  system_->RunFor(60s);

  EXPECT_THAT(saved, StatusIs(Code::kUnavailable, HasSubstr("ended by force")));
}

struct Sum {
  int64_t total = 0;
  void Apply(const Call& call) { total += call.number; }
};
struct Everything {
  GrainBase* grain;
  Outbox<Letter> outbox{grain};  // the order of the members does not matter
  StoredMap<int, int> map{grain, "map"};
  Journal<Sum, Call> state{grain};
};

TEST_P(RecordRulesTest, AFailedUpdateOfAJournalLeavesNothingInAnyPart) {
  Start<Everything>({.keep_events = true});
  OnCall<Everything>([&](Everything& m, int64_t number) {
    return m.state.Update([&](const Sum& sum) -> StatusOr<int64_t> {
      m.state.Record(Call{number});
      m.state.set_mark("all", m.state.mark("all") + 1);
      m.outbox.Send(inbox(), Letter{number});
      ++m.map.Edit(0);
      if (number == 2) return absl::FailedPreconditionError("no twos");
      return sum.total * 1000 + m.state.last() * 100 + m.state.mark("all") * 10 + *m.map.Find(0);
    });
  });

  EXPECT_THAT(Ask(1), IsOkAndHolds(1111));
  EXPECT_THAT(Ask(2), StatusIs(Code::kFailedPrecondition));
  EXPECT_THAT(Ask(3), IsOkAndHolds(4222));

  system_->RunFor(1s);
  EXPECT_EQ(inbox().Ask(Call{}).value(), (std::vector<int64_t>{1, 3}));
}

struct WithoutState {
  GrainBase* grain;
  StoredMap<int, int> map{grain, "map"};
};
struct SameName : OnlyState {
  StoredMap<int, int> one{grain, "map"};
  StoredMap<int, int> two{grain, "map"};
};
struct BadName : OnlyState {
  StoredMap<int, int> map{grain, "two\nlines"};
};

TEST_P(RecordRulesTest, MembersThatDoNotFitTogetherAreNamed) {
  const auto refused = [](const char* text) {
    return StatusIs(Code::kFailedPrecondition, HasSubstr(text));
  };
  Start<WithoutState>();
  EXPECT_THAT(Ask(0), refused("no State or Journal"));
  Start<SameName>();
  EXPECT_THAT(Ask(0), refused("the StoredMap \"map\" twice"));
  Start<BadName>();
  EXPECT_THAT(Ask(0), refused("printable"));
  Start<OnlyState>();
  EXPECT_THAT(In<OnlyState>([](OnlyState& m) {
                const StoredMap<int, int> late(m.grain, "late");
                return m.state.Save();
              }),
              refused("make it a member"));
}

}  // namespace rules
}  // namespace quern::record_test
