#include "rig.h"

namespace quern::record_test::maps {

template <typename K, typename V>
struct With : OnlyState {
  StoredMap<K, V> map{grain, "items"};
};
using Texts = With<std::string, std::string>;
using Model = std::map<std::string, std::string>;

void ChangeAtRandom(Random& random, Texts& m, Model& model) {
  for (uint64_t left = random.Below(12); left > 0; --left) {
    const std::string key(random.Below(4), static_cast<char>(random.Below(16) * 17));  // any bytes
    if (const uint64_t choice = random.Below(200); choice == 0) {
      m.map.Clear();
      model.clear();
    } else if (choice < 70) {
      EXPECT_EQ(m.map.Erase(key), model.erase(key) == 1);
    } else {
      m.map.Set(key, model[key] = std::string(random.Below(90), static_cast<char>(choice)));
    }
  }
}

TEST_P(RecordTest, AStoredMapFollowsItsModelThroughUpdatesHeldSavesAndRestarts) {
  const std::unique_ptr<Random> random = SeededRandom(1);
  Model model;
  OnCall<Texts>([&](Texts& m, int64_t) -> StatusOr<int64_t> {
    for (int step = 0; step < 8; ++step) {
      EXPECT_EQ(Model(m.map.begin(), m.map.end()), model);
      const uint64_t choice = random->Below(60);
      Model changed = model;
      const auto change = [&](Tally&) {
        ChangeAtRandom(*random, m, changed);
        return choice % 4 == 1 ? absl::AbortedError("undone") : Status();
      };
      if ((choice < 10 ? m.state.Update(change) : m.state.UpdateSoon(change)).ok()) model = changed;
      if (choice == 0 && m.state.Clear().ok()) model.clear();
    }
    return 0;
  });

  for (int call = 0; call < 120 && !HasFailure(); ++call) {
    if (call % 3 == 0) Start<Texts>();
    ASSERT_THAT(Ask(0), IsOk());
  }
}

using Numbers = With<int64_t, Tally>;

Status Fill(Numbers& m) {
  for (int i = -1; i < 12'000; ++i) m.map.Set(i, {i});
  return m.state.Save();
}

TEST_P(RecordRowsTest, ASaveOfALargeMapWritesOnlyItsChanges) {
  Start<Numbers>();
  ASSERT_THAT(In<Numbers>(Fill), IsOk());
  Start<Numbers>();
  OnCall<Numbers>(
      [](Numbers& m, int64_t key) { return m.state.SaveThen(++m.map.Edit(key).count); });
  store_.TakeCounts();

  for (int key = -1; key < 12'000; key += 120) ASSERT_THAT(Ask(key), IsOkAndHolds(key + 1));

  EXPECT_LT(store_.TakeCounts().bytes, 101 * 600);
  ASSERT_THAT(In<Numbers>([](Numbers& m) { return m.state.Clear(); }), IsOk());
  EXPECT_FALSE(Stored().exists);
}

TEST_P(RecordRulesTest, AProgramOrStoreThatCannotReadAMapRefusesIt) {
  Start<Numbers>();
  ASSERT_THAT(In<Numbers>(Fill), IsOk());

  Start<OnlyState>();
  EXPECT_THAT(Ask(0), StatusIs(Code::kFailedPrecondition,
                               HasSubstr("StoredMap \"items\", which its class lacks")));
  Start<With<uint8_t, Tally>>();
  EXPECT_THAT(Ask(0), StatusIs(Code::kDataLoss, HasSubstr("does not fit its integer type")));
  system_.reset();
  store_.set_offers_rows(false);
  Start<Numbers>();
  EXPECT_THAT(Ask(0), StatusIs(Code::kFailedPrecondition, HasSubstr("this store does not offer")));
}

TEST_P(RecordRulesTest, ALostRowIsNoticed) {
  Start<Numbers>();
  ASSERT_THAT(In<Numbers>(Fill), IsOk());
  store_.Claim({"subject", key_}, Stored().epoch, 1s, [&](StatusOr<ClaimedState> claimed) {
    claimed->snapshot.rows.emplace().changes.push_back({"map.items", "5"});
    store_.Save(claimed->claim, claimed->snapshot, 1s, [](const auto&) {});
  });

  Start<Numbers>();

  EXPECT_THAT(Ask(0),
              StatusIs(Code::kDataLoss, HasSubstr("has 12000 rows, and its record names 12001")));
}

struct NamedTally {
  std::string name = {};
  int64_t count = 0;
};

TEST_P(RecordRulesTest, AnOlderProgramKeepsTheFieldsOfAnEntryThatItLacks) {
  using Newer = With<int64_t, NamedTally>;
  Start<Newer>();
  ASSERT_THAT(
      In<Newer>([](Newer& m) { return m.state.Update([&](Tally&) { m.map.Set(1, {"one", 1}); }); }),
      IsOk());

  Start<Numbers>();
  ASSERT_THAT(In<Numbers>([](Numbers& m) {
                m.state
                    .Update([&](Tally&) {
                      return m.map.Erase(1) ? absl::AbortedError("undone") : Status();
                    })
                    .IgnoreError();
                ++m.map.Edit(1).count;
                return m.state.Save();
              }),
              IsOk());

  Start<Newer>();
  OnCall<Newer>(
      [](Newer& m, int64_t) { return m.map.Find(1)->name == "one" ? m.map.Find(1)->count : 0; });
  EXPECT_THAT(Ask(0), IsOkAndHolds(2));
}

TEST_P(RecordTest, AStoredMapNamesItsLimits) {
  Start<Texts>();
  const auto save = [&](size_t key_bytes, size_t value_bytes, char entries = 1) {
    return In<Texts>([&](Texts& m) {
      for (char i = 0; i < entries; ++i)
        m.map.Set(std::string(key_bytes, i), std::string(value_bytes, 'v'));
      return m.state.Save();
    });
  };

  EXPECT_THAT(save(kStoredMapKeyBytesMax, kStoredMapValueBytesMax), IsOk());
  EXPECT_THAT(save(kStoredMapKeyBytesMax + 1, 1),
              StatusIs(Code::kInvalidArgument, HasSubstr("a key of 1025")));
  EXPECT_THAT(save(1, kStoredMapValueBytesMax + 1),
              StatusIs(Code::kInvalidArgument, HasSubstr("a value of")));
  EXPECT_EQ(save(1, kStoredMapValueBytesMax, 17).code(),
            GetParam() == "Own" ? Code::kInvalidArgument : Code::kOk);
}

}  // namespace quern::record_test::maps
