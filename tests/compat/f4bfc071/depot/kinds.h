// The grains and the workflow of a depot. The kinds, the names of the messages and steps, and the
// layouts of the states are part of the stored data.

#ifndef QUERN_TESTS_COMPAT_F4BFC071_DEPOT_KINDS_H_
#define QUERN_TESTS_COMPAT_F4BFC071_DEPOT_KINDS_H_

#include <quern/quern.h>
#include <quern/query.h>
#include <quern/runtime/stored_map.h>
#include <quern/workflow.h>

#include <chrono>
#include <map>
#include <string>
#include <vector>

namespace depot {

struct Look {};

enum class Tier { kBronze = 200, kSilver = 300, kGold = 400 };
struct Register {
  std::string mail;
  int64_t cents = 0;
  Tier tier = Tier::kBronze;
};
struct Find {
  int64_t cents_min = 0;
};
// The second release has renamed `sum` and removed `note`, without a declaration.
struct FirstProfile {
  std::string mail;
  int64_t sum = 0;
  Tier tier = Tier::kBronze;
  std::string note = "new customer";
};
struct Profile {
  std::string mail;
  int64_t cents = 0;
  Tier tier = Tier::kBronze;
};
struct ProfileView {
  std::string mail;
  int64_t cents = 0;
  int32_t tier = 0;
};

struct CustomerApi
    : quern::Protocol<void(Register), ProfileView(Look), std::vector<std::string>(Find)> {
  static constexpr std::string_view kKind = "customer";
};
struct FirstCustomer : quern::Grain<CustomerApi> {
  quern::Status On(const Register& m) {
    *profile = {m.mail, m.cents, m.tier};
    return profile.Save();
  }
  ProfileView On(const Look&) { return {}; }
  std::vector<std::string> On(const Find&) { return {}; }

  quern::State<FirstProfile> profile{this};
};
struct Customer : quern::Grain<CustomerApi> {
  quern::Status On(const Register& m) {
    return profile.Update([&](Profile& changed) { changed = {m.mail, m.cents, m.tier}; });
  }
  ProfileView On(const Look&) {
    return {profile->mail, profile->cents, static_cast<int32_t>(profile->tier)};
  }
  quern::StatusOr<std::vector<std::string>> On(const Find& m, quern::Context& context) {
    const auto page = quern::Query<CustomerApi, Profile>(
        context.system(),
        {.where = {{"cents", quern::Is::kAtLeast, m.cents_min}}, .order_by = "cents"});
    if (!page.ok()) return page.status();
    std::vector<std::string> keys;
    for (const auto& row : page->rows) keys.push_back(row.key);
    return keys;
  }

  quern::State<Profile> profile{this};
};

struct Stock {
  std::map<std::string, int64_t> pieces;  // added to the shelves; an empty shelf is erased
};
struct Shelf {
  int64_t pieces = 0;
};
struct WarehouseApi : quern::Protocol<int64_t(Stock), std::map<std::string, int64_t>(Look)> {
  static constexpr std::string_view kKind = "warehouse";
};
struct Warehouse : quern::Grain<WarehouseApi> {
  quern::StatusOr<int64_t> On(const Stock& m) {
    return total.Update([&](int64_t& changed) {
      for (const auto& [item, pieces] : m.pieces) {
        changed += pieces;
        if ((shelves.Edit(item).pieces += pieces) == 0) shelves.Erase(item);
      }
      return changed;
    });
  }
  std::map<std::string, int64_t> On(const Look&) {
    std::map<std::string, int64_t> all;
    for (const auto& [item, shelf] : shelves) all[item] = shelf.pieces;
    return all;
  }

  quern::State<int64_t> total{this};
  quern::StoredMap<std::string, Shelf> shelves{this, "shelves"};
};

struct Order {
  std::string item;
  std::string waits;  // "signal", "sleep", "step", or anything else for nothing
};
struct Approved {
  std::string by;
};
struct Shipment {
  int64_t left = 0;  // the pieces in the warehouse after this order
  std::vector<std::string> labels;
  std::string approved_by;
};
struct ShipmentApi : quern::WorkflowApi<Shipment(Order), Approved> {
  static constexpr std::string_view kKind = "shipment";
};
// Each label names the program that has run its step, which shows whether a step was repeated.
struct Shipping : quern::Workflow<ShipmentApi> {
  Shipping(bool is_stalled, bool has_transactions)
      : stalled(is_stalled), transacts(has_transactions) {}

  quern::StatusOr<Shipment> Run(const Order& order, quern::Flow& flow) {
    const quern::StatusOr<int64_t> left = Take(order.item, flow);
    if (!left.ok()) return left.status();
    Shipment shipment{*left, {}, ""};
    const auto label = [&](size_t index, const quern::Attempt&) -> quern::StatusOr<std::string> {
      if (stalled && order.waits == "step" && index == 1) return absl::UnavailableError("stalled");
      return stalled ? "writer" : "reader";
    };
    for (const auto& each : flow.All("labels", 2, label)) shipment.labels.push_back(each.value());
    if (order.waits == "sleep") flow.Sleep("night", std::chrono::hours(8)).IgnoreError();
    if (order.waits == "signal") shipment.approved_by = flow.Await<Approved>("approval")->by;
    return shipment;
  }

  quern::StatusOr<int64_t> Take(const std::string& item, quern::Flow& flow) const {
    const quern::Ref<WarehouseApi> warehouse = flow.Grain<WarehouseApi>("main");
    const Stock taken{{{item, -1}}};
    if (!transacts) {
      return flow.Step("take", [&](const quern::Attempt&) { return warehouse.Ask(taken); });
    }
    return flow.Transact("take", {warehouse},
                         [&](quern::Transaction& tx) { return tx.Ask(warehouse, taken); });
  }

  bool stalled;
  bool transacts;
};

}  // namespace depot

#endif  // QUERN_TESTS_COMPAT_F4BFC071_DEPOT_KINDS_H_
