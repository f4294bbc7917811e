#include "options/values.h"

#include <random>
#include <string>

#include <gtest/gtest.h>

#include "../../../runtime/test_size.h"
#include "config_fuzz.h"
#include "options/setting.h"
#include "options/shown_text.h"
#include "quern/support/url.h"

namespace quern::internal {
namespace {

using namespace std::chrono_literals;

TEST(ValuesTest, TimesAreReadAsPeopleWriteThem) {
  const std::pair<const char*, Duration> cases[] = {{"250ms", 250ms},
                                                    {"1.5 s", 1500ms},
                                                    {"2 minutes", 2min},
                                                    {" 5 Seconds\r\n", 5s},
                                                    {"1h30m", 90min},
                                                    {"1 min 30 s", 90s},
                                                    {".1s", 100ms},
                                                    {"2 days", 48h},
                                                    {"7\xC2\xB5s", 7us},
                                                    {"0", 0s},
                                                    {"NEVER", Duration::max()},
                                                    {"99999999999999999999h", Duration::max()}};
  for (const auto& [text, time] : cases) {
    EXPECT_EQ(ParseDuration(text), time) << text;
    EXPECT_EQ(ParseDuration(FormatDuration(time)), time) << text;
  }
  for (const char* text :
       {"", "20", "s", "-1s", "1,5s", "1.2.3s", ".s", "1 5s", "1m30", "1s1s", "1 month", "1e3s"}) {
    EXPECT_EQ(ParseDuration(text), std::nullopt) << text;
  }
}

TEST(ValuesTest, AShareIsAFractionOrAPercentage) {
  for (const char* text : {"0.01", "1%", " 1 % ", "1e-2"})
    EXPECT_EQ(ParseShare(text), 0.01) << text;
  for (const char* text : {"", "%", "2", "101%", "-0.1", "nan", "0,01"}) {
    EXPECT_EQ(ParseShare(text), std::nullopt) << text;
  }
}

TEST(ShownTextTest, SecretsInUrlsAreHidden) {
  const std::pair<const char*, const char*> cases[] = {
      {"nats://a:4222,b:4222", "nats://a:4222,b:4222"},
      {"nats://web:secret@a:4222,b:4222", "nats://***@a:4222,b:4222"},
      {"nats://u:secret@a, nats://u:secret@b", "nats://***@a, nats://***@b"},
      {"nats://a,nats://secret@b", "nats://a,nats://***@b"},
      {"nats://u:se,c/r@e#t@a", "nats://***@a"},
      {"nats://u:s@ec,ret@a,b", "nats://***@a,b"},
      {"nats://u:sec,r://et@a", "nats://***@a"},
      {"nats://u:sec?ret@a", "nats://***@a"},
      {"u:secret@a", "***@a"},
      {"https://collector/v1?key=secret,more", "https://collector/v1?***"},
      {"https://collector/v1?user=a@b&key=secret", "https://***@"}};
  for (const auto& [url, shown] : cases) EXPECT_EQ(support::HideSecrets(url), shown);
  EXPECT_EQ(support::RemoveSecrets("nats://u:secret@a,u:secret@b"), "nats://a,b");
}

TEST(ShownTextTest, ControlCharactersAndInvalidBytesAreEscaped) {
  EXPECT_EQ(Printable("caf\xC3\xA9\x1B[2J\n\xC2\x9B"), "caf\xC3\xA9\\u001b[2J\\u000a\\u009b");
  EXPECT_EQ(Printable("caf\xE9"), "caf\\xe9");
  EXPECT_LT(Quoted(std::string(10'000, 'a')).size(), 200u);
}

TEST(ConfigFuzzTest, RandomValuesAndFilesKeepTheInvariants) {
  const auto seed = static_cast<uint32_t>(::testing::UnitTest::GetInstance()->random_seed());
  std::cout << "seed " << seed << std::endl;
  std::mt19937 random(seed);
  const std::string_view pieces[] = {" = ",
                                     "=",
                                     "\"",
                                     "'",
                                     "\"\"\"",
                                     "\n",
                                     "\r\n",
                                     "[",
                                     "]",
                                     "{",
                                     "}",
                                     ",",
                                     ".",
                                     "#",
                                     "\\",
                                     " ",
                                     "0",
                                     "15",
                                     "99999999999",
                                     "1.5",
                                     "s",
                                     "min",
                                     "MiB",
                                     "%",
                                     "true",
                                     "nats://",
                                     "u:p@",
                                     "?",
                                     "\x1B",
                                     "\xC3\xA9",
                                     "\xE2\x80\x8B",
                                     "\xFF\xFE",
                                     std::string_view("\0", 1),
                                     "2026-01-01",
                                     "-",
                                     "e"};
  for (int round = 0; round < Rounds(3000, 300); ++round) {
    std::string input;
    for (size_t parts = random() % 9; parts > 0; --parts) {
      if (random() % 6 == 0) input += AllSettings()[random() % AllSettings().size()].key;
      input += pieces[random() % std::size(pieces)];
    }
    FuzzConfig(input);
    FuzzConfig("labels = " + input);
  }
}

}  // namespace
}  // namespace quern::internal
