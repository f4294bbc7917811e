#include "flights/import.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_join.h>
#include <absl/time/time.h>
#include <archive.h>
#include <archive_entry.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "flights/batch.h"
#include "flights/cells.h"
#include "flights/verifier.h"
#include "temp_file.h"

namespace flights::import_test {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

const std::string kHeader(kFlightsHeader);
const std::string kRow = "2001-01-01T07:01Z,33,2176,LAS,PHL\n";

const Homes& AllHomes() {
  static const Homes homes = Homes::Load(kAirportsFile, 95).value();
  return homes;
}

quern::StatusOr<Imported> ImportOf(const TempFile& file, ImportOptions options = {}) {
  options.path = file.path();
  return Import(options, AllHomes(), file.folder());
}

std::string Gzip(const std::string& text) {
  std::string bytes(text.size() + 1024, '\0');
  size_t size = 0;
  archive* const out = archive_write_new();
  archive_entry* const entry = archive_entry_new();
  archive_write_add_filter_gzip(out);
  archive_write_set_format_raw(out);
  archive_write_open_memory(out, bytes.data(), bytes.size(), &size);
  archive_entry_set_filetype(entry, AE_IFREG);
  archive_write_header(out, entry);
  archive_write_data(out, text.data(), text.size());
  archive_write_free(out);
  archive_entry_free(entry);
  return bytes.substr(0, size);
}

// The figures are those of samples/flights/data/README.md.
TEST(ImportTest, JanuaryHasItsDocumentedSums) {
  const TempFile scratch("unused", "");

  const Imported imported = Import({.path = kJanuary}, AllHomes(), scratch.folder()).value();

  int64_t delay_sum = 0;
  for (const auto& [code, totals] : Recount({}, imported)) delay_sum += totals.delay_sum;
  EXPECT_EQ(imported.flights, 508'239u);
  EXPECT_EQ(imported.crossing, 119'586u);
  EXPECT_EQ(delay_sum, 3'221'712);
}

template <typename T>
T OneOf(std::vector<T> values) {
  return *rc::gen::elementOf(std::move(values));
}

int Below(int end) { return *rc::gen::resize(rc::kNominalSize, rc::gen::inRange(0, end)); }

// One random way to write a table. Only for use within a property.
class Spelling {
 public:
  Spelling() {
    for (int i = 1; i < 5; ++i) std::swap(order_[i], order_[Below(i + 1)]);
  }

  std::string Title() const {
    const std::string title = "Flights; by origin, \"January" + line_end_ + line_end_;
    return OneOf<std::string>({"", "\xEF\xBB\xBF", title, "sep=" + separator_ + line_end_});
  }

  std::string Time(absl::Time time) const {
    const int offset = time_format_.ends_with("%Ez") ? -5 * 3600 - 1800 : 0;
    return absl::FormatTime(time_format_, time, absl::FixedTimeZone(offset));
  }

  std::string Row(const std::array<std::string, 5>& cells) const {
    std::vector<std::string> fields;
    for (const int column : order_) {
      std::string cell = cells[column];
      if (letter_case_ == 1) absl::AsciiStrToLower(&cell);
      if (letter_case_ == 2) absl::AsciiStrToUpper(&cell);
      fields.push_back(quotes_all_ || cell.contains(separator_) ? '"' + cell + '"' : cell);
    }
    const std::string empty = OneOf<std::string>({"", " ", separator_ + separator_});
    return absl::StrJoin(fields, separator_) + line_end_ + (Below(4) == 0 ? empty + line_end_ : "");
  }

 private:
  const std::string separator_ = OneOf<std::string>({",", ";", "\t", "|"});
  const std::string line_end_ = OneOf<std::string>({"\n", "\r\n", "\r"});
  const std::string time_format_ = OneOf<std::string>(
      {"%Y-%m-%dT%H:%MZ", "%Y-%m-%d %H:%M:%S%Ez", "%m/%d/%Y %I:%M %p", "%d/%m/%Y %H:%M",
       "%d.%m.%Y %H.%M", "%d-%b-%y %H:%M", "%b %d, %Y %H:%M UTC", "%Y%m%dT%H%M", "%s"});
  const int letter_case_ = Below(3);
  const bool quotes_all_ = Below(2) == 0;
  std::array<int, 5> order_ = {0, 1, 2, 3, 4};
};

void CheckOneSpelling() {
  const Spelling spelling;
  std::string text =
      spelling.Title() + spelling.Row({"Departure", "Delay (min)", "Miles", "Origin", "Dest"});
  std::map<std::string, Summary> expected;
  for (int rows = 1 + Below(12); rows > 0; --rows) {
    const int minute = Below(365 * 24 * 60);
    const int delay = Below(400) - 100;
    const std::string origin = OneOf<std::string>({"LAX", "ORD", "00M"});
    const std::string destination = OneOf<std::string>({"LAX", "ORD", "SFO"});
    const absl::Time time = absl::FromUnixSeconds(978'307'200) + absl::Minutes(minute);  // 2001
    text +=
        spelling.Row({spelling.Time(time), std::to_string(delay), "1,234", origin, destination});
    Add({"", 0, {minute / 60 % 24}, {}}, expected[origin].totals);
    Add({"", 0, {}, {delay}}, expected[destination].totals);
  }
  for (auto& [code, summary] : expected) summary.busiest_hour = BusiestHour(summary.totals);
  RC_LOG() << text;
  const TempFile file("flights.csv", text);

  const auto imported = ImportOf(file, {.path = "", .strict = true});

  RC_ASSERT(imported.status().ToString() == "OK");
  RC_ASSERT(Compare(Recount({.path = file.path()}, *imported), expected) ==
            std::vector<std::string>());
}

TEST(ImportTest, EachSpellingOfATableGivesTheSameTotals) {
  ::setenv("RC_PARAMS", "seed=2001 max_success=200", 1);  // RapidCheck prints the seed

  EXPECT_TRUE(rc::check(&CheckOneSpelling));
}

TEST(ImportTest, ReadsGzip) {
  const TempFile file("flights.csv.gz", Gzip(kHeader + kRow + kRow));

  EXPECT_EQ(ImportOf(file).value().flights, 2u);
}

TEST(ImportTest, MalformedRowsAreCountedAndTheFirstThreeAreNamed) {
  const TempFile file("flights.csv",
                      "departure,delay,origin,destination,remark\r\n"
                      "07:01,1,LAS,PHL,\"two\r\n\r\nparagraphs\"\r\n"
                      "# a comment\r\n"
                      "2001-01-01,1,LAS,PHL,\r\n"
                      "07:01,1.5,LAS,PHL,a 5\" delay\r\n"
                      "07:01,1,LAS,PHL,a,b\r\n"
                      "07:01,1,Las Vegas,PHL,\r\n");

  const Imported imported = ImportOf(file).value();

  EXPECT_EQ(imported.flights, 1u);
  EXPECT_EQ(imported.malformed, 4u);
  EXPECT_THAT(
      imported.first_malformed,
      ElementsAre("line 6: departure is not a time: \"2001-01-01\"",
                  "line 7: delay is not a whole number: \"1.5\"", "line 8: 6 fields instead of 5"));
}

TEST(ImportTest, AnAmbiguousDateIsNamed) {
  const TempFile file("flights.csv",
                      kHeader + "13/01/2001 7:01,1,1,LAS,PHL\n" + "01/02/2001 7:01,1,1,LAS,PHL\n");

  EXPECT_THAT(ImportOf(file).value().ambiguous_date,
              AllOf(HasSubstr("line 3: \"01/02/2001 7:01\""), HasSubstr("YYYY-MM-DD")));
}

TEST(ImportTest, AnUnreadableFileIsRefusedInOneLineWithTheCause) {
  const std::string gzip = Gzip(kHeader + kRow);
  const std::pair<std::string, std::string> cases[] = {
      {"", "is empty"},
      {kHeader, "holds no flight"},
      {"departure,delay,origin\n", "has no header with destination"},
      {"departure,delay,origin,dest,Origin\n", ":1: two columns are named origin"},
      {std::string("\xFF\xFEx\0", 4), "line 1 is not UTF-8 text; convert the text with `iconv"},
      {kHeader + kRow + "Z\xFCrich\n", "line 3 is not UTF-8"},
      {kHeader + "07:01,1.234,1,LAS,PHL\n",
       ":2: the delay \"1.234\" may have thousands or decimals"},
      {kHeader + "07:01,1,\"1,LAS,PHL\n" + kRow, ":2: a quote is not closed"},
      {kHeader + "07:01,1,\"1,LAS,PHL\n07:01,1,\"1\",LAS,PHL\n", ":2: a quote is not closed"},
      {kHeader + std::string(100'000, 'x'), ":2: the line is longer than"},
      {gzip.substr(0, 40), "cannot decompress"},
      {std::string(gzip).replace(gzip.size() - 8, 4, "crc?"), "cannot decompress"},
      {std::string("PK\3\4\x14\0", 6), "a zip archive, unpack it"},
  };
  for (const auto& [bytes, says] : cases) {
    const TempFile file("flights.csv", bytes);

    EXPECT_THAT(ImportOf(file).status().ToString(), AllOf(HasSubstr(says), Not(HasSubstr("\n"))));
  }
}

TEST(ImportTest, AFileThatIsTooLargeNeedsARowLimit) {
  const TempFile file("flights.csv", kHeader + kRow);
  std::filesystem::resize_file(file.path(), 5ULL << 30);  // a hole, which takes no space

  EXPECT_THAT(ImportOf(file).status().ToString(), HasSubstr("--rows N"));
  EXPECT_EQ(ImportOf(file, {.path = "", .row_limit = 1}).value().flights, 1u);
}

TEST(HomesTest, TheBorderDecidesTheDatacenter) {
  const TempFile file("airports.csv", "Lon;Code\n-95,5;aaa\n-94,5;BBB\n");

  const Homes homes = Homes::Load(file.path(), 95).value();

  EXPECT_EQ(homes.Of("AAA"), kWest);
  EXPECT_EQ(homes.Of("BBB"), kEast);
}

TEST(CellsTest, ReadsEverySpellingOfADelay) {
  for (const char* text : {"-1300", "\u22121300", "1300-", "(1300)", "-1300.0", "-1300,00",
                           "-1.3e+03", "-1\u00A0300", " -1300 min"}) {
    EXPECT_EQ(ReadMinutes(Normalize(text)), -1300) << text;
  }
  for (const char* text : {"", "1.5", "NaN", "inf", "3000000000", "1 h", "--1"}) {
    EXPECT_EQ(ReadMinutes(Normalize(text)), std::nullopt) << text;
  }
}

TEST(CellsTest, ReadsTimesThatHaveNoDateOrAreOneNumber) {
  HourReader hours;

  for (const char* text : {"1405", "14:05", "2:05 PM", "36892.586806", "36892,583333"}) {
    EXPECT_EQ(hours.Read(text), 14) << text;
  }
  EXPECT_EQ(hours.Read("858"), 8);
  for (const char* text : {"", "8", "865", "0101010858", "36892", "20010101", "2001010114",
                           "1.1.2001", "25:00", "1465", "2001-02-30T14:05Z", "INFINITE-FUTURE"}) {
    EXPECT_EQ(hours.Read(text), std::nullopt) << text;
  }
}

}  // namespace
}  // namespace flights::import_test
