// Runs the demo as its users do, with real processes, nats-servers and sockets.

#include <absl/strings/str_split.h>
#include <gmock/gmock.h>
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>
#include <signal.h>

#include <filesystem>
#include <format>
#include <string>
#include <vector>

#include "demo_run.h"
#include "flights/commands.h"
#include "flights/table.h"
#include "temp_file.h"

namespace flights {
namespace {

using ::google::protobuf::Struct;
using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::MatchesRegex;
using ::testing::SizeIs;

const std::vector<std::string> kShort = {"demo", "--rows", "20000"};

std::vector<std::string> Short(std::vector<std::string> more) {
  more.insert(more.begin(), kShort.begin(), kShort.end());
  return more;
}

std::vector<std::string> FilesIn(const std::string& folder) {
  std::vector<std::string> names;
  for (const auto& entry : std::filesystem::directory_iterator(folder)) {
    names.push_back(entry.path().filename());
  }
  return names;
}

Struct ParseJson(const std::string& json) {
  Struct document;
  EXPECT_TRUE(google::protobuf::util::JsonStringToMessage(json, &document).ok()) << json;
  return document;
}

TEST(DemoTest, EveryNumberIsExactAfterANodeIsKilled) {
  DemoRun run(kShort);

  EXPECT_EQ(run.Wait(), kExitOk) << run.output() << run.errors();

  EXPECT_THAT(run.output(),
              AllOf(HasSubstr("20,000 flights, 223 airports"), HasSubstr("(SIGKILL)"),
                    ContainsRegex("[1-9][0-9]* grains moved   (first answer of one of them "
                                  "after|none of them had work left)"),
                    HasSubstr("all 223 airports agree with the file in every field   OK\n")));
  EXPECT_THAT(FilesIn(run.folder()), IsEmpty());
}

// The run is long enough for a grain of any node to have work left when that node is killed.
TEST(DemoTest, TheJsonDocumentHoldsTheResult) {
  DemoRun run({"demo", "--rows", "200000", "--json"});

  EXPECT_EQ(run.Wait(), kExitOk) << run.output() << run.errors();

  Struct document = ParseJson(run.output());
  auto& fields = *document.mutable_fields();
  EXPECT_THAT(fields["airports"].struct_value().fields(), SizeIs(223));
  EXPECT_THAT(fields["killed"].string_value(), MatchesRegex("us-(west|east)/node-[12]"));
  EXPECT_GT(fields["grains_moved"].number_value(), 0);
  EXPECT_GT(fields["first_answer_ms"].number_value(), 0);
  EXPECT_GT(fields["flights_per_s"].number_value(), 0);
  EXPECT_GT(fields["p99_ms"].number_value(), 0);
  EXPECT_NEAR(fields["cross_dc_share"].number_value(), 0.24, 0.01);
  EXPECT_TRUE(fields["verified"].bool_value());
}

TEST(DemoTest, WithoutAKillNoGrainMoves) {
  DemoRun run(Short({"--no-kill", "--json"}));

  EXPECT_EQ(run.Wait(), kExitOk) << run.output() << run.errors();

  Struct document = ParseJson(run.output());
  EXPECT_TRUE((*document.mutable_fields())["killed"].has_null_value());
  EXPECT_EQ((*document.mutable_fields())["grains_moved"].number_value(), 0);
  EXPECT_TRUE((*document.mutable_fields())["first_answer_ms"].has_null_value());
}

TEST(DemoTest, EveryNumberIsExactWithEncryptedConnections) {
  DemoRun run(Short({"--tls", "--json"}));

  EXPECT_EQ(run.Wait(), kExitOk) << run.output() << run.errors();

  Struct document = ParseJson(run.output());
  EXPECT_TRUE((*document.mutable_fields())["verified"].bool_value());
}

TEST(DemoTest, CompressionSavesBytesAndKeepsEveryNumberExact) {
  for (const std::string compression : {"zstd", "none"}) {
    DemoRun run(Short({"--tls", "--compress", compression, "--json"}));

    EXPECT_EQ(run.Wait(), kExitOk) << run.output() << run.errors();

    const Struct document = ParseJson(run.output());
    EXPECT_TRUE(document.fields().at("verified").bool_value());
    EXPECT_EQ(document.fields().at("bytes_saved").number_value() > 0, compression != "none");
  }
}

// A reader would run on this node if the option did not name it.
TEST(DemoTest, LateWritesOfAStoppedNodeAreRefused) {
  DemoRun run(Short({"--pause", "us-east/node-1"}));

  EXPECT_EQ(run.Wait(), kExitOk) << run.output() << run.errors();

  EXPECT_THAT(
      run.output(),
      AllOf(HasSubstr("stop us-east/node-1 (SIGSTOP)"), HasSubstr("wake us-east/node-1 (SIGCONT)"),
            ContainsRegex("[1-9][0-9]* late writes refused"),
            HasSubstr("all 223 airports agree with the file in every field   OK\n")));
}

TEST(DemoTest, ANodeWithAReaderIsNotKilled) {
  DemoRun run(Short({"--nodes", "1", "--kill", "us-west/node-1"}));

  EXPECT_EQ(run.Wait(), kExitUsage) << run.output();

  EXPECT_THAT(run.errors(), HasSubstr("--kill us-west/node-1: a reader runs there, and readers are "
                                      "not restarted; choose a node without one (--nodes 2"));
  EXPECT_THAT(FilesIn(run.folder()), IsEmpty());
}

TEST(DemoTest, NoNodeIsKilledIfEachOneHasAReader) {
  DemoRun run(Short({"--nodes", "1"}));

  EXPECT_EQ(run.Wait(), kExitOk) << run.output() << run.errors();

  EXPECT_THAT(run.output(), AllOf(HasSubstr("nothing to kill: every node holds a reader"),
                                  HasSubstr("agree with the file in every field   OK\n")));
}

TEST(DemoTest, AKilledNatsServerIsRestartedAndEveryNumberStaysExact) {
  DemoRun run({"demo", "--no-kill"});
  ASSERT_TRUE(run.ReadUntil("readers"));
  const pid_t server = run.Child("nats-us-east");
  ASSERT_NE(server, 0);

  ::kill(server, SIGKILL);

  EXPECT_EQ(run.Wait(), kExitOk) << run.output() << run.errors();
  EXPECT_THAT(run.output(), AllOf(HasSubstr("the nats-server of us-east serves again on its data"),
                                  HasSubstr("agree with the file in every field   OK\n")));
}

// A month that is in no file of the repository: January shifted, thinned out and shuffled among the
// airports.
TEST(DemoTest, TheDemoAcceptsAnotherMonth) {
  std::string text(kFlightsHeader);
  TextFile january(kJanuary);
  january.Next();  // the header
  for (int row = 1; row <= 40'000; ++row) {
    const std::vector<std::string> cells = absl::StrSplit(std::string(january.Next().value()), ',');
    if (row % 3 == 0) continue;
    text += std::format("2002-02-11T{:02}:59Z,{},1,{},{}\n",
                        (std::stoi(cells[0].substr(11)) * 7 + 5) % 24, std::stoi(cells[1]) * 3 - 40,
                        cells[4], cells[3 + row % 2]);
    if (row % 5000 == 1) text += "not a flight\n";
  }
  TempFile month("flights-2002-02.csv", text);
  DemoRun run({"demo", "--data", month.path()});

  EXPECT_EQ(run.Wait(), kExitOk) << run.output() << run.errors();

  EXPECT_THAT(run.output(), HasSubstr("agree with the file in every field   OK\n"));
  EXPECT_THAT(run.errors(), HasSubstr("malformed rows left out\n  line "));
}

TEST(DemoTest, CtrlCEndsEveryChildAndLeavesNoFile) {
  DemoRun run({"demo"});
  ASSERT_TRUE(run.ReadUntil("nodes"));
  const std::set<pid_t> children = run.Children();
  EXPECT_THAT(children, SizeIs(7));  // 3 nats-servers, 4 nodes

  ::kill(run.pid(), SIGINT);

  EXPECT_EQ(run.Wait(), kExitInterrupted) << run.output() << run.errors();
  WaitUntilGone(children);
  EXPECT_THAT(FilesIn(run.folder()), IsEmpty());
}

TEST(DemoTest, AKilledLauncherLeavesNoChild) {
  DemoRun run({"demo"});
  ASSERT_TRUE(run.ReadUntil("nodes"));
  const std::set<pid_t> children = run.Children();
  EXPECT_THAT(children, SizeIs(7));

  ::kill(run.pid(), SIGKILL);

  EXPECT_EQ(run.Wait(), -SIGKILL);
  WaitUntilGone(children);
}

TEST(DemoTest, HelpShowsTheUsageAndTheOptions) {
  for (const std::vector<std::string>& arguments : {Short({"--help"}), {"--help"}, {"help"}}) {
    DemoRun run(arguments);

    EXPECT_EQ(run.Wait(), kExitOk);

    EXPECT_THAT(run.output(), ContainsRegex("Usage: flights demo.*Examples.*--data FILE.*--json"));
  }
}

TEST(DemoTest, InvalidInputIsReportedInOneLineWithTheSolution) {
  TempFile unknown("flights.csv", std::string(kFlightsHeader) + "2001-01-01T00:01Z,1,2,LAX,XQZ\n");
  TempFile malformed("flights.csv", std::string(kFlightsHeader) + "nonsense\n");
  TempFile truncated("flights.csv.zst", std::string("\x28\xB5\x2F\xFD", 4));
  struct Case {
    std::vector<std::string> arguments;
    int code;
    std::string says;
  };
  const Case cases[] = {
      {{"demo", "--noodes", "3"}, kExitUsage, "Did you mean \"--nodes\"?"},
      {{}, kExitUsage, "a command is missing"},
      {{"dmeo"}, kExitUsage, "Did you mean \"demo\"?"},
      {{"demo", "extra"}, kExitUsage, "unexpected argument \"extra\""},
      {{"demo", "--rows", "-1"}, kExitUsage, "\"-1\" is not a whole number"},
      {{"demo", "--compress", "zip"}, kExitUsage, "zstd,brotli,gzip,none"},
      {{"demo", "--nodes", "08", "--kill", "x"}, kExitUsage, "us-west/node-1 to us-east/node-8"},
      {{"demo", "--no-kill", "--pause", "us-west/node-2"}, kExitUsage, "excludes"},
      {{"demo", "--attach", "--tls"}, kExitUsage, "excludes"},
      {{"demo", "--nodes", "9"}, kExitUsage, "--nodes"},
      {{"demo", "--data", "no/such/file"}, kExitFailure, "--data"},
      {{"demo", "--airports", "no/such/file"}, kExitFailure, "--airports"},
      {{"demo", "--data", truncated.path()}, kExitFailure, "damaged or incomplete"},
      {{"demo", "--data", unknown.path()}, kExitFailure, "unknown airport \"XQZ\""},
      {{"demo", "--data", malformed.path(), "--strict"}, kExitFailure, ":2: 1 field instead of 5"},
  };
  for (const Case& c : cases) {
    DemoRun run(c.arguments);
    EXPECT_EQ(run.Wait(), c.code) << run.errors();
    EXPECT_THAT(run.errors(), AllOf(HasSubstr(c.says), MatchesRegex("flights: [^\n]*\n")));
    EXPECT_THAT(FilesIn(run.folder()), IsEmpty());
  }
}

}  // namespace
}  // namespace flights
