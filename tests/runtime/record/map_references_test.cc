// A change through a reference from StoredMap::Edit() is saved and undone like any other.

#include <deque>
#include <functional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/stored_map.h"
#include "quern/runtime/transaction.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"

namespace quern::record_test::references {

using std::chrono_literals::operator""s;
using testing::IsOk;

// Counts how often a save has looked at an entry.
struct Stage {
  static inline size_t encodings = 0;
  std::string text = {};
};

}  // namespace quern::record_test::references

template <>
struct quern::Codec<quern::record_test::references::Stage> {
  using Stage = record_test::references::Stage;
  static void Encode(const Stage& stage, std::string* out) {
    ++Stage::encodings;
    *out += stage.text;
  }
  static Status Decode(std::string_view bytes, Stage* stage) {
    stage->text = bytes;
    return absl::OkStatus();
  }
};

namespace quern::record_test::references {

struct Play {
  uint32_t script = 0;
};
struct Wait {};
struct OrdersApi : Protocol<void(Play), void(Wait)> {
  static constexpr std::string_view kKind = "orders";
};
struct Orders;
using Scripts = std::deque<std::function<Status(Orders&)>>;

struct Orders : Grain<OrdersApi> {
  explicit Orders(const Scripts* its_scripts) { scripts = its_scripts; }
  Status On(const Play& play) { return scripts->at(play.script)(*this); }
  Status On(const Wait&, Context& context) const { return context.Sleep(2s); }

  static inline const Scripts* scripts = nullptr;  // a member would lead to other memory
  State<int64_t> total{this};
  StoredMap<int, Stage> stages{this, "stages"};
  Stage& first = stages.Edit(-1);
  std::string* current = nullptr;
  std::vector<Stage*> open;
};

class MapReferencesTest : public ::testing::Test {
 protected:
  MapReferencesTest() {
    EXPECT_THAT(system_.Host<Orders>({.reentrancy = Reentrancy::kAllowAll}, &scripts_), IsOk());
    EXPECT_THAT(system_.Host<Orders>({.kind = "locked", .transactional = true}, &scripts_), IsOk());
  }

  Play Add(std::function<Status(Orders&)> script) {
    scripts_.push_back(std::move(script));
    return {static_cast<uint32_t>(scripts_.size() - 1)};
  }
  void In(std::function<Status(Orders&)> script) {
    EXPECT_THAT(orders_.Ask(Add(std::move(script))), IsOk());
  }

  // Edits more entries than a save compares without a known reference, each in a handler of its own.
  void EditOthers() {
    for (int key = 1000; key < 1000 + 3 * static_cast<int>(kStoredMapRecentEdits); ++key) {
      In([key](Orders& m) { return m.stages.Edit(key).text = "other", m.total.Save(); });
    }
  }

  std::string StoredStage(int key) {
    EXPECT_THAT(system_.Deactivate(orders_), IsOk());
    std::string text = "missing";
    In([&](Orders& m) {
      if (const Stage* const stage = m.stages.Find(key)) text = stage->text;
      return Status();
    });
    return text;
  }

  Scripts scripts_;
  testing::StepSystem system_;
  Ref<OrdersApi> orders_ = system_.Grain<OrdersApi>("a");
};

TEST_F(MapReferencesTest, AHandlerKeepsAnyNumberOfReferencesAcrossSaves) {
  In([](Orders& m) {
    std::vector<Stage*> all;
    all.reserve(500);
    for (int key = 0; key < 500; ++key) all.push_back(&m.stages.Edit(key));
    for (const char* text : {"pending", "pending", "paid"}) {
      for (Stage* stage : all) stage->text = text;
      m.total.SaveSoon().IgnoreError();
    }
    return Status();
  });

  EXPECT_EQ(StoredStage(0), "paid");
}

TEST_F(MapReferencesTest, AReferenceOfAWaitingHandlerOutlastsTheHandlersThatOverlapIt) {
  auto waits = orders_.AskAsync(Add([&](Orders& m) {
    Stage& stage = m.stages.Edit(1);
    system_.Grain<OrdersApi>("slow").Ask(Wait{}).IgnoreError();
    stage.text = "paid";
    return m.total.Save();
  }));
  In([](Orders& m) { return m.stages.Edit(1).text = "pending", m.total.Save(); });
  EditOthers();

  EXPECT_THAT(std::move(waits).Await(), IsOk());

  EXPECT_EQ(StoredStage(1), "paid");
}

TEST_F(MapReferencesTest, AReferenceInAMemberOutlastsItsHandler) {
  for (const char* text : {"paid", "sent"}) {  // the second activation loads both entries
    In([](Orders& m) { return m.current = &m.stages.Edit(1).text, m.total.Save(); });
    EditOthers();

    In([&](Orders& m) { return m.first.text = *m.current = text, m.total.Save(); });

    EXPECT_EQ(StoredStage(1), text);
    EXPECT_EQ(StoredStage(-1), text);
  }
}

TEST_F(MapReferencesTest, AReferenceInAContainerOutlastsItsHandler) {
  In([](Orders& m) { return m.open.push_back(&m.stages.Edit(1)), m.total.Save(); });
  EditOthers();

  In([](Orders& m) { return m.open[0]->text = "paid", m.total.Save(); });
  // After an exception the activation ends without a save.
  EXPECT_FALSE(orders_.Ask(Add([](Orders&) -> Status { throw std::runtime_error("ends"); })).ok());
  In([](Orders&) { return Status(); });

  EXPECT_EQ(StoredStage(1), "paid");
}

TEST_F(MapReferencesTest, TheEndOfAnActivationSavesAChangeThroughAReference) {
  In([](Orders& m) { return m.open.push_back(&m.stages.Edit(1)), m.total.Save(); });

  In([](Orders& m) { return m.open[0]->text = "paid", Status(); });

  EXPECT_EQ(StoredStage(1), "paid");
}

TEST_F(MapReferencesTest, AFailedUpdateRestoresWhatAnOlderReferenceHasChanged) {
  In([](Orders& m) {
    Stage& stage = m.stages.Edit(1);
    m.total.Save().IgnoreError();
    stage.text = "pending";
    const auto fails = [&](int64_t&) {
      stage.text = "paid";
      m.stages.Edit(1).text = "sent";
      m.stages.Edit(2).text = "new";
      return absl::AbortedError("undone");
    };
    EXPECT_FALSE(m.total.Update(fails).ok());
    EXPECT_EQ(stage.text, "pending");
    return m.total.Save();
  });

  EXPECT_EQ(StoredStage(1), "pending");
  EXPECT_EQ(StoredStage(2), "missing");
}

TEST_F(MapReferencesTest, ARollbackRestoresWhatAMemberHasChanged) {
  orders_ = system_.Grain<OrdersApi>("a", "locked");
  In([](Orders& m) { return m.first.text = "pending", m.total.Save(); });
  const auto pay = Add([](Orders& m) { return m.first.text = "paid", m.total.Save(); });

  const auto fails = [&](Transaction& tx) {
    return tx.Ask(orders_, pay).ok() ? absl::OutOfRangeError("no") : Status();
  };
  EXPECT_FALSE(Transact({orders_}, fails).ok());

  In([](Orders& m) { return m.total.Save(); });
  EXPECT_EQ(StoredStage(-1), "pending");
}

TEST_F(MapReferencesTest, ASaveDoesNotCompareAllEntriesThatWereEverEdited) {
  EditOthers();
  In([](Orders& m) { return m.total.Save(); });
  Stage::encodings = 0;

  In([](Orders& m) { return m.total.Save(); });

  EXPECT_EQ(Stage::encodings, kStoredMapRecentEdits + 1);
}

}  // namespace quern::record_test::references
