#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "options/listing.h"
#include "quern/config.h"

namespace quern {
namespace {

using namespace std::chrono_literals;
using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

class AppSettingsTest : public ::testing::Test {
 protected:
  ~AppSettingsTest() override {
    for (const char* name : variables_) unsetenv(name);
    std::filesystem::remove(file_);
  }

  void Set(const char* name, const char* value) {
    variables_.push_back(name);
    setenv(name, value, 1);
  }
  StatusOr<Configuration> Run(const std::string& toml, std::vector<const char*> words = {}) {
    std::ofstream(file_) << toml;
    words.insert(words.begin(), {"shop", "--config", file_.c_str()});
    return TryConfigure(static_cast<int>(words.size()), words.data(), defaults_);
  }
  std::string Refusal(const std::string& toml, const std::vector<const char*>& words = {}) {
    return std::string(Run(toml, words).status().message());
  }
  std::string Values() const {
    return absl::StrCat(currency_, " ", seats_, " ", open_, " ", hold_ / 1s, " ", vat_, " ",
                        absl::StrJoin(admins_, "+"));
  }

  const std::string file_ = absl::StrCat(::testing::TempDir(), "app_settings_", getpid(), ".toml");
  std::string currency_ = "EUR";
  int seats_ = 10;
  bool open_ = true;
  Duration hold_ = 5s;
  double vat_ = 0.2;
  std::vector<std::string> admins_;
  std::string key_;
  ClusterNodeOptions defaults_{
      .app_settings = {{"currency", &currency_, "Currency of all prices"},
                       {"seats", &seats_},
                       {"open", &open_},
                       {"hold_for", &hold_},
                       {"vat", &vat_},
                       {"admins", &admins_},
                       {.name = "bank.key", .value = &key_, .secret = true}}};
  std::vector<const char*> variables_;
};

TEST_F(AppSettingsTest, AFlagOverridesAVariableWhichOverridesTheFile) {
  Set("QUERN_APP_SEATS", "30");
  Set("QUERN_APP_HOLD_FOR", "2 minutes");

  const auto read = Run(R"([app]
version = "2.4"
currency = "CHF"
seats = 20
hold_for = "1min"
vat = 0.081
admins = ["ann", "bo, jr"]
bank.key = "hunter2")",
                        {"--app-seats=40", "--no-app-open"});

  ASSERT_EQ(read.status(), Status());
  EXPECT_EQ(Values(), "CHF 40 0 120 0.081 ann+bo, jr");
  EXPECT_EQ(key_, "hunter2");
  EXPECT_EQ(read->options.app_version, "2.4");
}

TEST_F(AppSettingsTest, StartReadsThemWithoutConfigure) {
  Set("QUERN_APP_CURRENCY", "NOK");
  Set("QUERN_HTTP_LISTEN", "127.0.0.1:0");
  defaults_.log = LogLevel::kOff;

  const auto node = ClusterNode::Start(defaults_);

  ASSERT_EQ(node.status(), Status());
  EXPECT_EQ(currency_, "NOK");
  EXPECT_EQ((*node)->http_address(), "");  // the program exposes nothing
}

TEST_F(AppSettingsTest, WrongNamesAndValuesAreRefusedWithAdvice) {
  EXPECT_THAT(Refusal("[app]\ncurency = 'CHF'"), HasSubstr("did you mean app.currency?"));
  EXPECT_THAT(Refusal("seats = 1"), HasSubstr("did you mean app.seats?"));
  EXPECT_THAT(Refusal("", {"--seats=1"}), HasSubstr("did you mean --app-seats?"));
  EXPECT_THAT(Refusal("app.hold_for = 20"), HasSubstr(":1: app.hold_for has an invalid value"));
  EXPECT_THAT(Refusal("app.seats = [1]"), HasSubstr("write a whole number"));
  EXPECT_THAT(Refusal("", {"--app-seats=5000000000"}), HasSubstr("write a whole number"));
  Set("QUERN_APP_SEETS", "1");
  EXPECT_THAT(Refusal(""), HasSubstr("did you mean QUERN_APP_SEATS?"));
}

TEST_F(AppSettingsTest, ASecretIsNeverShown) {
  const std::string printed = Run("app.bank.key = 'hunter2'", {"--print-config"})->output;
  const std::string help = Run("", {"--help"})->output;
  std::string rows;
  for (const admin::Setting& row : SettingRows(internal::CompleteOptions(defaults_).value()))
    rows += row.key + "=" + row.value + " ";

  EXPECT_EQ(key_, "hunter2");
  EXPECT_THAT(printed, AllOf(HasSubstr("\n# app.bank.key = \"***\""), Not(HasSubstr("hunter"))));
  EXPECT_THAT(help,
              AllOf(ContainsRegex("--app-currency TEXT +Currency of all prices .default: EUR"),
                    HasSubstr("--app-bank-key"), Not(HasSubstr("hunter"))));
  EXPECT_THAT(rows, HasSubstr("app.bank.key=*** "));
  for (const char* toml : {"app.bank.key = ['271828']", "app.bank.key = x271828",
                           "app.bank.kye = '271828'", "[app.bank]\nkey = \"271828"}) {
    EXPECT_THAT(Refusal(toml), AllOf(HasSubstr("^"), Not(HasSubstr("271828"))));
  }
}

TEST_F(AppSettingsTest, ThePrintedFileNamesOriginsAndLoadsAgain) {
  const std::string printed =
      Run("", {"--app-vat=0.07", "--app-admins=a", "--app-admins=b", "--print-config"})->output;
  vat_ = 0;
  admins_.clear();

  ASSERT_EQ(Run(printed).status(), Status());

  EXPECT_EQ(Values(), "EUR 10 1 5 0.07 a+b");
  EXPECT_THAT(printed, AllOf(ContainsRegex("app.vat = 0.07 +# --app-vat\n"),
                             ContainsRegex("app.seats = 10 +# default\n")));
  EXPECT_EQ(CheckConfigFile(file_), Status());
}

TEST_F(AppSettingsTest, AWrongDeclarationIsRefused) {
  const auto refusal = [&](const AppSetting& wrong) {
    defaults_.app_settings = {{"hold_for", &hold_}, wrong};
    return Refusal("", {"--help"});
  };

  EXPECT_THAT(refusal({"a b", &seats_}), HasSubstr("needs a name"));
  EXPECT_THAT(refusal({"Hold-For", &seats_}), HasSubstr("is declared twice"));
  EXPECT_THAT(refusal({"hold_for.x", &seats_}), HasSubstr("is also the table"));
  EXPECT_THAT(refusal({"version", &key_}), HasSubstr("app_version"));
  EXPECT_THAT(refusal({"pin", &seats_, "", true}), HasSubstr("must be a std::string"));
  EXPECT_THAT(refusal({"pin", static_cast<int*>(nullptr)}), HasSubstr("has no variable"));
}

}  // namespace
}  // namespace quern
