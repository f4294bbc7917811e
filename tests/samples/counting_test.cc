// Follows flights from a file through batches and airports to the verifier, without a cluster.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "flights/airport.h"
#include "flights/batch.h"
#include "flights/import.h"
#include "flights/verifier.h"
#include "temp_file.h"

namespace flights::counting_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

TEST(AirportTest, ABatchThatIsSentAgainIsCountedOnce) {
  ThisNode node;
  Airport airport(&node);

  for (const char* reader : {"odd", "odd", "even"}) {
    ASSERT_TRUE(airport.On(Batch{reader, 1, {7}, {20}}).ok());
  }

  EXPECT_EQ(airport.On(GetTotals{}).totals.delay_sum, 40);
}

TEST(AirportTest, AnInvalidBatchChangesNothing) {
  ThisNode node;
  Airport airport(&node);

  EXPECT_TRUE(absl::IsFailedPrecondition(airport.On(Batch{"odd", 2, {7}, {}}).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(airport.On(Batch{"odd", 1, {7, 24}, {}}).status()));

  EXPECT_EQ(airport.On(GetTotals{}).totals.departures, 0u);
}

TEST(BatcherTest, AMissingFileIsAnError) {
  EXPECT_TRUE(absl::IsDataLoss(Batcher("odd", "no/such/file").Next().status()));
}

TEST(VerifierTest, AgreesWithTheAirportsDespiteRepeatedBatches) {
  const TempFile scratch("unused", "");
  const ImportOptions file = {.path = kJanuary, .row_limit = 30'000};
  const Imported imported =
      Import(file, Homes::Load(kAirportsFile, 95).value(), scratch.folder()).value();
  ThisNode node;
  std::map<std::string, Airport> airports;

  for (const std::string& part : imported.parts) {
    Batcher batcher(part, part);
    for (auto parcels = batcher.Next(); !parcels.value().empty(); parcels = batcher.Next()) {
      for (const auto& [code, batch] : *parcels) {
        Airport& airport = airports.try_emplace(code, &node).first->second;
        ASSERT_TRUE(airport.On(batch).ok() && airport.On(batch).ok());
      }
    }
  }

  std::map<std::string, Summary> answers;
  for (auto& [code, airport] : airports) answers[code] = airport.On(GetTotals{});
  EXPECT_EQ(answers.size(), 223u);
  // Without the parts, the verifier can get these totals only from the file itself.
  EXPECT_THAT(Compare(Recount(file, Imported()), answers), IsEmpty());
}

TEST(VerifierTest, NamesEachNumberThatDiffers) {
  const std::map<std::string, Totals> file = {{"LAX", {.delay_sum = 5, .histogram = {0, 1}}},
                                              {"SFO", {.departures_by_hour = {0, 0, 1}}}};
  const std::map<std::string, Summary> grains = {
      {"LAX", {{.delay_sum = 6, .on_time = 1}, 0, ""}},
      {"ORD", {{.departures = 1, .arrivals = 2}, 0, ""}}};

  EXPECT_THAT(Compare(file, grains),
              ElementsAre("LAX delay_sum: the file says 5, the grain 6",
                          "LAX on_time: the file says 0, the grain 1",
                          "LAX histogram[1]: the file says 1, the grain 0",
                          "ORD departures: the file says 0, the grain 1",
                          "ORD arrivals: the file says 0, the grain 2",
                          "SFO departures_by_hour[2]: the file says 1, the grain 0",
                          "SFO busiest_hour: the file says 2, the grain 0"));
}

}  // namespace
}  // namespace flights::counting_test
