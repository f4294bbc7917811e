#include <quern/channel/durable_queue.h>
#include <quern/datacenters.h>
#include <quern/election.h>
#include <quern/locks.h>
#include <quern/topics.h>

#include <iostream>
#include <set>
#include <thread>

#include "commands.h"
#include "kinds.h"

namespace shop {
namespace {

using namespace std::chrono_literals;
using quern::LockScope, quern::When;

constexpr const char* kCartKinds[] = {"cart", "global", "mirrored", "eager", "eager-global"};
constexpr char kOddKey[] = "a/b.c \xc3\xa9";

// A node, with a method that writes and one that reads for each kind of data.
class Shop {
 public:
  Shop(quern::ClusterNodeOptions options, bool stalled) {
    options.kinds = Kinds(events_.sender(), stalled);
    node_ = quern::ClusterNode::Start(std::move(options)).value();
  }

  void Await(const std::string& event) {
    while (!seen_.contains(event)) {
      std::clog << "event: " << *seen_.insert(events_.Receive(kPatience).value()).first << "\n";
    }
  }

  void WriteStates() {
    for (const char* kind : kCartKinds) {
      for (const char* key : {kOddKey, "cleared"}) {
        Must(node_->Grain<CartApi>(key, kind).Ask(Add{kind, 50}, kPatience).status());
        Must(node_->Grain<CartApi>(key, kind).Ask(Add{"coupon", -8}, kPatience).status());
      }
      Must(node_->Grain<CartApi>("cleared", kind).Ask(Empty{}, kPatience));
    }
    Must(node_->Grain<CartApi>("claimed").Ask(Look{}, kPatience).status());
    Must(quern::SpawnNamed<OfferApi>(system(), "today", {"tea", 199}).status());
    OpenProducer();
    for (const Add& add : {Add{"tea", 3}, Add{"milk", 4}}) {
      Must(node_->Grain<OrderApi>("first").Ask(add, kPatience).status());
      Must(producer_->Send(add).status());
    }
  }

  void ReadStates() {
    for (const char* kind : kCartKinds) {
      const auto cart = node_->Grain<CartApi>(kOddKey, kind);
      std::cout << cart.Ask(Look{}, kPatience).value() << "; then "
                << cart.Ask(Add{"jam", 8}, kPatience).value() << "; cleared: "
                << node_->Grain<CartApi>("cleared", kind).Ask(Look{}, kPatience).value() << "\n";
    }
    std::cout << "claimed: " << node_->Grain<CartApi>("claimed").Ask(Look{}, kPatience).value()
              << "\noffer: "
              << quern::Named<OfferApi>(system(), "today").Ask(Look{}, kPatience).value()
              << "\norder: " << node_->Grain<OrderApi>("first").Ask(Look{}, kPatience).value()
              << "\n";
    OpenProducer();
  }

  // The schedules of "plans" are paused or repeat, so that they exist on any date.
  void WriteSchedules() {
    const auto plans = node_->Grain<LedgerApi>("plans");
    const quern::WallTime past(1'000'000'000s);
    Must(quern::SetSchedule(plans, "after", When::After(48h)));
    Must(quern::PauseSchedule(plans, "after"));
    Must(
        quern::SetSchedule(plans, "cron", When::Cron("0 0 3 1 1 *"),
                           {.data = "yearly", .missed = quern::MissedTicks::kSkip, .timeout = 7s}));
    Must(quern::SetSchedule(plans, "every", When::Every(9000h),
                            {.missed = quern::MissedTicks::kDeliverAll}));
    Must(quern::SetSchedule(plans, "from", When::Every(24h, past)));
    const auto ticks = node_->Grain<LedgerApi>("ticks");
    Must(quern::SetSchedule(ticks, "first", When::At(past), {.data = "1"}));
    Await("ledger/ticks: first=1");
    Must(quern::SetSchedule(ticks, "second", When::At(past + 1s), {.data = "2"}));
  }

  void ReadSchedules() {
    const auto plans = quern::ListSchedules(node_->Grain<LedgerApi>("plans")).value();
    for (const quern::ScheduleInfo& plan : plans) {
      std::cout << plan.name << ": " << plan.when.ToString() << ", data '" << plan.options.data
                << "', missed " << static_cast<int>(plan.options.missed) << ", timeout "
                << plan.options.timeout / 1s << (plan.paused ? ", paused\n" : "\n");
    }
  }

  // Takes a lock, a semaphore and a leadership in both scopes, keeps them, and prints their tokens.
  void Lock() {
    for (const LockScope scope : {LockScope::kDatacenter, LockScope::kGlobal}) {
      const quern::LockOptions options{.timeout = kPatience, .value = "audit"};
      guards_.push_back(quern::ClusterLock(system(), "till", scope).Acquire(options).value());
      guards_.push_back(
          quern::ClusterSemaphore(system(), "vans", 3, scope).Acquire(2, options).value());
      guards_.push_back(
          quern::Election(system(), "boss", scope).Campaign({.timeout = kPatience}).value());
    }
    for (const quern::LockGuard& guard : guards_) {
      std::cout << guard.token().incarnation << " " << guard.token().revision << "\n";
    }
  }

  // Waits in the background for what Lock() has taken.
  void Queue() {
    for (const LockScope scope : {LockScope::kDatacenter, LockScope::kGlobal}) {
      waiters_.emplace_back([this, scope](const std::stop_token& stop) {
        quern::ClusterLock(system(), "till", scope)
            .Acquire({.timeout = 1h, .stop = stop})
            .IgnoreError();
      });
      waiters_.emplace_back([this, scope](const std::stop_token& stop) {
        quern::Election(system(), "boss", scope).Campaign({.stop = stop}).IgnoreError();
      });
    }
  }

  // A log keeps the retention with which it was created, so these messages never expire.
  void WriteQueues() {
    const quern::DurableQueue<Add> jobs(store(), "jobs");
    Must(jobs.Add({"broken", 1}).status());
    const auto worker =
        system()
            .Receive<Add>("jobs", {.delivery = quern::DeliveryMode::kDurable, .tries_max = 1})
            .value();
    Must(worker.Receive(kPatience).status());
    worker.Close(absl::InternalError("no paper"));
    Must(quern::DurableQueue<Add>(store(), "waiting jobs").Add({"print", 2}, "job 2").status());

    quern::Topics topics;
    Must(topics.SetDurableStore(store(), {.name = "topics", .retention = quern::Duration::max()}));
    Must(topics.Publish("prices.tea", Add{"tea", 5}, {.durable = true, .id = "first"}).status());
    const auto board =
        topics.Subscribe<Add>("prices.>", {.replay = quern::Replay::FromStart(), .name = "board"})
            .value();
    Must(board.Receive(kPatience).status());
    board.Ack();
    board.Close();
    Must(topics.Publish("prices.milk", Add{"milk", 6}, {.durable = true}).status());
  }

  void ReadQueues() {
    const auto letters = quern::DurableQueue<Add>(store(), "jobs").DeadLetters().value();
    for (const auto& letter : letters) {
      std::cout << "dead: " << letter.value.value().item << ", try " << letter.tries << ", "
                << letter.reason << "\n";
    }
    const auto worker =
        system().Receive<Add>("waiting jobs", {.delivery = quern::DeliveryMode::kDurable}).value();
    const Add job = worker.Receive(kPatience).value();
    std::cout << "job: " << job.item << "=" << job.cents << "\n";
    for (const char* name : {"newcomer", "board"}) {
      const auto prices =
          system()
              .topics()
              .Subscribe<Add>("prices.>", {.replay = quern::Replay::FromStart(), .name = name})
              .value();
      const auto price = prices.Receive(kPatience).value();
      std::cout << name << ": " << price.sequence << " " << price.topic << "=" << price.value.cents
                << "\n";
    }
  }

  void ClaimGuest() {
    Must(node_->Grain<CartApi>("guest", "global").Ask(Add{"map", 7}, kPatience).status());
  }

  void DrainEast() {
    Must(node_->datacenters().WaitFor({"east", "west"}, kPatience));
    Must(node_->datacenters().SetLabels("west", {"shift=day"}));
    Must(node_->datacenters().Drain("east", {.to = "west", .timeout = kPatience}));
  }

  void ReadDatacenters() {
    const auto guest = node_->Grain<CartApi>("guest", "global");
    std::cout << "guest: " << guest.Ask(Add{"pen", 1}, kPatience).value() << ", home "
              << system().Explain(guest).value().home << "\n";
    for (const auto& site : node_->datacenters().List()) {
      std::cout << site.id << (site.drained ? " drained to " + site.drain_to : "");
      for (const std::string& label : site.labels) std::cout << " " << label;
      std::cout << "\n";
    }
    for (const auto& home : node_->datacenters().Homes()) {
      std::cout << "home " << home.name << " in " << home.holder << ", generation "
                << home.generation << "\n";
    }
  }

  void PrintAdminAddress() {
    Must(node_->datacenters().WaitFor({"east", "west"}, kPatience));
    std::cout << node_->admin_address() << "\n";
  }

 private:
  quern::System& system() { return node_->system(); }
  std::shared_ptr<quern::DurableStore> store() {
    return system().Service<quern::SystemChannels>().durable_store();
  }
  void OpenProducer() {
    producer_.emplace(quern::ReliableProducer<Add>::Open(system(),
                                                         node_->Grain<LedgerApi>("producer"),
                                                         {.name = "till", .durable = true})
                          .value());
  }

  quern::Channel<std::string> events_{10'000};
  std::set<std::string> seen_;
  std::unique_ptr<quern::ClusterNode> node_;
  std::optional<quern::ReliableProducer<Add>> producer_;
  std::vector<quern::LockGuard> guards_;
  std::vector<std::jthread> waiters_;
};

}  // namespace

void Serve(quern::ClusterNodeOptions options, bool stalled) {
  const std::map<std::string, void (Shop::*)()> commands = {
      {"write states", &Shop::WriteStates},
      {"read states", &Shop::ReadStates},
      {"write schedules", &Shop::WriteSchedules},
      {"read schedules", &Shop::ReadSchedules},
      {"write queues", &Shop::WriteQueues},
      {"read queues", &Shop::ReadQueues},
      {"lock", &Shop::Lock},
      {"queue", &Shop::Queue},
      {"claim guest", &Shop::ClaimGuest},
      {"drain east", &Shop::DrainEast},
      {"read datacenters", &Shop::ReadDatacenters},
      {"admin address", &Shop::PrintAdminAddress}};
  Shop shop(std::move(options), stalled);
  for (std::string line; std::getline(std::cin, line);) {
    if (line.starts_with("await ")) {
      shop.Await(line.substr(line.find(' ') + 1));
    } else {
      (shop.*commands.at(line))();
    }
    std::cout << "." << std::endl;
  }
}

}  // namespace shop
