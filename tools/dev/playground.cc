#include "tools/dev/playground.h"

#include <chrono>
#include <cstdint>
#include <string_view>
#include <utility>

#include "quern/cluster_node.h"
#include "quern/quern.h"
#include "quern/runtime/random.h"
#include "tools/command_line.h"

// The namespace is a part of the messages' names: bank.Deposit. Numbers have 32 bits, because JSON
// shows larger ones as strings.
namespace bank {

struct Deposit {
  int32_t cents = 0;
};
struct Withdraw {
  int32_t cents = 0;
};
struct Balance {};
struct Funds {
  int32_t cents = 0;
};

struct AccountApi : quern::Protocol<Funds(Deposit), Funds(Withdraw), Funds(Balance)> {
  static constexpr std::string_view kKind = "account";
};

class Account : public quern::Grain<AccountApi> {
 public:
  quern::StatusOr<Funds> On(const Deposit& deposit) {
    if (deposit.cents <= 0) return NotPositive();
    if (deposit.cents > INT32_MAX - funds_->cents) {
      return absl::FailedPreconditionError("the account cannot hold so much");
    }
    funds_->cents += deposit.cents;
    return funds_.SaveThen(*funds_);
  }

  quern::StatusOr<Funds> On(const Withdraw& withdraw) {
    if (withdraw.cents <= 0) return NotPositive();
    if (withdraw.cents > funds_->cents) {
      return absl::FailedPreconditionError("the account has only " + std::to_string(funds_->cents) +
                                           " cents");
    }
    funds_->cents -= withdraw.cents;
    return funds_.SaveThen(*funds_);
  }

  Funds On(const Balance&) { return *funds_; }

 private:
  static quern::Status NotPositive() {
    return absl::InvalidArgumentError(R"(cents must be above 0, as in {"cents": 500})");
  }

  quern::State<Funds> funds_{this};
};

struct Tick {};
struct Report {};
struct Visits {
  uint32_t answered = 0;
  uint32_t failed = 0;
};

struct CustomerApi : quern::Protocol<Visits(Report)> {
  static constexpr std::string_view kKind = "customer";
};

// An actor that regularly visits one of the accounts a-1 to z-1, and deposits or reads the balance.
class Customer : public quern::Actor<CustomerApi, void(Tick)> {
 public:
  enum Habit { kDeposits, kReads };

  Customer(quern::System* system, Habit habit) : system_(system), habit_(habit) {}

  void On(const Tick&) {
    const char letter = static_cast<char>('a' + quern::SystemRandom().Below(26));
    const auto account = system_->Grain<AccountApi>(letter + std::string("-1"));
    const quern::StatusOr<Funds> funds = habit_ == kDeposits ? account.Ask(Deposit{100}, kPatience)
                                                             : account.Ask(Balance{}, kPatience);
    ++(funds.ok() ? visits_.answered : visits_.failed);
    After(kPause, Tick{});
  }

  Visits On(const Report&) { return visits_; }

 private:
  static constexpr std::chrono::milliseconds kPause{250};
  static constexpr std::chrono::seconds kPatience{2};

  quern::System* const system_;
  const Habit habit_;
  Visits visits_;
  // The first visit waits until the other datacenters have started.
  const quern::TimerId first_ = After(std::chrono::seconds(1), Tick{});
};

}  // namespace bank

namespace quern::tools::dev {
namespace {

// Keys that begin with "a" are at home in the first datacenter, with "b" in the second, and so on.
std::string HomeOf(std::string_view key, const std::vector<std::string>& datacenters) {
  const auto place = static_cast<unsigned char>(key.empty() ? 0 : key.front() - 'a');
  return datacenters[place % datacenters.size()];
}

}  // namespace

int RunPlayground(std::vector<std::string> datacenters) {
  GrainOptions fails_over;
  fails_over.placement.scope = GrainScope::kGlobal;
  ClusterNodeOptions options{.kinds = {KindOf<bank::Account>(fails_over)}, .log = LogLevel::kWarn};
  options.system.workers = 2;
  if (!datacenters.empty()) {
    options.home = [all = std::move(datacenters)](const GrainId& id) {
      return HomeOf(id.key, all);
    };
  }
  auto node = ClusterNode::Start(std::move(options));
  if (!node.ok()) return Fail(node.status());
  for (const auto& [name, habit] : {std::pair("saver", bank::Customer::kDeposits),
                                    std::pair("auditor", bank::Customer::kReads)}) {
    const auto spawned = (*node)->Spawn<bank::Customer>(name, &(*node)->system(), habit);
    if (!spawned.ok()) return Fail(spawned.status());
  }
  const Status stopped = (*node)->RunUntilSignal();
  return stopped.ok() ? kExitOk : Fail(stopped);
}

}  // namespace quern::tools::dev
