// The classes of the record that do no I/O.

#include <absl/strings/escaping.h>

#include "../../../runtime/fuzz/record_fuzz.h"
#include "outbox/lane_rows.h"
#include "outbox/lanes.h"
#include "record/record_image.h"
#include "record/row_formats.h"
#include "rig.h"

namespace quern::record_test::formats {

using internal::StoredRow;

template <typename T>
std::string Encoded(const T& value) {
  std::string bytes;
  DerivedCodec<T>::Encode(value, &bytes);
  return bytes;
}

TEST(RecordFormatTest, StoredBytesDoNotChange) {
  const StateSnapshot stored = internal::EncodeRecord(
      {.value = {true, 3, "v"},
       .outbox = "o",
       .parts = {{"p", {"h", 2, true, {{"k", {"d", WallTime(1s), true}}}, WallTime(2s)}}},
       .wake_at = WallTime(3s)});

  EXPECT_EQ(absl::BytesToHexString(stored.data),
            "0a07080110031a017612016f1a200a0170121b0a016810021801220e0a016b12090a0164120208011801"
            "2a02080222020803");
  EXPECT_EQ(absl::BytesToHexString(internal::SenderKey("\2", 7) +
                                   internal::SenderData({1, {7, 4, 6, internal::MarkLife::kOpen}})),
            "02070000000000000001040201");
}

TEST(RecordFormatTest, DamagedRecordsAreRefusedOrReadSafely) {
  const internal::StoredPart one_row{.count = 1, .has_rows = true};
  const internal::RecordContent content{
      .value = {true, 1, Encoded(Received())},
      .parts = {
          {"map.m", one_row}, {"marks", one_row}, {"replies", one_row}, {"senders", one_row}}};
  const std::string whole = Encoded(fuzz::RecordInput{
      .data = internal::EncodeRecord(content).data,
      .rows = {{"map.m", "k", "v"},
               {"marks", "till", "7"},
               {"replies", "id", "reply"},
               {"senders", internal::SenderKey("\2", 7), internal::SenderData({})}}});
  ASSERT_TRUE(fuzz::FuzzRecord(whole));
  const std::unique_ptr<Random> random = SeededRandom(1);
  int refused = 0;

  for (int i = 0; i < 20'000; ++i) {
    std::string bytes = whole;
    bytes[random->Below(bytes.size())] = static_cast<char>(random->Next());
    if (!fuzz::FuzzRecord(bytes)) ++refused;
  }

  EXPECT_GT(refused, 10'000);
}

TEST(RecordImageTest, APageHasTheRecentChangesUpToItsEnd) {
  internal::RecordImage image;
  image.content().parts["p"] = {.count = 9, .has_rows = true};
  for (const char* key : {"a", "c", "x"}) image.PutRow({"p", key, "+"}, /*is_new=*/true);
  image.PutRow({"p", "b", "+"}, /*is_new=*/false);
  image.EraseRow("p", "d");
  const auto text = [&](size_t count_max, bool has_more) {
    const internal::RowPage page =
        image.WithRecentChanges({.part = "p", .from = "b", .count_max = count_max},
                                {{{"p", "b", ""}, {"p", "d", ""}, {"p", "e", ""}}, has_more});
    std::string all;
    for (const StoredRow& row : page.rows) all += row.key + *row.data;
    return page.has_more ? all + ".." : all;
  };

  EXPECT_EQ(text(9, true), "b+c+e..");
  EXPECT_EQ(text(9, false), "b+c+ex+");
  EXPECT_EQ(text(3, false), "b+c+e..");
}

std::string Sorted(outbox::LanesRecord record) {
  std::ranges::sort(record.lanes, {}, &outbox::LaneRecord::to);
  std::ranges::sort(record.closings, {}, &Encoded<outbox::ClosingRecord>);
  return Encoded(record);
}

// Adds messages, and answers the batches with failures, confirmations, and marks that force a new stream.
void PlayLanes(outbox::Lanes& lanes, Random& random, Time now) {
  std::vector<outbox::Outgoing> messages(random.Below(8));
  for (outbox::Outgoing& message : messages) {
    message = {{"inbox", std::to_string(random.Below(20)), "letter"},
               std::to_string(random.Next())};
  }
  lanes.Push(std::move(messages), WallTime(1s));
  for (const outbox::Lanes::Send& send : lanes.Next(now)) {
    const uint64_t choice = random.Below(100);
    StatusOr<Confirmation> answer = Confirmation{
        .mark = choice == 0 ? uint64_t{1} << 40 : send.parcel.first, .awaits_close = true};
    if (choice > 20) answer = absl::UnavailableError("later");
    lanes.OnAnswer(send.to, send.lane, answer, now);
  }
}

TEST(LaneRowsTest, RowsAndRecordAlwaysAddUpToTheLanes) {
  const std::unique_ptr<Random> random = SeededRandom(1);
  std::optional<outbox::Lanes> lanes(std::in_place, 1);
  outbox::LaneRows writer;
  std::map<std::string, std::string> table;
  size_t rows_max = 0;
  for (uint64_t step = 1; step <= 500; ++step) {
    PlayLanes(*lanes, *random, Time(step * 10s));
    outbox::LanesRecord record = lanes->BeginWrite();
    lanes->OnWritten();
    const std::string expected = Sorted(record);
    for (const outbox::LaneRows::Change& change : writer.Take(record, /*may_grow=*/true)) {
      ASSERT_EQ(table.erase(change.key) == 0, change.is_new);
      if (change.data.has_value()) table[change.key] = *change.data;
    }
    std::vector<StoredRow> rows;
    rows.reserve(table.size());
    for (const auto& [key, data] : table) rows.push_back({"outbox", key, data});
    rows_max = std::max(rows_max, rows.size());
    outbox::LaneRows reader;
    ASSERT_THAT(reader.Load(rows, record), IsOk());
    ASSERT_EQ(Sorted(record), expected) << "step " << step;
    if (step % 50 != 0) continue;
    writer = reader;
    ASSERT_THAT(lanes.emplace(step, outbox::Era{step}).Load(record), IsOk());
  }

  EXPECT_GT(rows_max, 50);
}

}  // namespace quern::record_test::formats
