#include "tools/project/project_files.h"

#include <utility>

#include <absl/strings/str_replace.h>

#include "quern/version.h"

namespace quern::tools {
namespace {

constexpr char kCMakeLists[] = R"file(cmake_minimum_required(VERSION 4.4)
project(@NAME@ CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # saves time as long as the project has no modules

find_package(quern @VERSION@ REQUIRED)

add_executable(@NAME@ main.cc)
target_link_libraries(@NAME@ PRIVATE quern::node)

enable_testing()
find_package(GTest)
if(GTest_FOUND)
  add_executable(@NAME@_test @TEST@)
  target_link_libraries(@NAME@_test PRIVATE quern::node_testing GTest::gmock GTest::gtest_main)
  add_test(NAME @NAME@_test COMMAND @NAME@_test)
else()
  message(WARNING "The test is left out, because GoogleTest is not installed (Debian: libgtest-dev libgmock-dev)")
endif()
)file";

constexpr char kPresets[] = R"file({
  "version": 6,
  "configurePresets": [
    {
      "name": "dev",
      "generator": "Ninja",
      "binaryDir": "${sourceDir}/build",
      "cacheVariables": {"CMAKE_BUILD_TYPE": "Debug", "CMAKE_EXPORT_COMPILE_COMMANDS": "ON"}
    }
  ],
  "buildPresets": [{"name": "dev", "configurePreset": "dev"}],
  "testPresets": [{"name": "dev", "configurePreset": "dev", "output": {"outputOnFailure": true}}]
}
)file";

constexpr char kGreeter[] = R"file(#pragma once

#include <quern/quern.h>

#include <cstdint>
#include <string>
#include <string_view>

// Any plain struct is a message.
struct Greet {
  std::string greeting = "Hello";
};
struct Count {};

// The protocol lists what is sent and what comes back.
struct GreeterApi : quern::Protocol<std::string(Greet), int64_t(Count)> {
  static constexpr std::string_view kKind = "greeter";
};

// The state is a struct, so that a later release can add fields.
struct Greetings {
  int64_t count = 0;
};

// There is one greeter per key. The first message activates it on some node, and its state outlives
// that node.
class Greeter : public quern::Grain<GreeterApi> {
 public:
  quern::StatusOr<std::string> On(const Greet& m) {
    return greetings_.Update([&](Greetings& greetings) {
      ++greetings.count;
      return m.greeting + ", " + key() + "!";
    });
  }
  int64_t On(const Count&) { return greetings_->count; }

 private:
  quern::State<Greetings> greetings_{this};
};
)file";

constexpr char kMain[] = R"file(#include <quern/cluster_node.h>
#include <quern/config.h>

#include <iostream>

#include "greeter.h"

int main(int argc, char** argv) {
  // A file, QUERN_* variables and flags override these options; --help lists them.
  auto node = quern::ClusterNode::Start(quern::Configure(
      argc, argv,
      {.cluster = "@NAME@", .data = "@NAME@-data", .kinds = {quern::KindOf<Greeter>()}}));
  if (!node.ok()) {
    std::cerr << node.status().message() << "\n";
    return 1;
  }

  const quern::StatusOr<std::string> reply = (*node)->Grain<GreeterApi>("world").Ask(Greet{});
  std::cout << (reply.ok() ? *reply : reply.status().ToString()) << std::endl;

  return (*node)->RunUntilSignal().ok() ? 0 : 1;  // until Ctrl-C
}
)file";

constexpr char kTest[] = R"file(#include "greeter.h"

#include <gtest/gtest.h>
#include <quern/testing/test_cluster.h>

// A TestCluster simulates its nodes on this thread, in virtual time.
TEST(GreeterTest, KeepsItsCountWhenItsNodeCrashes) {
  quern::testing::TestCluster cluster({.nodes = 3, .kinds = {quern::KindOf<Greeter>()}});
  EXPECT_EQ(cluster.system(0).Grain<GreeterApi>("Ada").Ask(Greet{}).value(), "Hello, Ada!");

  const int host = cluster.NodeOf({"greeter", "Ada"}).value();
  cluster.Crash(host);
  ASSERT_TRUE(cluster.Settle().ok());

  EXPECT_EQ(cluster.system((host + 1) % 3).Grain<GreeterApi>("Ada").Ask(Count{}).value(), 1);
}
)file";

constexpr char kReadme[] = R"file(# @NAME@

A node of a Quern cluster with one kind of grain, which is in `greeter.h`. It keeps their state in the folder `@NAME@-data`.

```sh
cmake --preset dev    # add -DCMAKE_PREFIX_PATH=FOLDER if Quern is installed in an unusual place
cmake --build --preset dev
ctest --preset dev
QUERN_ADMIN_WRITABLE=yes build/@NAME@
```

While it runs, in another terminal:

```sh
quern ask greeter/Ada Greet '{"greeting": "Good morning"}' --cluster @NAME@
quern grains --cluster @NAME@
```

With `QUERN_CONTROL_PLANE=local`, all processes that you start on this machine form one cluster. That needs `nats-server`.
)file";

constexpr char kPageRule[] = R"file(
# The program contains its page.
add_custom_command(
  OUTPUT page.h
  COMMAND ${CMAKE_COMMAND} -Dinput=${PROJECT_SOURCE_DIR}/page.html -Doutput=page.h -P ${PROJECT_SOURCE_DIR}/embed.cmake
  DEPENDS page.html embed.cmake
  VERBATIM)
target_sources(@NAME@ PRIVATE ${PROJECT_BINARY_DIR}/page.h)
target_include_directories(@NAME@ PRIVATE ${PROJECT_BINARY_DIR})
)file";

// The sections of the sample's own README follow.
constexpr char kServiceReadme[] = R"file(# @NAME@

A shop on Quern, to be changed into your service. Its state is in SQLite, in the folder `@NAME@-data`.

```sh
cmake --preset dev    # add -DCMAKE_PREFIX_PATH=FOLDER if Quern is installed in an unusual place
cmake --build --preset dev
ctest --preset dev
build/@NAME@          # then open http://localhost:8080
```
)file";

// Adds the files that every project has, and fills in its name.
std::vector<ProjectFile> Completed(std::vector<ProjectFile> files, const std::string& project,
                                   const std::string& test) {
  files.push_back({"CMakePresets.json", kPresets});
  const std::string version =
      std::to_string(QUERN_VERSION_MAJOR) + "." + std::to_string(QUERN_VERSION_MINOR);
  for (ProjectFile& file : files) {
    absl::StrReplaceAll({{"@NAME@", project}, {"@TEST@", test}, {"@VERSION@", version}},
                        &file.text);
  }
  return files;
}

}  // namespace

std::vector<ProjectFile> ProjectFiles(const std::string& project) {
  return Completed({{"CMakeLists.txt", kCMakeLists},
                    {"greeter.h", kGreeter},
                    {"greeter_test.cc", kTest},
                    {"main.cc", kMain},
                    {"README.md", kReadme},
                    {".gitignore", "/build/\n/@NAME@-data/\n"}},
                   project, "greeter_test.cc");
}

std::vector<ProjectFile> ServiceFiles(const std::string& project) {
  std::vector<ProjectFile> files = ShopFiles();
  for (ProjectFile& file : files) {
    if (file.name == "README.md") {
      file.text.replace(0, file.text.find("\n## "), kServiceReadme);
    }
    absl::StrReplaceAll({{R"(.cluster = "market")", R"(.cluster = "@NAME@")"},
                         {R"("market-data")", R"("@NAME@-data")"},
                         {"build/release/samples/market/market", "build/@NAME@"},
                         {"QUERN_SAMPLES_MARKET_", "SHOP_"}},
                        &file.text);
  }
  files.push_back(
      {"CMakeLists.txt",
       absl::StrReplaceAll(kCMakeLists, {{"PRIVATE ", "PRIVATE quern::fetch "}}) + kPageRule});
  files.push_back({".gitignore", "/build/\n/@NAME@-data/\n"});
  return Completed(std::move(files), project, "shop_test.cc");
}

}  // namespace quern::tools
