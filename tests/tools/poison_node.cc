// A node whose grains end their process while the file "fault" exists in QUERN_POISON_FOLDER. That file has two
// words: the place of the fault, and its manner. Without a fault, each place appends its name to the file "passed".

#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <optional>
#include <string>
#include <string_view>

#include "quern/channels.h"
#include "quern/cluster_node.h"
#include "quern/named_actors.h"
#include "quern/outbox.h"
#include "quern/quern.h"
#include "quern/runtime/offload.h"
#include "quern/schedules.h"
#include "quern/topics.h"
#include "quern/workflow.h"

namespace poison {

using namespace std::chrono_literals;

std::string PathOf(std::string_view name) {
  return std::string(std::getenv("QUERN_POISON_FOLDER")).append("/").append(name);
}

int Recurse(volatile int* depth) {
  volatile int next = *depth + 1;
  return next < 0 ? 0 : Recurse(&next) + next;
}

void Reach(std::string_view place) {
  std::string faulty;
  std::string manner;
  std::ifstream(PathOf("fault")) >> faulty >> manner;
  if (faulty != place) {
    std::ofstream(PathOf("passed"), std::ios::app) << place << std::endl;
    return;
  }
  volatile int depth = 0;
  if (manner == "overflow") Recurse(&depth);
  if (manner == "segv") std::raise(SIGSEGV);
  if (manner == "fpe") std::raise(SIGFPE);
  if (manner == "kill") std::raise(SIGKILL);
  if (manner == "exit") std::exit(3);
  if (manner == "_exit") _exit(3);
  std::abort();
}

struct Arm {
  std::string what;
};
struct Ping {};
struct Poke {};
struct Bite {};
struct Alarm {};
struct Job {};
struct News {};

struct BugApi
    : quern::Protocol<void(Arm), int(Ping), int(Poke), void(Job), void(News),
                      void(quern::ScheduleTick), quern::Confirmation(quern::Batch<Bite>)> {
  static constexpr std::string_view kKind = "bug";
};
struct Bug : quern::Grain<BugApi> {
  Bug() {
    if (key() == "one") Reach("constructor");
  }
  quern::Status OnActivate() override {
    if (key() == "one") Reach("activation");
    return {};
  }
  quern::Status On(const Arm& arm) {
    if (arm.what != "subscription")
      return quern::SetSchedule(Self(), "due", quern::When::After(200ms));
    return system->topics().Subscribe<News>("news", Self(), {.name = "reader"});
  }
  int On(const Ping&) { return 1; }
  int On(const Poke&) { return Reach("ask"), 1; }
  void On(const Job&) { Reach("job"); }
  void On(const News&) { Reach("subscription"); }
  quern::Status On(const quern::ScheduleTick&) {
    if (key() != "one") return Reach("neighbour"), quern::Status();
    Reach("reminder");
    return quern::Offload([] { Reach("offload"); });
  }
  quern::Confirmation On(const quern::Batch<Bite>&) {
    Reach(key() == "one" ? "outbox" : "neighbour");
    return {};
  }

  static inline quern::System* system = nullptr;
};

struct EagerApi : quern::Protocol<int(Ping), void(Alarm)> {
  static constexpr std::string_view kKind = "eager";
};
struct Eager : quern::Grain<EagerApi> {
  quern::Status OnActivate() override { return After(200ms, Alarm{}), quern::Status(); }
  int On(const Ping&) { return 1; }
  void On(const Alarm&) { Reach("timer"); }
};

struct Nothing {};
struct ChiefApi : quern::Protocol<int(Ping)> {
  static constexpr std::string_view kKind = "chief";
  using Arguments = Nothing;
};
struct Chief : quern::Actor<ChiefApi> {
  explicit Chief(Nothing) {}
  void OnStart() { Reach("singleton"); }
  int On(const Ping&) { return 1; }
};

struct ChoreApi : quern::WorkflowApi<void(Arm)> {
  static constexpr std::string_view kKind = "chore";
};
struct Chore : quern::Workflow<ChoreApi> {
  quern::Status Run(const Arm&, quern::Flow& flow) {
    return flow.Step("work", [](const quern::Attempt&) { return Reach("step"), quern::Status(); });
  }
};

struct Sent {
  int count = 0;
};
struct SenderApi : quern::Protocol<void(Arm)> {
  static constexpr std::string_view kKind = "sender";
};
struct Sender : quern::Grain<SenderApi> {
  quern::Status On(const Arm& arm, quern::Context& context) {
    quern::System& system = context.system();
    if (arm.what == "news")
      return system.topics().Publish("news", News{}, {.durable = true}).status();
    if (arm.what == "job") {
      auto jobs = system.Send<Job>("jobs", {.delivery = quern::DeliveryMode::kDurable}).value();
      return jobs.Send(Job{}).Wait().status();
    }
    return state.Update([&](Sent& sent) {
      ++sent.count;
      state.Send(context.Grain<BugApi>(arm.what), Bite{});
    });
  }
  quern::StateWithOutbox<Sent, Bite> state{this};
};

}  // namespace poison

int main() {
  using namespace poison;
  const quern::GrainOptions eager{.placement = {.relocation = quern::Relocation::kEager}};
  auto node = quern::ClusterNode::Start(
      {.kinds = {[](quern::System& system) { return Bug::system = &system, quern::Status(); },
                 quern::KindOf<Bug>(), quern::KindOf<Eager>(eager), quern::KindOf<Sender>(),
                 quern::NamedKindOf<Chief>(), quern::WorkflowKind<Chore>(),
                 quern::SchedulesKind()}});
  if (!node.ok()) {
    std::cerr << node.status().message() << "\n";
    return 1;
  }
  quern::System& system = (*node)->system();
  const char* const with = std::getenv("QUERN_POISON_WITH");
  const std::string_view extra = with == nullptr ? "" : with;
  if (extra == "singleton") quern::SpawnSingleton<ChiefApi>(system, "main").value();
  if (extra != "jobs") return (*node)->RunUntilSignal().ok() ? 0 : 1;
  const auto jobs =
      system.Receive<Job>("jobs", {.delivery = quern::DeliveryMode::kDurable, .visibility = 1s})
          .value();
  const auto feed = jobs.ReceiveInto(system.Grain<BugApi>("one")).value();
  return (*node)->RunUntilSignal().ok() ? 0 : 1;
}
