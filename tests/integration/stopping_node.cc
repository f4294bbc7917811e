// A node with parts that misbehave on request, for stop_test.py. It reports on standard output.

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include <chrono>
#include <iostream>
#include <string>

#include "quern/config.h"
#include "quern/outbox.h"
#include "quern/quern.h"

namespace {

using namespace std::chrono_literals;

void Say(const std::string& line) { std::cout << line + "\n" << std::flush; }

void BlockTheThread() {
  for (;;) pause();
}

struct WorkApi : quern::Protocol<void(std::string)> {
  static constexpr std::string_view kKind = "work";
};
struct AbsentApi : quern::Protocol<quern::Confirmation(quern::Batch<std::string>)> {
  static constexpr std::string_view kKind = "absent";
};

struct Work : quern::Grain<WorkApi> {
  void On(const std::string& what, quern::Context& context) {
    if (what == "sends") {
      state.Send(context.Grain<AbsentApi>("a"), what);
      if (!state.Save().ok()) return;
    }
    if (what == "works" && !context.Sleep(20ms).ok()) return;
    Say("the grain " + what);
    if (what == "blocks") BlockTheThread();
    if (what == "sleeps" || what == "naps") {
      Say("the sleep has ended: " + context.Sleep(what == "naps" ? 2s : 1h).ToString());
    }
  }
  void OnDeactivate(const quern::Status&) override { Say("the grain ends"); }

  quern::StateWithOutbox<int64_t, std::string> state{this};
};

// Asks a grain, to show that the node still serves.
quern::Status Hook(const std::string& what, quern::ClusterNode& node) {
  Say("the hook " + what);
  if (what == "blocks") BlockTheThread();
  if (what == "fails") return absl::InternalError("as requested");
  return node.Grain<WorkApi>("for-hook").Ask(std::string("answers the hook"));
}

}  // namespace

int main(int argc, char** argv) {
  std::string grain;
  std::string hook;
  std::string last_hook;
  std::string loads;
  int tells = 1;
  bool watches = false;
  quern::ClusterNodeOptions options = quern::Configure(
      argc, argv, {.cluster = "stops", .allow_memory_store = true},
      {.flags = {{"grain", &grain, "answers, works, naps, sleeps, blocks or sends"},
                 {"tells", &tells, "How often the grain is told so"},
                 {"hook", &hook, "asks, fails or blocks"},
                 {"last-hook", &last_hook, "blocks"},
                 {"loads", &loads, "for-ever, or is-signalled on its way to RunUntilSignal()"},
                 {"watches", &watches, "Hosts nothing, and reports the first node that leaves"}}});
  if (!watches) options.kinds = {quern::KindOf<Work>()};
  if (grain == "sends") {
    options.kinds.emplace_back([](quern::System& system) { return quern::HostSchedules(system); });
  }
  if (loads.empty()) quern::System::CatchSignals();
  const auto started = quern::ClusterNode::Start(options);
  if (!started.ok()) return Say(started.status().ToString()), 3;
  quern::ClusterNode& node = **started;
  quern::Shutdown& shutdown = node.system().shutdown();
  quern::Status status;
  if (!hook.empty()) {
    status.Update(
        shutdown.On(quern::ShutdownPhase::kBeforeStop, "own", [&] { return Hook(hook, node); }));
  }
  if (!last_hook.empty()) {
    status.Update(shutdown.On(quern::ShutdownPhase::kAfterActorsStop, "last",
                              [&] { return Hook(last_hook, node); }));
  }
  auto leaves = node.system().events().Subscribe<quern::cluster::MemberLeft>().value();
  Say(std::string("started; children ") + (getenv("NOTIFY_SOCKET") ? "would" : "cannot") +
      " notify");
  for (int i = 0; !grain.empty() && i < tells; ++i) (void)node.Grain<WorkApi>("a").Tell(grain);
  if (watches) Say(leaves.Next().value().node + " has left");
  if (loads == "for-ever") BlockTheThread();
  if (loads == "is-signalled") raise(SIGTERM);
  status.Update(node.RunUntilSignal());
  Say("result: " + status.ToString());
  return status.ok() ? 0 : 1;
}
