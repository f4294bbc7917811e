#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "tools/help/help_page.h"
#include "tools/operate/output_option.h"
#include "tools/operate/verdict.h"
#include "tools/output/text.h"
#include "tools/output/text_table.h"

namespace quern::tools {
namespace {

TEST(TextTest, EscapesBytesThatAreNotUtf8) {
  EXPECT_EQ(Printable("Zoë 名前"), "Zoë 名前");
  EXPECT_EQ(Printable("\x9b \xc0\x9b \xed\xa0\x80 \xe5\x90"),
            R"(\x9b \xc0\x9b \xed\xa0\x80 \xe5\x90)");
}

TEST(TextTest, IndentsJsonOnlyBetweenItsTokens) {
  EXPECT_EQ(IndentedJson(R"({"a:\"{":[1,{}],"b":"\\"})"), R"({
  "a:\"{": [
    1,
    {}
  ],
  "b": "\\"
})");
}

TEST(TextTest, WrapsAtSpacesAndBetweenCharacters) {
  EXPECT_EQ(Paragraph("> ", "one two three", 9), "> one two\n  three\n");
  EXPECT_EQ(Paragraph("", "名前名", 5), "名前\n名\n");
  EXPECT_EQ(Paragraph("", "名前", 1), "名\n前\n");
}

TEST(TextTest, DurationsHaveAUnitThatFits) {
  std::string texts;
  for (const double ms : {0.0, 0.0123, 0.31, 9.99, 999.9, 59'999.0, 581'000.0, 3.7e6, 1.8e8}) {
    texts += MillisText(ms) + " ";
  }
  EXPECT_EQ(texts, "0ms 12.3us 0.31ms 10ms 1.0s 1m00s 9m41s 1h01m 2d02h ");
}

std::string Formatted(size_t columns) {
  TextTable table({{"NAME"},
                   {"N", TextTable::kNumber},
                   {"NODE", TextTable::kMinor},
                   {"TEXT", TextTable::kProse}});
  table.Add({"名前名", "12", "web-1", "a text of thirty-one characters"});
  table.Add({"a\n", "3", "", "short"});
  return table.Format({.columns = columns});
}

TEST(TextTableTest, AlignsByWidthOnTheScreen) {
  EXPECT_EQ(Formatted(0),
            "NAME     N  NODE   TEXT\n"
            "名前名  12  web-1  a text of thirty-one characters\n"
            "a\\n      3  -      short\n");
}

TEST(TextTableTest, LeavesOutMinorColumnsAndWrapsProse) {
  EXPECT_EQ(Formatted(40),
            "NAME     N  TEXT\n"
            "名前名  12  a text of thirty-one\n"
            "            characters\n"
            "a\\n      3  short\n");
}

TEST(TextTableTest, BecomesBlocksIfNothingElseFits) {
  EXPECT_EQ(Formatted(30),
            "NAME  名前名\nN     12\nNODE  web-1\nTEXT  a text of thirty-one\n      characters\n\n"
            "NAME  a\\n\nN     3\nNODE  -\nTEXT  short\n");
}

TEST(VerdictTest, NamesANodeWhoseNameIsPartOfAWord) {
  Verdict verdict;
  verdict.problems = {
      {.node = "a", .text = "cannot reach it"},
      {.node = "eu/", .text = "the datacenter eu is down", .text_names_node = true}};

  EXPECT_EQ(verdict.ToNagios(),
            "QUERN CRITICAL - a: cannot reach it\nCRITICAL: a: cannot reach it\n"
            "CRITICAL: the datacenter eu is down\n");
}

TEST(OutputOptionTest, TheJsonFlagChoosesJsonUnlessLinesAreAskedFor) {
  using Result = OutputOption::Result;
  const auto format = [](Result result, const std::vector<std::string>& arguments) {
    OutputOption output;
    CommandLine line("list", "");
    output.AddTo(line, result);
    return line.Parse(arguments) ? std::nullopt : std::optional(output.format());
  };

  EXPECT_EQ(format(Result::kRows, {}), OutputFormat::kText);
  EXPECT_EQ(format(Result::kRows, {"--json"}), OutputFormat::kJson);
  EXPECT_EQ(format(Result::kRows, {"--json", "-o", "jsonl"}), OutputFormat::kJsonLines);
  EXPECT_EQ(format(Result::kRows, {"-o", "nagios"}), std::nullopt);
  EXPECT_EQ(format(Result::kVerdict, {"--format", "Nagios"}), OutputFormat::kNagios);
  EXPECT_EQ(format(Result::kVerdict, {"--json", "-o", "nagios"}), OutputFormat::kJson);
}

TEST(HelpPageTest, OptionsDoNotDependOnTheLayoutOfTheHelp) {
  const auto run = [](std::vector<std::string> arguments) {
    std::string range;
    CommandLine line("list", "Lists.\n\nUsage: quern list\n");
    line.Add("--range,-r", "FROM TO", "the rows", &range);
    return line.Parse(std::move(arguments)).value_or(kExitFailure);
  };

  const HelpPage page = HelpPage::Of({"list", "", run});

  EXPECT_EQ(page.usages, std::vector<std::string>{"quern list"});
  ASSERT_NE(page.Find("-r"), nullptr);
  EXPECT_EQ(page.Find("-r")->type, "FROM TO");
  EXPECT_EQ(page.Find("-r")->text, "the rows");
}

}  // namespace
}  // namespace quern::tools
