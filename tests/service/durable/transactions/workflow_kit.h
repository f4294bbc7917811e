// A cluster in virtual time that hosts a workflow whose code each test brings. The parameter of a test chooses a store
// with rows, or one without.

#ifndef QUERN_TESTS_TRANSACTIONS_WORKFLOW_KIT_H_
#define QUERN_TESTS_TRANSACTIONS_WORKFLOW_KIT_H_

#include <cstdlib>
#include <set>

#include <gmock/gmock.h>

#include "bank.h"
#include "quern/fetch.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"
#include "quern/testing/test_cluster.h"
#include "quern/workflow.h"

namespace quern::bank_test::workflows {

using Code = absl::StatusCode;
using ::testing::HasSubstr;
using testing::IsOk;
using testing::IsOkAndHolds;
using testing::StatusIs;

struct Begin {
  int round = 0;
};
struct Vote {
  std::string word = {};
};
struct ScriptApi : WorkflowApi<std::string(Begin), Vote> {
  static constexpr std::string_view kKind = "script";
};
using Text = StatusOr<std::string>;
using Lines = std::function<Text(int round, Flow&)>;

struct Script : Workflow<ScriptApi> {
  explicit Script(const Lines* code) : lines(*code) {}
  Text Run(const Begin& begin, Flow& flow) const { return lines(begin.round, flow); }

  Lines lines;
};

struct PurseApi : Protocol<int(Book)> {
  static constexpr std::string_view kKind = "purse";
};
// The parameters make the releases of a program.
template <typename Cents, uint32_t kVersion = 1>
struct Purse : Grain<PurseApi> {
  struct Content {
    Cents cents = 0;
  };
  StatusOr<int> On(const Book&) { return content.SaveThen(static_cast<int>(++content->cents)); }

  State<Content> content{this, kVersion};
};

class WorkflowTest : public ::testing::TestWithParam<bool> {
 protected:
  WorkflowTest() { Open({}); }

  void Open(std::vector<std::string> datacenters, int nodes = 1) {
    const auto configure = [this](int, ClusterNodeOptions& node) {
      node.log = std::getenv("QUERN_SIM_LOG") != nullptr ? LogLevel::kDebug : LogLevel::kOff;
      if (GetParam())
        (node.datacenter.empty() ? node.state_store : node.global_state_store) = "postgres://";
      if (!node.datacenter.empty()) node.home = [](const GrainId&) { return "us"; };
      node.kinds = {
          FetchWith({.stub = [this](const FetchRequest& request) { return serve_(request); }}),
          WorkflowKind<Script>({.version = version_}, &lines_),
          KindOf<Account>({.transactional = true}), purse_, SchedulesKind()};
      node.kinds.append_range(kinds_);
    };
    cluster_.reset();
    cluster_ = std::make_unique<testing::TestCluster>(testing::TestClusterOptions{
        .nodes = nodes, .configure = configure, .datacenters = std::move(datacenters)});
  }

  template <typename M>
  auto Ask(M message) {
    return cluster_->system(0).Grain<ScriptApi>("w").Ask(std::move(message), 10min);
  }
  WorkflowInfo Info() { return Ask(DescribeWorkflow{}).value(); }

  void Start(Lines lines) {
    lines_ = std::move(lines);
    ASSERT_THAT(Ask(Begin{}), IsOk());
    cluster_->RunFor(100ms);
  }
  void Restart() {
    cluster_->Restart(0);
    ASSERT_THAT(cluster_->Settle(), IsOk());
  }
  void Jump(Duration ahead) {
    for (int node = 0; node < cluster_->size(); ++node) cluster_->ShiftWallClock(node, ahead);
    cluster_->RunFor(2min);
  }

  Text Step(Flow& flow, const std::string& name) {
    return flow.Step(name, [&](const Attempt&) { return ran_ += name; });
  }
  // Each letter is a step, "?" waits for a vote, and "." sleeps for 30 days.
  Lines Letters(const std::string& letters) {
    return [=, this](int, Flow& flow) -> Text {
      std::string result;
      for (const char letter : letters) {
        if (letter == '?') {
          result += flow.Await<Vote>("vote", 1h).value_or(Vote{"-"}).word;
        } else {
          (letter == '.' ? flow.Sleep("rest", 720h) : Step(flow, {letter}).status()).IgnoreError();
        }
      }
      return result;
    };
  }

  std::string ran_;
  std::multiset<std::string> keys_;
  uint32_t version_ = 1;
  HostedKind purse_ = KindOf<Purse<int, 2>>({.transactional = true});
  std::vector<HostedKind> kinds_;
  Lines lines_;
  std::function<StatusOr<FetchResponse>(const FetchRequest&)> serve_;
  std::unique_ptr<testing::TestCluster> cluster_;
};

inline std::string NameOfStore(const ::testing::TestParamInfo<bool>& store) {
  return store.param ? "Database" : "ControlPlane";
}

}  // namespace quern::bank_test::workflows

#endif  // QUERN_TESTS_TRANSACTIONS_WORKFLOW_KIT_H_
