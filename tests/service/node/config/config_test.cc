#include "quern/config.h"

#include <stdlib.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "options/config_limits.h"
#include "options/listing.h"

namespace quern {
namespace {

using namespace std::chrono_literals;
using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

// Each test runs in a folder of its own, so that messages name the file as "q.toml".
class ConfigTest : public ::testing::Test {
 protected:
  ConfigTest() {
    EXPECT_NE(mkdtemp(folder_.data()), nullptr);
    std::filesystem::current_path(folder_);
  }
  ~ConfigTest() override {
    for (const char* name : variables_) unsetenv(name);
    std::filesystem::current_path(former_);
    std::filesystem::remove_all(folder_);
  }

  void Set(const char* name, const char* value) {
    variables_.push_back(name);
    setenv(name, value, 1);
  }
  static void Write(const std::string& text, const char* path = "q.toml") {
    std::ofstream(path, std::ios::binary) << text;
  }
  StatusOr<Configuration> Run(std::vector<const char*> words) {
    words.insert(words.begin(), "bin/shop");
    return TryConfigure(static_cast<int>(words.size()), words.data(), defaults_, command_line_);
  }
  ClusterNodeOptions Load(const std::string& text) {
    Write(text);
    const StatusOr<Configuration> read = Run({"--config", "q.toml"});
    EXPECT_EQ(read.status(), Status());
    return read.ok() ? read->options : ClusterNodeOptions();
  }
  std::string Refusal(const std::vector<const char*>& words) {
    return std::string(Run(words).status().message());
  }
  static std::string Check(const std::string& text) {
    Write(text);
    return std::string(CheckConfigFile("q.toml").message());
  }
  // Returns "value <- origin" as the admin port shows it.
  static std::string Row(const ClusterNodeOptions& options, std::string_view key) {
    for (const admin::Setting& row : SettingRows(internal::CompleteOptions(options).value())) {
      if (row.key == key) return row.value + " <- " + row.origin;
    }
    return "";
  }

  ClusterNodeOptions defaults_;
  CommandLine command_line_;

 private:
  const std::filesystem::path former_ = std::filesystem::current_path();
  std::string folder_ = ::testing::TempDir() + "quern-config-XXXXXX";
  std::vector<const char*> variables_;
};

TEST_F(ConfigTest, EachLayerOverridesThoseBeforeIt) {
  defaults_ = {.cluster = "program", .data = "program", .region = "program", .zone = "program"};
  Write("data = 'file'\nregion = 'file'\nzone = 'file'\n");
  Set("QUERN_REGION", "variable");
  Set("QUERN_ZONE", "variable");

  const ClusterNodeOptions options = Run({"--zone=flag", "--config", "q.toml"}).value().options;

  EXPECT_EQ(Row(options, "lease"), "20s <- default");
  EXPECT_EQ(Row(options, "cluster"), "program <- program");
  EXPECT_EQ(Row(options, "data"), "file <- q.toml:1");
  EXPECT_EQ(Row(options, "region"), "variable <- QUERN_REGION");
  EXPECT_EQ(Row(options, "zone"), "flag <- --zone");
}

TEST_F(ConfigTest, TheFileIsNamedByAFlagOrAVariableOrAnOption) {
  for (const char* name : {"option", "variable", "flag"}) {
    Write(std::string("zone = '") + name + "'", name);
  }

  defaults_.config_file = "option";
  EXPECT_EQ(Row(defaults_, "zone"), "option <- option:1");
  Set("QUERN_CONFIG", "variable");
  EXPECT_EQ(Row(defaults_, "zone"), "variable <- variable:1");
  EXPECT_EQ(ClusterNode::FromEnvironment(defaults_).value().zone, "variable");
  EXPECT_EQ(Run({"--config=flag"}).value().options.zone, "flag");
}

TEST_F(ConfigTest, AProgramMayChangeTheResult) {
  Set("QUERN_REGION", "variable");
  ClusterNodeOptions options = Load("zone = 'file'");

  options.zone = options.region = "later";

  EXPECT_EQ(Row(options, "zone"), "later <- program");
  EXPECT_EQ(Row(options, "region"), "later <- program");
}

TEST_F(ConfigTest, KeysAndValuesHaveSeveralForms) {
  const ClusterNodeOptions options = Load(R"(
      Lease = "1.5 s"
      stop-timeout = "2 minutes"
      roles = ["web", "a,b"]
      client_rules = "web ask cart, admin * *"
      listen = 7000
      trace_sample = 0.25
      admin_writable = "yes"
      [admin]
      local_socket = false
      [labels]
      gpu = true
      version = 1.10  # no number
      built = 2024-01-15
      [log.levels]
      cart = "debug"
      bank.account = "trace"
      [wire]
      message_bytes_max = "64MiB"
      sockets.acceptors = 2)");

  EXPECT_EQ(options.lease, 1500ms);
  EXPECT_EQ(options.system.stop_timeout, 2min);
  EXPECT_THAT(options.roles, ElementsAre("web", "a,b"));
  EXPECT_THAT(options.client_rules, ElementsAre("web ask cart", "admin * *"));
  EXPECT_EQ(options.listen, "7000");
  EXPECT_EQ(options.trace_sample, 0.25);
  EXPECT_TRUE(options.admin.writable && !options.admin.local_socket);
  EXPECT_THAT(options.labels, ElementsAre("gpu=true", "version=1.10", "built=2024-01-15"));
  EXPECT_THAT(options.log_levels, ElementsAre("cart=debug", "bank.account=trace"));
  EXPECT_EQ(options.wire.message_bytes_max, 64u << 20);
  EXPECT_EQ(options.wire.sockets.acceptors, 2);
}

TEST_F(ConfigTest, FilesAreReadAsEditorsSaveThem) {
  for (const char* bytes :
       {"\xEF\xBB\xBF# a\r\nzone = '\u00E9\U0001F600'\r\n", "# a\rzone = '\u00E9\U0001F600'"}) {
    EXPECT_EQ(Load(bytes).zone, "\u00E9\U0001F600");
  }
  for (const char* empty : {"", "\n", "\xEF\xBB\xBF", "# a", "[admin]"}) {
    EXPECT_EQ(Check(empty), "");
  }
}

TEST_F(ConfigTest, AnotherEncodingIsRefusedWithTheCommandThatConvertsIt) {
  EXPECT_THAT(Check("\nzone = 'caf\xE9'"),
              HasSubstr("q.toml: line 2 is not UTF-8 text; convert the text with `iconv"));
  EXPECT_THAT(Check(std::string("\xFF\xFE#\0", 4)), HasSubstr("q.toml: line 1 is not UTF-8"));
  EXPECT_THAT(Check(std::string("#\0\n\0", 4)), HasSubstr("q.toml: line 1 is not UTF-8"));
}

TEST_F(ConfigTest, TheDataFolderIsReadAsAShellWouldOrIsRefused) {
  Set("SHOP_DISK", "disk");
  const char* const home = getenv("HOME");
  if (home != nullptr) {
    EXPECT_EQ(Load("data = '~/shop'").data, home + std::string("/shop"));
  }
  EXPECT_EQ(Load("data = '${SHOP_DISK}2/a'").data, "disk2/a");
  EXPECT_EQ(Load("data = '$SHOP_DISK'").data, "disk");
  EXPECT_THAT(Check("data = '${SHOP_UNSET}/a'"), HasSubstr("SHOP_UNSET is not set"));
  for (const char* other : {"~ann/a", "${A:-b}", "${A", "${SHOP_DISK}/${B}", "$"})
    EXPECT_THAT(Check("data = '" + std::string(other) + "'"), HasSubstr("write the whole path"));
  EXPECT_THAT(Check("data = ''"), HasSubstr("would lose the state"));
  EXPECT_THAT(Check("data\xC2\xA0= 'a'"), HasSubstr("no-break space"));

  std::filesystem::create_directories("~/shop");
  Write("", "~/shop/state.db");
  EXPECT_THAT(Check("data = '~/shop'"), HasSubstr("write \"./~/shop\""));
  EXPECT_EQ(Load("data = './~/shop'").data, "./~/shop");
}

TEST_F(ConfigTest, ALabelNeedsAKeyAndAValue) {
  EXPECT_THAT(Check("labels = ['gpu']"), HasSubstr("\"gpu\" is not of the form key=value"));
}

TEST_F(ConfigTest, TheListOfMembersIsChecked) {
  EXPECT_EQ(Check("control_plane = 'members://a,b,c'"), "");
  EXPECT_THAT(Check("control_plane = 'members://a,b'"),
              ::testing::AllOf(HasSubstr("q.toml:1"), HasSubstr("the list has 2 nodes")));
  EXPECT_THAT(Check("control_plane = 'members://a=h:7100,b=h:7101,c=h:7102'"),
              HasSubstr("overlap"));
}

TEST_F(ConfigTest, AFileThatCannotBeReadIsAnError) {
  EXPECT_EQ(CheckConfigFile("none.toml"),
            absl::NotFoundError(
                "cannot read the configuration file \"none.toml\": No such file or directory"));
  EXPECT_THAT(Refusal({"--config=."}), HasSubstr("Is a directory"));
  EXPECT_EQ(Check(std::string(internal::kConfigFileBytesMax, '\n')), "");
  EXPECT_THAT(Check(std::string(internal::kConfigFileBytesMax + 1, '\n')), HasSubstr("64 KiB"));
}

TEST_F(ConfigTest, DeepNestingIsAnErrorOfFewLines) {
  std::string dotted;
  while (dotted.size() < internal::kConfigFileBytesMax - 10) dotted += "a.";

  for (const std::string& text : {dotted + "a = 1", "roles = " + std::string(60'000, '[')}) {
    EXPECT_THAT(Check(text), StartsWith("q.toml:1: "));
    EXPECT_LT(Check(text).size(), 600u);
  }
}

TEST_F(ConfigTest, AnUnknownKeyIsRefusedWithASuggestion) {
  EXPECT_EQ(Check("[admin]\n  listn = ':7070'"),
            "q.toml:2: there is no key \"admin.listn\": did you mean admin.listen?\n"
            "  2 |   listn = ..\n"
            "    |   ^");
  EXPECT_THAT(Check("[admin]\nlease = '5s'"), HasSubstr("lease? Write it above the first [table]"));
  EXPECT_THAT(Check("log.level = 'warn'"), HasSubstr("did you mean log?"));
  EXPECT_THAT(Check("token = 'a'"), HasSubstr("admin.token_file? It takes the path of a file"));
  EXPECT_THAT(Check("colour = 1"), HasSubstr("--print-config lists the keys"));
  EXPECT_THAT(Check("admin_listen = ''\nadmin.listen = ''"), HasSubstr("already set in line 1"));
  EXPECT_THAT(Check("config = 'other'"), HasSubstr("cannot name another"));
}

TEST_F(ConfigTest, AWrongValueShowsItsLineWithACaret) {
  EXPECT_EQ(
      Check("# shop\r\n\tlease = 20  # seconds\r\n"),
      "q.toml:2: lease has an invalid value: write a number and ms, s, min or h, for example 20s\n"
      "  2 |  lease = 20\n"
      "    |          ^");
  EXPECT_THAT(Check("lease = 20s"), AllOf(StartsWith("q.toml:1: this is not TOML"),
                                          HasSubstr("with quotes around text and units\n"
                                                    "  1 | lease = 20s\n")));
  for (const char* wrong :
       {"zone = 1.10", "workers = -1", "workers = [1]", "roles = [true]", "zone = 2026-01-01",
        "log_levels = ['cart']", "listen = 'a:b:c d'", "admin.listen = 'a b'",
        "compression = 'zsdt'", "control_plane = 'redis://a'"}) {
    EXPECT_THAT(Check(std::string("\n") + wrong), ContainsRegex("^q.toml:2: .*\n  2 \\| .*\\^$"))
        << wrong;
  }
}

TEST_F(ConfigTest, ASyntaxErrorSaysWhatToWrite) {
  const std::pair<const char*, const char*> cases[] = {
      {"cluster: shop", "write key = "},
      {"zone = \u00E9t\u00E9", "write key = "},
      {"\u0437\u043E\u043D\u0430 = 1", "write key = "},
      {"data = \"C:\\Users\"", "in 'single quotes'"},
      {"data = \"C:\\data\"", "in 'single quotes'"},
      {"zone = \"a\n", "end the text with a quote"},
      {"roles = ['a' 'b']", "write a list as"},
      {"[[+", "write "},
      {"[admin", "the name of a table"},
      {"zone = 'a'\nzone = 'b'", "already set"}};
  for (const auto& [text, advice] : cases) {
    EXPECT_THAT(Check(text), AllOf(HasSubstr("this is not TOML: "), HasSubstr(advice))) << text;
  }
  EXPECT_EQ(Load("zone = \"\"\"\\\n  \u00E9\"\"\"").zone, "\u00E9");
}

TEST_F(ConfigTest, ACheckMissesNothingThatAProgramMaySupply) {
  Set("QUERN_LEASE", "wrong");

  EXPECT_EQ(Check("control_plane = 'nats://a'\ndatacenter = 'west'\nstop_pause = '5min'"), "");
}

TEST_F(ConfigTest, AStartRefusesAPauseThatLeavesTooLittleTime) {
  EXPECT_THAT(std::string(internal::CompleteOptions(Load("stop_pause = '31s'")).status().message()),
              StartsWith("q.toml:1: stop_pause (QUERN_STOP_PAUSE): it may be at most half of"));
}

TEST_F(ConfigTest, AStartRefusesANegativePause) {
  ClusterNodeOptions options;
  options.stop_pause = -1s;

  EXPECT_THAT(std::string(internal::CompleteOptions(options).status().message()),
              StartsWith("stop_pause (QUERN_STOP_PAUSE) is below zero"));
}

TEST_F(ConfigTest, NoErrorShowsASecret) {
  for (const char* text :
       {"control_plane = nats://u:hunter2@a", "control_plane = \"nats://u:hunter2",
        "control_plane = 'redis://u:hunter2@a'", "control_plane = 'hunter2@a'",
        "control_plane = ['nats://a', 'nats://u:hunter2@b']", "control_plane = \"u:hunter2\\q@a\"",
        "control_plane = \"\"\"\nredis://u:hunter2@a\"\"\"", "control_plain = 'nats://u:hunter2@a'",
        "listen = 'ws://u:hunter2@a b'", "password = 'hunter2'", "password = hunter2",
        "token = truehunter2", "admin = {token = 'hunter2', listen = true}",
        "admin = {listen = true, token = 'hunter2'}", "lease = 1 # hunter2",
        "hunter2==", "lease = 5s # hunter2"}) {
    EXPECT_THAT(Check(text), AllOf(StartsWith("q.toml:"), Not(HasSubstr("hunter")))) << text;
  }
  for (const char* word : {"--admin-token=hunter2", "--lease=nats://u:hunter2@a", "token=hunter2",
                           "nats://u:hunter2@a", "--control-plane=redis://u:hunter2@a"}) {
    EXPECT_THAT(Refusal({word}), AllOf(Not(""), Not(HasSubstr("hunter")))) << word;
  }
}

TEST_F(ConfigTest, NoListingShowsASecret) {
  defaults_ = {.cluster = "shop", .control_plane = "nats://u:hunter2@a"};
  Write("hunter2", "token@1");
  Set("QUERN_OTLP_ENDPOINT", "https://collector/v1?key=hunter2");
  Set("QUERN_ADMIN_TOKEN_FILE", "token@1");

  EXPECT_THAT(Run({"--print-config"}).value().output,
              AllOf(Not(HasSubstr("hunter")), HasSubstr("admin.token_file = \"token@1\""),
                    ContainsRegex("control_plane = \"nats://a\" +# program, without its secrets")));
  EXPECT_THAT(Run({"--help"}).value().output, Not(HasSubstr("hunter")));
  EXPECT_EQ(Row(defaults_, "control_plane"), "nats://***@a <- program");
  EXPECT_EQ(Row(defaults_, "otlp_endpoint"), "https://collector/v1?*** <- QUERN_OTLP_ENDPOINT");
}

TEST_F(ConfigTest, ThePrintedConfigurationCanBeLoadedAgain) {
  defaults_.roles = {"a,b", "say \"hi\"\n\\"};
  defaults_.min_members_timeout = Duration::max();
  Set("QUERN_LEASE", "1 min 30 s");
  const Configuration first =
      Run({"--print-config", "--trace-sample=1%", "--node-bytes-max=1.5GiB", "--no-batching"})
          .value();
  defaults_ = {.read_environment = false};

  const ClusterNodeOptions second = Load(first.output);

  EXPECT_THAT(first.output, ContainsRegex("\nlease = \"90s\" +# QUERN_LEASE\n"));
  for (const internal::Setting& setting : internal::AllSettings().subspan(1)) {
    EXPECT_TRUE(setting.access.get(second) == setting.access.get(first.options)) << setting.key;
    EXPECT_THAT(Row(second, setting.key), HasSubstr(" <- q.toml:"));
  }
}

TEST_F(ConfigTest, AValueThatOnlyAProgramCanSetIsPrintedAsAComment) {
  defaults_.gossip.timing.gossip_fanout = 7;

  const std::string printed = Run({"--print-config"}).value().output;

  EXPECT_THAT(printed, HasSubstr("\n# gossip.profile = \"custom\""));
  EXPECT_EQ(Check(printed), "");
}

TEST_F(ConfigTest, FlagsHaveSeveralForms) {
  const ClusterNodeOptions options =
      Run({"--lease", "1s", "--lease=250 s", "--admin.writable", "--insecure", "no",
           "--no-admin-local-socket", "--roles", "a,b", "--roles=c", "--stop_pause", "2s"})
          .value()
          .options;

  EXPECT_EQ(options.lease, 250s);
  EXPECT_TRUE(options.admin.writable && !options.insecure && !options.admin.local_socket);
  EXPECT_THAT(options.roles, ElementsAre("a", "b", "c"));
  EXPECT_EQ(options.stop_pause, 2s);
}

TEST_F(ConfigTest, AWrongFlagIsRefusedWithAdvice) {
  EXPECT_EQ(Refusal({"--listn=a"}), "there is no flag \"--listn\": did you mean --listen?");
  EXPECT_EQ(Refusal({"-lease", "5s"}), "there is no flag \"-lease\": did you mean --lease?");
  EXPECT_EQ(Refusal({"--colour"}), "there is no flag \"--colour\": --help lists the flags");
  EXPECT_THAT(Refusal({"--print-confg"}), HasSubstr("did you mean --print-config?"));
  EXPECT_EQ(Refusal({"--node", "--insecure"}), "--node needs a value: write --node=VALUE");
  EXPECT_EQ(Refusal({"--no-insecure=yes"}), "--no-insecure takes no value");
  EXPECT_EQ(Refusal({"--replicas", "-1"}), "--replicas is \"-1\": write a whole number from 0");
  EXPECT_THAT(Refusal({"--otlp-endpoint", "grpc://a:4317"}), HasSubstr("must be http or https"));
  EXPECT_THAT(Refusal({"web-1"}), HasSubstr("this program takes no arguments"));
}

TEST_F(ConfigTest, AProgramHasFlagsAndArgumentsOfItsOwn) {
  int port = 8080;
  bool fast = false;
  Duration think = 1s;
  std::string zone;
  std::vector<std::string> hosts = {"default"};
  std::vector<std::string> files;
  command_line_ = {.flags = {{"port", &port},
                             {"fast", &fast},
                             {"think-time", &think},
                             {"zone", &zone},
                             {"host", &hosts}},
                   .arguments = &files};

  const auto read = Run({"a", "--port", "80", "--fast", "1", "--think-time=2 min", "--zone=mine",
                         "--host=x", "--host=y", "--node=n", "-", "--", "--help"});

  ASSERT_EQ(read.status(), Status());
  EXPECT_TRUE(port == 80 && fast && think == 2min && zone == "mine");
  EXPECT_THAT(hosts, ElementsAre("x", "y"));
  EXPECT_THAT(files, ElementsAre("a", "1", "-", "--help"));
  EXPECT_EQ(read->options.node + read->options.zone + read->output, "n");
  EXPECT_EQ(Refusal({"--port=http"}), "--port is \"http\": write a whole number");
}

TEST_F(ConfigTest, UnknownFlagsCanBeLeftToAnotherParser) {
  std::vector<std::string> rest;
  command_line_ = {.arguments = &rest, .keep_unknown_flags = true};

  EXPECT_EQ(Run({"-v", "--port", "80", "--node", "n", "--", "-x"}).value().options.node, "n");
  EXPECT_THAT(rest, ElementsAre("-v", "--port", "80", "--", "-x"));
}

TEST_F(ConfigTest, HelpListsEachFlagWhateverElseIsWrong) {
  int port = 8080;
  command_line_ = {.about = "Sells tea.", .flags = {{"port", &port, "Port of the shop"}}};
  defaults_.lease = 7s;
  Set("QUERN_LEASE", "wrong");

  const std::string help = Run({"--wrong", "-h"}).value().output;

  EXPECT_THAT(help, StartsWith("Sells tea.\n\nUsage: shop [FLAGS]\n"));
  EXPECT_THAT(help, ContainsRegex("--port N +Port of the shop \\(default: 8080\\)"));
  EXPECT_THAT(help, ContainsRegex("--lease TIME +[A-Za-z ]+\\(default: 7s\\)"));
  for (const internal::Setting& setting : internal::AllSettings()) {
    EXPECT_THAT(help, ContainsRegex("\n  --(.no-.)?" + setting.flag().substr(2) + "[ \n]"));
  }
}

}  // namespace
}  // namespace quern
