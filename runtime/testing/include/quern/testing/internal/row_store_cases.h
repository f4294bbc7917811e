// The cases of state_store_conformance.h for stores that keep rows (quern/runtime/internal/row_store.h).
//
// Users never include this header. For a single thread, which each call blocks.

#ifndef QUERN_TESTING_INTERNAL_ROW_STORE_CASES_H_
#define QUERN_TESTING_INTERNAL_ROW_STORE_CASES_H_

#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "quern/runtime/internal/row_store.h"

namespace quern::internal {

// Calls `start` with a callback, and returns the argument that it gets.
template <typename Result, typename Start>
Result AwaitCallback(const Start& start) {
  const auto promise = std::make_shared<std::promise<Result>>();
  std::future<Result> future = promise->get_future();
  start([promise](Result result) { promise->set_value(std::move(result)); });
  return future.get();
}

// The owner of one record. An unexpected error throws, which fails the test.
struct RowOwner {
  static constexpr Duration kTimeout = std::chrono::seconds(120);

  RowOwner(StateStore& store_in, const GrainId& id)
      : store(store_in), claimed(AwaitCallback<StatusOr<ClaimedState>>([&](auto done) {
                                   store_in.Claim(id, Epoch{0, 1, 1, 1}, kTimeout, done);
                                 }).value()) {}

  StatusOr<StateClaim> TrySave(StateSnapshot snapshot) const {
    return AwaitCallback<StatusOr<StateClaim>>(
        [&](auto done) { store.Save(claimed.claim, std::move(snapshot), kTimeout, done); });
  }
  StatusOr<StateClaim> TryClear() const {
    return AwaitCallback<StatusOr<StateClaim>>(
        [&](auto done) { store.Clear(claimed.claim, kTimeout, done); });
  }
  void Save(std::optional<RowWrite> rows, std::optional<WallTime> wake_at = {}) {
    claimed.claim =
        TrySave({.data = "saved", .marks = {}, .rows = std::move(rows), .wake_at = wake_at})
            .value();
  }
  void Change(std::vector<StoredRow> rows) { Save(RowWrite{.changes = std::move(rows)}); }

  StatusOr<RowPage> Read(const RowRange& range) const {
    return AwaitCallback<StatusOr<RowPage>>(
        [&](auto done) { store.row_store()->ReadRows(claimed.claim, range, kTimeout, done); });
  }
  // Returns "a=1 b=2 ", followed by "more" if there are more.
  std::string Text(const RowRange& range = {"p"}) const {
    const RowPage page = Read(range).value();
    std::string text;
    for (const StoredRow& row : page.rows) text += row.key + "=" + row.data.value() + " ";
    return page.has_more ? text + "more" : text;
  }
  // Returns "kind/key@milliseconds " for each wake-up of the store.
  std::string WakeUps(const WakeUpRange& range = {WallTime::max()}) const {
    const auto page = AwaitCallback<StatusOr<std::vector<WakeUp>>>(
        [&](auto done) { store.row_store()->ReadWakeUps(range, kTimeout, done); });
    std::string text;
    for (const auto& [due, id] : page.value()) {
      text += id.ToString() + "@" +
              std::to_string(due.time_since_epoch() / std::chrono::milliseconds(1)) + " ";
    }
    return text;
  }

  StateStore& store;
  ClaimedState claimed;
};

class RowStoreCases {
 public:
  // Runs one case, if the store has rows.
  static void Run(StateStore& first, StateStore& second, void (RowStoreCases::*test)()) {
    if (first.row_store() != nullptr) (RowStoreCases(first, second).*test)();
  }

  void Changes() {
    owner_.Change({{"p", "a", "1"}, {"p", "b", "2"}, {"p", "c", "3"}, {"q", "a", "4"}});
    owner_.Change({{"p", "a", ""}, {"p", "b"}, {"p", "absent"}});
    owner_.Save(RowWrite(), At(1));

    const RowOwner next(second_, id_);
    EXPECT_TRUE(next.claimed.keeps_rows);
    EXPECT_FALSE(next.claimed.snapshot.rows || next.claimed.snapshot.wake_at);
    EXPECT_EQ(next.Text() + next.Text({"q"}) + next.WakeUps(), "a= c=3 a=4 rows/a@1 ");
  }

  void Fence() {
    owner_.Save(RowWrite{.changes = {{"p", "a", "1"}}}, At(1));
    const RowOwner next(second_, id_);
    StateSnapshot late;

    EXPECT_EQ(ReasonOf(owner_.Read({"p"}).status()), Reason::kStaleEpoch);
    EXPECT_EQ(owner_.store.refused_writes(), 0U);
    EXPECT_FALSE(owner_.TrySave(late).ok() || owner_.TryClear().ok());
    late.rows = RowWrite{{RowSweep()}, {{"p", "b", "2"}}};
    late.wake_at = At(2);
    EXPECT_EQ(ReasonOf(owner_.TrySave(late).status()), Reason::kStaleEpoch);
    EXPECT_EQ(next.Text() + next.WakeUps(), "a=1 rows/a@1 ");
  }

  void Atomicity() {
    for (int round = 1; round <= 20; ++round) {
      const std::string number = std::to_string(round);
      const RowOwner old(owner_.store, id_);
      std::optional<RowOwner> next;
      const auto saved = AwaitCallback<StatusOr<StateClaim>>([&](auto done) {
        const RowWrite rows{{RowSweep()}, {{"p", number, ""}}};
        old.store.Save(old.claimed.claim,
                       {.data = number, .marks = {}, .rows = rows, .wake_at = At(round)},
                       RowOwner::kTimeout, done);
        next.emplace(second_, id_);
      });

      const std::string& data = next->claimed.snapshot.data;
      ASSERT_EQ(saved.ok(), data == number);
      ASSERT_EQ(next->Text(), data.empty() ? "" : data + "= ");
      ASSERT_EQ(next->WakeUps(), data.empty() ? "" : "rows/a@" + data + " ");
    }
  }

  void Deletion() {
    const RowWrite rows{.changes = {{"p", "a", "1"}}};
    RowOwner other(second_, {"rows", "b"});
    other.Save(rows, At(2));
    for (const bool clears : {false, true}) {
      owner_.Save(rows, At(1));
      owner_.claimed.claim = (clears ? owner_.TryClear() : owner_.TrySave({})).value();
      EXPECT_EQ(owner_.Text() + other.WakeUps() + other.Text(), "rows/b@2 a=1 ") << clears;
    }
  }

  void Sweeps() {
    std::vector<StoredRow> rows = {{"p", "kept", "", At(0)}, {"q", "other", "", At(0)}};
    constexpr int kLast = 2 * kRowsPerSweep + 1;
    for (int i = 0; i <= kLast; ++i) rows.push_back({"p", std::to_string(i), "", At(kLast - i)});
    owner_.Change(rows);
    owner_.Change({{"p", "kept", ""}});
    const RowSweep due{"p", At(kLast)};

    owner_.Save(RowWrite{{due, due}});
    EXPECT_EQ(owner_.Text(), "0= 1= kept= ");
    owner_.Save(RowWrite{{due}, {{"p", "new", "", At(0)}}});
    EXPECT_EQ(owner_.Text(), "0= kept= new= ");
    owner_.Save(RowWrite{{RowSweep{"p"}}, {{"p", "0", "again"}}});
    EXPECT_EQ(owner_.Text() + owner_.Text({"q"}), "0=again other= ");
    owner_.Save(RowWrite{{RowSweep()}});
    EXPECT_EQ(owner_.Text() + owner_.Text({"q"}), "");
  }

  void Paging() {
    const std::string zero(1, '\0');
    const std::string highest(kRowKeyBytesMax, '\xFF');
    const std::vector<StoredRow> rows = {
        {"p", "", zero},  {"p", zero, "\xFF", At(7)}, {"p", "B", "1"},   {"p", "a", "2"},
        {"p", "ab", "3"}, {"p", "\x80", ""},          {"p", highest, ""}};
    owner_.Change({rows.rbegin(), rows.rend()});

    EXPECT_TRUE(owner_.Read({"p"}).value().rows == rows);
    EXPECT_EQ(owner_.Text({"p", "A", "ab", 2}), "B=1 a=2 more");
    EXPECT_EQ(owner_.Text({"p", "a", "a"}) + owner_.Text({"p", "c", "c"}), "a=2 ");
    for (char key = 'a'; key < 'u'; ++key) owner_.Change({{"q", {key}, std::string(1 << 20, key)}});
    const RowPage large = owner_.Read({"q"}).value();
    EXPECT_TRUE(large.has_more && !large.rows.empty());
  }

  void WakeUps() {
    owner_.Save({}, At(1));
    RowOwner(second_, {"rows", "B"}).Save({}, At(5));
    RowOwner(second_, {"early", "z"}).Save({}, At(5));
    RowOwner(second_, {"zero", "z"}).Save({}, At(0));
    RowOwner(second_, {"later", "z"}).Save({}, At(6));
    owner_.Save({}, At(5));
    owner_.Save({}, At(5));

    EXPECT_EQ(owner_.WakeUps({At(5), {}, 2}), "zero/z@0 early/z@5 ");
    EXPECT_EQ(owner_.WakeUps({At(5), WakeUp{At(5), {"early", "z"}}}), "rows/B@5 rows/a@5 ");
    owner_.Save(RowWrite());
    EXPECT_EQ(owner_.WakeUps(), "zero/z@0 early/z@5 rows/B@5 later/z@6 ");
  }

 private:
  RowStoreCases(StateStore& first, StateStore& second) : owner_(first, id_), second_(second) {}

  static WallTime At(int milliseconds) { return WallTime(std::chrono::milliseconds(milliseconds)); }

  const GrainId id_{"rows", "a"};
  RowOwner owner_;
  StateStore& second_;
};

}  // namespace quern::internal

#endif  // QUERN_TESTING_INTERNAL_ROW_STORE_CASES_H_
