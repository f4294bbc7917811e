// A node for the tests and the benchmark of the admin port. The environment configures it, and the tests make
// it misbehave through the API.

#include <quern/cluster_node.h>
#include <quern/named_actors.h>
#include <quern/outbox.h>
#include <quern/quern.h>
#include <quern/schedules.h>

#include <chrono>
#include <cstdint>
#include <iostream>
#include <stdexcept>
#include <string>

#include "quern/admin/v1/admin.pb.h"

namespace bank {

struct Deposit {
  int32_t cents = 100;
};
struct Balance {
  int32_t cents = 0;
  std::string node;
};
struct Fail {
  std::string why;
  bool unauthenticated = false;
};
struct Sleep {  // suspends
  int32_t ms = 0;
};
struct Spin {  // holds the worker
  int32_t ms = 0;
};
struct SleepThenAsk {
  int32_t ms = 0;
  std::string other;  // the key of an account, or the path of a clerk
  std::string kind;
  int32_t other_ms = 0;
};
struct ReadHeader {
  std::string name;
};
struct Repeat {
  int32_t bytes = 0;
};
struct Fill {
  int32_t actors = 0;
  int32_t grains = 0;
  std::string prefix;
};

struct ClerkApi : quern::Protocol<int32_t(Sleep), void(SleepThenAsk), void(Spin), int32_t(Fill)> {
  static constexpr std::string_view kKind = "clerk";
};
using Proto = quern::admin::v1::Setting;
struct AccountApi
    : quern::Protocol<Balance(Deposit), int32_t(Fail), int32_t(Sleep), void(Spin),
                      void(SleepThenAsk), std::string(ReadHeader), std::string(Repeat),
                      Proto(Proto), uint8_t(uint8_t), float(float)> {
  static constexpr std::string_view kKind = "account";
};

quern::System* the_system = nullptr;

[[gnu::noinline]] void SpinInPlainSight(int32_t ms) {
  const quern::Time end =
      quern::TimeAfter(quern::SystemClock().Now(), std::chrono::milliseconds(ms));
  while (quern::SystemClock().Now() < end) {
  }
}

[[gnu::noinline]] int32_t SleepInPlainSight(quern::Context& context, int32_t ms) {
  return context.Sleep(std::chrono::milliseconds(ms)).ok() ? ms : -1;
}

struct Clerk : quern::Actor<ClerkApi> {
  int32_t On(const Sleep& m, quern::Context& context) { return SleepInPlainSight(context, m.ms); }
  void On(const Spin& m) {
    if (m.ms < 0) throw std::invalid_argument("time does not run backwards");
    SpinInPlainSight(m.ms);
  }
  void On(const SleepThenAsk& m, quern::Context& context) {
    const auto other = the_system->Find<ClerkApi>(m.other);
    SleepInPlainSight(context, m.ms);
    if (other.ok()) other->Ask(Sleep{}, std::chrono::minutes(1)).IgnoreError();
  }
  quern::StatusOr<int32_t> On(const Fill& m, quern::Context& context) {
    const quern::SpawnOptions restarts_once{
        .supervisor = quern::Supervisor().Restarts(1, std::chrono::hours(1))};
    for (int32_t i = 0; i < m.actors; ++i) {
      const std::string name = m.prefix + std::to_string(i);
      const auto child = m.prefix == "frail" ? context.Spawn<Clerk>(restarts_once, name)
                                             : context.Spawn<Clerk>(name);
      if (!child.ok()) return child.status();
    }
    for (int32_t i = 0; i < m.grains; ++i) {
      const auto balance =
          the_system->Grain<AccountApi>(m.prefix + std::to_string(i)).Ask(Deposit{0});
      if (!balance.ok()) return balance.status();
    }
    return m.actors + m.grains;
  }
};

struct Account : quern::Grain<AccountApi> {
  Balance On(const Deposit& m) { return {cents_ += m.cents, the_system->name()}; }
  quern::StatusOr<int32_t> On(const Fail& m) {
    return m.unauthenticated ? absl::UnauthenticatedError(m.why)
                             : absl::FailedPreconditionError(m.why + "\xff");
  }
  int32_t On(const Sleep& m, quern::Context& context) { return SleepInPlainSight(context, m.ms); }
  void On(const Spin& m) { SpinInPlainSight(m.ms); }
  void On(const SleepThenAsk& m, quern::Context& context) {
    SleepInPlainSight(context, m.ms);
    the_system->Grain<AccountApi>(m.other, m.kind)
        .Ask(Sleep{m.other_ms}, std::chrono::minutes(1))
        .IgnoreError();
  }
  std::string On(const ReadHeader& m, quern::Context& context) {
    return std::string(context.Header(m.name));
  }
  std::string On(const Repeat& m) { return std::string(static_cast<size_t>(m.bytes), 'x'); }
  Proto On(const Proto& m) { return m; }
  uint8_t On(const uint8_t& m) { return m; }
  float On(const float& m) { return m; }

 private:
  int32_t cents_ = 0;
};

struct LobbyApi : quern::Protocol<void(Spin)> {
  static constexpr std::string_view kKind = "lobby";
  using Arguments = std::string;
};
struct Lobby : quern::Actor<LobbyApi> {
  explicit Lobby(const std::string& /*arguments*/) {}
  void On(const Spin& /*m*/) {}
};

struct Remind {
  bool fails = false;  // the tick is due at once, and is refused
};
struct AlarmApi : quern::Protocol<void(Remind), void(quern::ScheduleTick)> {
  static constexpr std::string_view kKind = "alarm";
};
struct Alarm : quern::Grain<AlarmApi> {
  quern::Status On(const Remind& m) {
    fails = m.fails;
    return quern::SetSchedule(Self(), "ring",
                              quern::When::After(std::chrono::hours(fails ? 0 : 1)));
  }
  quern::Status On(const quern::ScheduleTick& /*tick*/) const {
    return fails ? absl::FailedPreconditionError("no bell") : absl::OkStatus();
  }

  bool fails = false;
};

// No node hosts the receiver of a payer, so its message stays in the outbox.
struct PayeeApi : quern::Protocol<quern::Confirmation(quern::Batch<Deposit>)> {
  static constexpr std::string_view kKind = "payee";
};
struct PayerApi : quern::Protocol<void(Deposit)> {
  static constexpr std::string_view kKind = "payer";
};
struct Payer : quern::Grain<PayerApi> {
  quern::Status On(const Deposit& m, quern::Context& context) {
    state.Send(context.Grain<PayeeApi>("a"), m);
    return state.Save();
  }

  quern::StateWithOutbox<int64_t, Deposit> state{this};
};

struct Local : quern::Actor<quern::Protocol<void(Spin)>> {
  void On(const Spin& /*m*/) {}
};

quern::Status Host(quern::System& system) {
  the_system = &system;
  quern::Status hosted = system.Host<Account>();
  hosted.Update(system.Host<Account>({.kind = "teller", .stateless_workers = 2}));
  hosted.Update(quern::HostNamed<Lobby>(system));
  hosted.Update(system.Spawn<Clerk>("clerk").status());
  hosted.Update(system.Spawn<Local>("only-" + system.name()).status());
  return hosted;
}

}  // namespace bank

int main() {
  auto options = quern::ClusterNode::FromEnvironment({.kinds = {bank::Host}});
  if (options.ok() && !options->datacenter.empty()) {
    options->home = [](const quern::GrainId& id) { return id.key.starts_with("eu") ? "eu" : "us"; };
  }
  if (options.ok() && (options->node == "scheduler" || options->node == "payer")) {
    options->kinds.push_back(quern::KindOf<bank::Payer>());
  }
  if (options.ok() && options->node == "scheduler") {
    options->kinds.push_back(quern::KindOf<bank::Alarm>());
    options->kinds.push_back(quern::SchedulesKind());
  }
  const auto node = options.ok() ? quern::ClusterNode::Start(*options) : options.status();
  if (!node.ok()) {
    std::cout << "failed: " << node.status() << "\n";
    return 1;
  }
  quern::System::CatchSignals();  // one may follow the next line at once
  std::cout << "serving: " << (*node)->admin_address() << "\n" << std::flush;
  return (*node)->RunUntilSignal().ok() ? 0 : 1;
}
