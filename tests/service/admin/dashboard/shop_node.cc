// A node with something for each page of the dashboard: grains in two datacenters, a tree of actors,
// a hot grain, a cycle of waits, dead letters, and names that look like markup. After its start the
// numbers of actors, grains and dead letters are constant, so that a test can compare them.
//
//   quern dev --dcs us-east,eu-west --nodes 2 -- quern_shop_node [ACTORS]
//
// ACTORS is the number of further actors on us-east/node-1, below /crowd. With the variable SHOP_QUIET
// there are no actors and no calls. SHOP_SLEEPERS adds two actors without names that wait.

#include <quern/cluster_node.h>
#include <quern/http.h>
#include <quern/quern.h>
#include <quern/schedules.h>
#include <quern/workflow.h>

#include <chrono>
#include <cmath>
#include <cstdlib>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

namespace shop {

using namespace std::chrono_literals;

constexpr std::string_view kMarkup = "<img src=x onerror=alert(1)>&amp;\"'#?%+";
constexpr int kCartsPerDatacenter = 300;
constexpr int kShelves = 120;
constexpr int kRefunds = 7;
constexpr int kChildrenPerParent = 1000;

struct Add {
  int items = 0;
};
struct CartApi : quern::Protocol<int(Add)> {
  static constexpr std::string_view kKind = "cart";
};

struct Cart : quern::Grain<CartApi> {
  quern::StatusOr<int> On(const Add& m) {
    if (m.items < 0) return absl::FailedPreconditionError("the number of items is negative");
    return items += m.items;
  }
  int items = 0;
};

struct Wish {
  std::string text;
};
struct WishListApi : quern::Protocol<void(Wish)> {
  static constexpr std::string_view kKind = "wishes";
};

struct Wishes {
  std::vector<Wish> all;
};

struct WishList : quern::Grain<WishListApi> {
  quern::Status On(const Wish& m) {
    wishes->all.push_back(m);
    wishes.set_mark(kMarkup, wishes->all.size());
    return wishes.Save();
  }
  quern::State<Wishes> wishes{this, 3};
};

// Each account on the route asks the next one.
struct Transfer {
  std::vector<std::string> route;
};
struct AccountApi : quern::Protocol<int(Transfer)> {
  static constexpr std::string_view kKind = "account";
};

struct Account : quern::Grain<AccountApi> {
  quern::StatusOr<int> On(const Transfer& m, quern::Context& context) {
    if (m.route.empty()) return 0;
    const Transfer rest{{m.route.begin() + 1, m.route.end()}};
    // Ask() would refuse to close a cycle. This form does not notice one that crosses nodes.
    return context.Grain<AccountApi>(m.route.front()).AskAsync(rest, 1h).Await();
  }
};

struct Tick {};
struct TickApi : quern::Protocol<void(Tick)> {};

struct Teller : quern::Actor<TickApi> {
  void On(const Tick&, quern::Context& context) {
    const Transfer ring{{"eu-bruno", "us-carol", "eu-dana", "us-alice"}};
    context.Grain<AccountApi>("us-alice").Ask(ring, 1h).IgnoreError();
  }
  const quern::TimerId retry = Every(1s, Tick{});
};

// Visits all carts in turn, and the first one of its datacenter most often. Its pace rises and falls.
struct Shopper : quern::Actor<TickApi> {
  explicit Shopper(std::string home) : home_(std::move(home)) {}

  void On(const Tick&, quern::Context& context) {
    const auto add = [&](const std::string& key) {
      return context.Grain<CartApi>(key).AskAsync(Add{1}, 500ms);
    };
    ++ticks_;
    const double wave = std::sin(ticks_ / 23.0) + std::sin(ticks_ / 7.0) / 2;
    std::vector<quern::Pending<int>> replies;
    for (int i = 0; i < 10 + static_cast<int>(3 * wave); ++i) {
      const int cart = visits_++ % (2 * kCartsPerDatacenter);
      replies.push_back(add((cart % 2 == 0 ? "us-" : "eu-") + std::to_string(cart / 2)));
      replies.push_back(add(home_ + "-0"));
    }
    replies.push_back(add(std::string(kMarkup)));
    for (quern::Pending<int>& reply : replies) reply.Await().IgnoreError();
  }

  const std::string home_;
  const quern::TimerId pace_ = Every(200ms, Tick{});
  int ticks_ = 0;
  int visits_ = 0;
};

struct Refund {};
struct Build {
  std::string name;
  int count = 0;
  int children_of_each = 0;
};
struct ShelfApi : quern::Protocol<void(Refund), void(Build)> {};

struct Shelf : quern::Actor<ShelfApi> {
  quern::Status On(const Refund&) {
    return absl::FailedPreconditionError("no receipt for " + std::string(kMarkup));
  }

  quern::Status On(const Build& m, quern::Context& context) {
    for (int i = 0; i < m.count; ++i) {
      const auto child = context.Spawn<Shelf>(m.name + "-" + std::to_string(i));
      if (!child.ok()) return child.status();
      if (m.children_of_each > 0) child->Tell(Build{"box", m.children_of_each});
    }
    return absl::OkStatus();
  }
};

struct Sleeper : quern::Actor<TickApi> {
  quern::Status On(const Tick&, quern::Context& context) { return context.Sleep(1h); }
};

struct Waker : quern::Actor<TickApi> {
  quern::Status On(const Tick&, quern::Context& context) {
    return context.SpawnUnnamed<Sleeper>().value().Ask(Tick{}, 1h);
  }
};

void Populate(quern::ClusterNode& node, const std::string& datacenter, int crowd) {
  if (std::getenv("SHOP_SLEEPERS") != nullptr)
    node.system().SpawnUnnamed<Waker>().value().Tell(Tick{});
  if (std::getenv("SHOP_QUIET") != nullptr) return;
  node.Spawn<Shopper>("shopper", datacenter.substr(0, 2)).value();
  if (datacenter != "us-east" || node.name() != "node-1") return;

  node.Spawn<Teller>("teller").value();
  const auto warehouse = node.Spawn<Shelf>("warehouse").value();
  warehouse.Tell(Build{"shelf", kShelves, 2});
  for (int i = 0; i < kRefunds; ++i) warehouse.Tell(Refund{});
  if (crowd > 0) {
    const int parents = (crowd + kChildrenPerParent - 1) / kChildrenPerParent;
    node.Spawn<Shelf>("crowd").value().Tell(Build{"row", parents, kChildrenPerParent});
  }
}

struct Remind {
  std::string what;
};
struct ReminderApi : quern::WorkflowApi<void(Remind)> {
  static constexpr std::string_view kKind = "reminder";
};
struct Reminder : quern::Workflow<ReminderApi> {
  quern::Status Run(const Remind& remind, quern::Flow& flow) {
    return flow.Sleep(remind.what, std::chrono::hours(72));
  }
};

}  // namespace shop

int main(int argc, char** argv) {
  auto options = quern::ClusterNode::FromEnvironment(
      {.kinds = {quern::KindOf<shop::Cart>(), quern::KindOf<shop::Account>()},
       .http = {.expose = {quern::Expose<shop::CartApi>()}}});
  // A node has the metrics of outboxes only if it uses schedules.
  if (options.ok() && std::getenv("SHOP_SCHEDULES") != nullptr)
    options->kinds.insert(options->kinds.end(),
                          {quern::SchedulesKind(), quern::WorkflowKind<shop::Reminder>()});
  if (options.ok() && std::getenv("SHOP_WISHES") != nullptr)
    options->kinds.push_back(quern::KindOf<shop::WishList>());
  if (options.ok() && !options->datacenter.empty()) {
    options->home = [](const quern::GrainId& id) {
      return id.key.starts_with("eu-") ? "eu-west" : "us-east";
    };
  }
  const auto node = options.ok() ? quern::ClusterNode::Start(*options) : options.status();
  if (!node.ok()) {
    std::cerr << node.status().message() << "\n";
    return 1;
  }
  shop::Populate(**node, options->datacenter, argc > 1 ? std::atoi(argv[1]) : 0);
  return (*node)->RunUntilSignal().ok() ? 0 : 1;
}
