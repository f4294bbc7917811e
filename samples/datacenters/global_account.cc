// An account that is at home in eu-west, and survives the loss of that datacenter. Each node deposits one
// cent per second. No deposit that was confirmed is lost, because the state is in the global control plane.
//
//   quern dev --dcs us-east,eu-west --nodes 1 --rtt 80ms --lease 5s -- global_account
//   quern dev kill eu-west     # in a second terminal: after one lease, us-east answers
//   quern dev start eu-west    # one lease later, the account is back home

#include <quern/cluster_node.h>
#include <quern/quern.h>

#include <chrono>
#include <iostream>
#include <string>
#include <utility>

struct Deposit {
  int64_t cents = 0;
};
struct Receipt {
  int64_t balance = 0;
  std::string datacenter;
};
struct AccountApi : quern::Protocol<Receipt(Deposit)> {
  static constexpr std::string_view kKind = "account";
};

struct Account : quern::Grain<AccountApi> {
  explicit Account(std::string datacenter) : here(std::move(datacenter)) {}

  quern::StatusOr<Receipt> On(const Deposit& deposit) {
    return balance.SaveThen(Receipt{*balance += deposit.cents, here});
  }

  const std::string here;
  quern::State<int64_t> balance{this};
};

struct Tick {};
struct TellerApi : quern::Protocol<void(Tick)> {};

struct Teller : quern::Actor<TellerApi> {
  void On(const Tick&, quern::Context& context) {
    const quern::StatusOr<Receipt> receipt = context.Grain<AccountApi>("alice").Ask(Deposit{1});
    if (receipt.ok()) {
      std::cout << "balance " << receipt->balance << " from " << receipt->datacenter << std::endl;
    } else {
      std::cout << "no receipt: " << receipt.status().message() << std::endl;
    }
    After(std::chrono::seconds(1), Tick{});
  }
};

int main() {
  quern::ClusterNodeOptions options =
      quern::ClusterNode::FromEnvironment({.log = quern::LogLevel::kWarn}).value();
  // With the default scope, the rule would bind the account to eu-west for good.
  const quern::GrainPlacement fails_over{.scope = quern::GrainScope::kGlobal};
  options.kinds = {quern::KindOf<Account>({.placement = fails_over}, options.datacenter)};
  options.home = [](const quern::GrainId&) { return "eu-west"; };

  const auto node = quern::ClusterNode::Start(options).value();
  node->Spawn<Teller>("teller").value().Tell(Tick{});
  return node->RunUntilSignal().ok() ? 0 : 1;
}
