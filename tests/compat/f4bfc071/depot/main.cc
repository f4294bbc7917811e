// A user's service for the tests in Python. Built with commit f4bfc071, it wrote data/depot.

#include <quern/cluster_node.h>
#include <quern/config.h>
#include <quern/http.h>
#include <quern/schedules.h>

#include <chrono>
#include <iostream>

#include "kinds.h"

namespace {

constexpr std::chrono::hours kCentury(24 * 36500);

// A clock that is so far behind that the work which a stalled depot leaves is due on any machine.
class EarlyClock : public quern::Clock {
 public:
  quern::Time Now() const override { return quern::SystemClock().Now(); }
  quern::WallTime WallNow() const override {
    return quern::SystemClock().WallNow() - std::chrono::hours(24 * 365 * 6);
  }
};

}  // namespace

int main(int argc, char** argv) {
  bool sql = true;
  bool stalled = false;
  bool first_release = false;
  quern::ClusterNodeOptions options = quern::Configure(
      argc, argv, {.cluster = "depot"},
      {.flags = {{"sql", &sql, "Uses JSON, indexes and transactions"},
                 {"stalled", &stalled, "Runs years ago, and lets a step fail"},
                 {"first-release", &first_release, "Stores customers with their former fields"}}});
  quern::GrainOptions customers{.keep_replies = kCentury, .keep_json = sql};
  if (sql && !first_release) customers.indexes = {{"cents"}};
  if (sql) customers.unique = {"mail"};
  options.kinds = {
      first_release ? quern::KindOf<depot::FirstCustomer>(customers)
                    : quern::KindOf<depot::Customer>(customers),
      quern::KindOf<depot::Warehouse>({.keep_replies = kCentury, .transactional = sql}),
      quern::WorkflowKind<depot::Shipping>({.keep_result = kCentury}, stalled, sql),
      quern::SchedulesKind()};
  options.http.expose = {quern::Expose<depot::CustomerApi>(), quern::Expose<depot::WarehouseApi>(),
                         quern::Expose<depot::ShipmentApi, depot::Order, depot::Approved,
                                       quern::AwaitResult, quern::DescribeWorkflow>()};
  EarlyClock early;
  if (stalled) options.system.clock = &early;
  const auto node = quern::ClusterNode::Start(std::move(options));
  if (!node.ok()) {
    std::cout << "cannot start: " << node.status() << std::endl;
    return 1;
  }
  std::cout << "serving at " + (*node)->http_address() + " " + (*node)->admin_address() + "\n"
            << std::flush;
  return (*node)->RunUntilSignal().ok() ? 0 : 1;
}
