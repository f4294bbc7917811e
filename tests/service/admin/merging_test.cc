// Tests the pure parts of answers for a whole cluster, at sizes that real processes do not reach here.

#include <string>
#include <vector>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/fields.h"
#include "front/json_api.h"
#include "methods/member_servers.h"
#include "methods/method.h"
#include "methods/wait_graph.h"
#include "quern/runtime/random.h"
#include "request_fuzz.h"
#include "text/text.h"

namespace quern::admin {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

v1::Wait& AddWait(WaitRows& rows, const std::string& node, const std::string& target,
                  const std::string& other_node, const std::string& other) {
  v1::Wait& row = *rows.Add();
  row.set_node(node);
  row.set_target(target);
  row.set_waits_for_node(other_node);
  row.set_waits_for(other);
  row.set_waited_ms(1000);
  row.set_blocks(true);
  return row;
}

std::vector<std::string> CyclesOf(WaitRows& rows) {
  std::vector<std::string> cycles;
  for (const v1::Cycle& cycle : MarkCycles(rows))
    cycles.push_back(absl::StrJoin(cycle.targets(), " "));
  return cycles;
}

TEST(WaitGraphTest, ACycleExcludesTheWaitsThatLeadToIt) {
  WaitRows rows;
  AddWait(rows, "a", "cart/0", "", "cart/1");
  AddWait(rows, "b", "cart/1", "a", "/stock");
  AddWait(rows, "a", "/stock", "", "cart/1");
  AddWait(rows, "b", "/stock", "", "cart/0");

  EXPECT_THAT(CyclesOf(rows), ElementsAre("cart/1 /stock"));
  EXPECT_FALSE(rows[0].in_cycle() || rows[3].in_cycle());
}

TEST(WaitGraphTest, ShortAndReentrantWaitsAreNoDeadlock) {
  WaitRows rows;
  AddWait(rows, "a", "cart/1", "", "cart/2").set_waited_ms(10);
  AddWait(rows, "a", "cart/2", "", "cart/1");
  AddWait(rows, "a", "cart/3", "", "cart/4").set_blocks(false);
  AddWait(rows, "a", "cart/4", "", "cart/3");

  EXPECT_THAT(CyclesOf(rows), ElementsAre());
}

TEST(MethodsTest, EachRpcHasAMethod) {
  const google::protobuf::ServiceDescriptor& service = *kOverview.descriptor().service();

  ASSERT_EQ(static_cast<int>(Methods().size()), service.method_count());
  for (const Method* method : Methods()) {
    EXPECT_EQ(Methods()[static_cast<size_t>(method->descriptor().index())], method) << method->name;
    EXPECT_EQ(method->reduce != nullptr, method->reach == Method::Reach::kAllNodes) << method->name;
  }
}

TEST(MergingTest, TheOverviewOfFiveThousandNodesIsOnePage) {
  v1::OverviewRequest request;
  request.set_limit(200);
  v1::OverviewResponse merged;
  for (int i = 0; i < 5'000; ++i) {
    v1::OverviewResponse part;
    part.add_nodes()->set_name(absl::StrCat(10'000 + i));
    part.mutable_nodes(0)->add_labels(std::string(2'000, 'x'));
    part.mutable_total()->set_grains(3);
    part.set_cost_ms(i % 7);
    part.add_problems()->set_text(absl::StrCat(i % 1'000));
    AddUnanswered(part, std::string(255, 'n'), absl::UnavailableError(std::string(10'000, 'w')));
    MergeResponse(part, merged);
  }

  kOverview.reduce(request, merged);
  const http::HttpResponse page = PageResponse(kOverview, request, merged);

  EXPECT_EQ(page.status, 200U);
  EXPECT_LE(page.body.size(), kAnswerBytesMax);
  EXPECT_EQ(merged.next(), absl::StrCat(10'000 + merged.nodes_size() - 1));
  EXPECT_EQ(merged.total().grains(), 15'000);
  EXPECT_EQ(merged.cost_ms(), 6);
  EXPECT_THAT(page.body, HasSubstr("4900 more have not answered"));
}

TEST(RequestFuzzTest, MutatedRequestsAreReadOrRefused) {
  const std::vector<std::string> samples = {
      "node=a%2Fb&limit=7&after=%C3%A4+x&children_only",
      R"({"node": "\ud83d\ude00", "timeout_ms": 1e3, "target": "a/b", "headers": {"k": "v"}})",
      R"({"a": "\u0000", "b": "-7", "c": {"k": "NaN"}, "d": {"option2": "1.5s"}, "e": [{"e": [{}]}, null]})"};
  const auto random = SeededRandom(1);
  for (int round = 0; round < 10'000; ++round) {
    std::string input = samples[random->Next() % samples.size()];
    for (uint64_t edits = random->Next() % 4; edits > 0; --edits) {
      const std::string part = random->Next() % 2 == 0
                                   ? std::string(1, static_cast<char>(random->Next()))
                                   : input.substr(random->Next() % input.size(), 6);
      input.replace(random->Next() % input.size(), random->Next() % 3, part);
    }
    FuzzRequests(static_cast<char>(random->Next()) + input);
  }
}

TEST(TextTest, ACutTextStaysUtf8) {
  EXPECT_EQ(http::CleanText("ääää", 8), "ääää");
  EXPECT_EQ(http::CleanText("äääää", 8), "ää...");
  EXPECT_EQ(http::CleanText("a\xc3", 8), "a?");
}

TEST(MemberServersTest, NamesTheListedNodesThatAreNotUp) {
  const auto missing = [](const std::string& url) {
    return absl::StrJoin(MissingServers(url, [](const std::string& n) { return n == "b"; }), " ");
  };

  EXPECT_EQ(missing("members://a=127.0.0.1:7100,b=127.0.0.1:7102,c=[::1]:7104"), "a c");
  EXPECT_EQ(missing("Members://web-1:7100, b, [fd00::3]/"), "web-1 fd00::3");
  EXPECT_EQ(missing("nats://a,b,c"), "");
}

TEST(MethodTest, TheDefaultTimeoutComesFromTheOptionOfItsRpc) {
  EXPECT_EQ(http::Milliseconds(kAsk.default_timeout()), 5000);
  EXPECT_EQ(http::Milliseconds(kStack.default_timeout()), 2000);
  EXPECT_EQ(kOverview.default_timeout(), kAnswerTimeDefault);
}

}  // namespace
}  // namespace quern::admin
