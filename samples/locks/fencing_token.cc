// A lock with a fencing token. Node a takes the lock and then falls behind: it is out of the cluster when
// its write arrives. The store refuses that write, because it has seen the token of the next holder.

#include <quern/cluster_node.h>
#include <quern/locks.h>
#include <quern/quern.h>

#include <chrono>
#include <iostream>
#include <memory>
#include <string>

using namespace std::chrono_literals;

struct Write {
  quern::FencingToken token;
  std::string text;
};
struct ReportApi : quern::Protocol<std::string(Write)> {
  static constexpr std::string_view kKind = "report";
};

struct Page {
  quern::FenceGate gate;  // saved together with the text
  std::string text;
};

struct Report : quern::Grain<ReportApi> {
  quern::StatusOr<std::string> On(const Write& m) {
    if (quern::Status admitted = page->gate.Admit(m.token); !admitted.ok()) return admitted;
    page->text = m.text;
    return page.SaveThen(page->text);
  }
  quern::State<Page> page{this};
};

std::unique_ptr<quern::ClusterNode> StartNode(const char* name) {
  return quern::ClusterNode::Start({.cluster = "reports",
                                    .kinds = {quern::KindOf<Report>()},
                                    .node = name,
                                    .lease = 5s,
                                    .log = quern::LogLevel::kError})
      .value();
}

int main() {
  const auto a = StartNode("a");
  const auto b = StartNode("b");
  const quern::ClusterLock lock(b->system(), "report");
  const quern::Ref<ReportApi> report = b->Grain<ReportApi>("daily");

  const quern::LockGuard slow = quern::ClusterLock(a->system(), "report").Acquire().value();
  std::cout << "b tries: " << absl::StatusCodeToString(lock.TryAcquire().status().code()) << "\n";

  if (!a->Stop().ok()) return 1;
  std::cout << "a learns: " << slow.status().message() << "\n";

  const quern::LockGuard guard = lock.Acquire({.timeout = 30s}).value();
  std::cout << "b writes: " << report.Ask(Write{guard.token(), "the new figures"}).value() << "\n";
  const quern::Status late = report.Ask(Write{slow.token(), "the old figures"}).status();
  std::cout << "the late write of a: " << absl::StatusCodeToString(late.code()) << "\n";
}
