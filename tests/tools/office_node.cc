// A node for records_test.py. QUERN_* variables configure it. It prints "ready", answers each line of its
// input with one line, and stops at the end of that.
//
//   post KEY       sends a line from the outbox of a desk to the clerk, which fails with QUERN_OFFICE_BROKEN
//   publish TOPIC  does so through a topic
//   follow TOPIC   subscribes the clerk
//   lines KEY      prints the number of lines that a clerk has got
//   send QUEUE     queues a job
//   take QUEUE     takes a job
//   bury QUEUE     makes a job a dead letter
//   lock NAME      takes a lock, which is global if its name is "global", and keeps it
//   held NAME      prints the status of that guard
//   remind NAME    sets a schedule
//   reminders -    prints the number of schedules
//   list URL       prints the number of records under "w" in the control plane "many"

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/channels.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/nats_control_plane.h"
#include "quern/cluster_node.h"
#include "quern/locks.h"
#include "quern/outbox.h"
#include "quern/quern.h"
#include "quern/schedules.h"
#include "quern/topics.h"

namespace office {

using namespace std::chrono_literals;
using quern::Status;

struct Line {
  int64_t count = 0;
};
struct Lines {};
struct ClerkApi : quern::Protocol<void(Line), quern::Confirmation(quern::Batch<Line>),
                                  int64_t(Lines), void(quern::ScheduleTick)> {
  static constexpr std::string_view kKind = "clerk";
};
struct Book {
  Status Add() {
    if (std::getenv("QUERN_OFFICE_BROKEN") != nullptr) return absl::InvalidArgumentError("no ink");
    ++lines;
    return absl::OkStatus();
  }

  int64_t lines = 0;
  quern::Marks marks;
};
struct Clerk : quern::Grain<ClerkApi> {
  Status On(const Line&) {
    const Status added = book->Add();
    return added.ok() ? book.Save() : added;
  }
  quern::StatusOr<quern::Confirmation> On(const quern::Batch<Line>& batch) {
    return book.SaveThen(book->marks.Apply(batch, [this](const Line&) { return book->Add(); }));
  }
  int64_t On(const Lines&) { return book->lines; }
  void On(const quern::ScheduleTick&) {}

  quern::State<Book> book{this};
};

struct DeskApi : quern::Protocol<void(Line)> {
  static constexpr std::string_view kKind = "desk";
};
struct Desk : quern::Grain<DeskApi> {
  Desk() { sent.ParkAfter(0s); }
  Status On(const Line& line, quern::Context& context) {
    sent.Send(context.Grain<ClerkApi>("main"), line);
    return sent.Save();
  }

  quern::StateWithOutbox<int64_t, Line> sent{this};
};

template <typename T>
std::string SizeOf(const quern::StatusOr<T>& list) {
  return list.ok() ? std::to_string(list->size()) : list.status().ToString();
}

std::string List(const std::string& url) {
  const auto plane =
      quern::cluster::NatsControlPlane::Connect({.url = url, .cluster = "many"}).value();
  return SizeOf(quern::internal::BlockFor<std::vector<quern::cluster::Record>>(
      1min, [&](auto done) { plane->List(quern::cluster::Table::kControl, "w", 1min, done); }));
}

class Office {
 public:
  explicit Office(quern::System& system) : system_(system) {}

  std::string Do(const std::string& command, const std::string& name) {
    if (command == "list") return List(name);
    if (command == "reminders") return SizeOf(quern::ListSchedules(clerk_));
    if (command != "lines") return Change(command, name).ToString();
    const auto lines = system_.Grain<ClerkApi>(name).Ask(Lines{});
    return lines.ok() ? std::to_string(*lines) : lines.status().ToString();
  }

 private:
  Status Change(const std::string& command, const std::string& name) {
    constexpr auto kDurable = quern::DeliveryMode::kDurable;
    if (command == "post") return system_.Grain<DeskApi>(name).Ask(Line{1}, 30s);
    if (command == "publish")
      return system_.topics().Publish(name, Line{1}, {.durable = true}).status();
    if (command == "follow")
      return system_.topics().Subscribe<Line>(name, clerk_,
                                              {.name = name, .park_after = 0s, .local = true});
    if (command == "remind") return quern::SetSchedule(clerk_, name, quern::When::After(1h));
    if (command == "held") return guards_.at(name).status();
    if (command == "lock") return Lock(name);
    if (command == "send") {
      const auto jobs = system_.Send<Line>(name, {.delivery = kDurable}).value();
      return jobs.Send(Line{1}).accepted() ? Status() : absl::UnavailableError("not accepted");
    }
    const auto jobs = system_.Receive<Line>(name, {.delivery = kDurable, .tries_max = 1}).value();
    Status taken = jobs.Receive().status();
    if (command == "bury") jobs.Nack(absl::InvalidArgumentError("no ink"));
    jobs.Close();
    return taken;
  }

  Status Lock(const std::string& name) {
    using enum quern::LockScope;
    auto guard = quern::ClusterLock(system_, name, name == "global" ? kGlobal : kDatacenter)
                     .Acquire({.timeout = 30s});
    if (!guard.ok()) return guard.status();
    guards_[name] = *std::move(guard);
    return absl::OkStatus();
  }

  quern::System& system_;
  const quern::Ref<ClerkApi> clerk_ = system_.Grain<ClerkApi>("main");
  std::map<std::string, quern::LockGuard> guards_;
};

}  // namespace office

int main() {
  quern::ClusterNodeOptions options = {
      .kinds = {quern::KindOf<office::Clerk>(
                    {.keep_replies = std::chrono::hours(1), .require_keys = {"Line"}}),
                quern::SchedulesKind()}};
  if (std::getenv("QUERN_OFFICE_BARE") != nullptr) options.kinds.pop_back();  // no outbox is woken
  if (std::getenv("QUERN_OFFICE_NO_DESK") == nullptr)
    options.kinds.push_back(quern::KindOf<office::Desk>());
  const auto node = quern::ClusterNode::Start(options);
  if (!node.ok()) {
    std::cerr << node.status().message() << "\n";
    return 1;
  }
  {
    office::Office office((*node)->system());
    std::cout << "ready" << std::endl;
    for (std::string command, name; std::cin >> command >> name;) {
      std::cout << office.Do(command, name) << std::endl;
    }
  }
  return (*node)->Stop().ok() ? 0 : 1;
}
