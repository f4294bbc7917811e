// A grain that runs the script of a test, and a wallet that it calls.

#ifndef QUERN_TESTS_KEYS_RIG_H_
#define QUERN_TESTS_KEYS_RIG_H_

#include <chrono>
#include <functional>
#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "manual_store.h"
#include "quern/quern.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/header_scope.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"

namespace quern::testing::keys {

using std::chrono_literals::operator""h;
using std::chrono_literals::operator""min;
using std::chrono_literals::operator""s;

struct Pay {
  int64_t cents = 0;
};
struct Get {};
struct Nap {};
struct Play {};
struct Later {};
struct WalletApi : Protocol<int64_t(Pay), int64_t(Get), void(Nap), int64_t(Play), int64_t(Later)> {
  static constexpr std::string_view kKind = "wallet";
};

struct Wallet;
using Script = std::function<StatusOr<int64_t>(Wallet&, Context&)>;

struct Wallet : Grain<WalletApi> {
  explicit Wallet(const Script* its_script) : script(its_script) {}

  StatusOr<int64_t> On(const Pay& m) { return paid.SaveThen(*paid += m.cents); }
  int64_t On(const Get&) { return *paid; }
  Status On(const Nap&, Context& context) const { return context.Sleep(3s); }
  StatusOr<int64_t> On(const Play&, Context& context) { return (*script)(*this, context); }
  void On(const Later&, Deferred<int64_t> answer) { later = std::move(answer); }
  void PayLater() { After(1s, Pay{1}); }

  const Script* const script;
  Deferred<int64_t> later;
  State<int64_t> paid{this};
};

// Returns the value, or the code and the reason.
inline std::string Show(const StatusOr<int64_t>& reply) {
  if (reply.ok()) return std::to_string(*reply);
  const std::string reason(ReasonName(ReasonOf(reply.status())));
  return absl::StatusCodeToString(reply.status().code()) + (reason.empty() ? "" : " " + reason);
}

template <typename Api, typename M>
StatusOr<int64_t> AskWithKey(const Ref<Api>& to, std::string_view key, M message) {
  const HeaderScope scope({{kIdempotencyKeyHeader, key}});
  return to.Ask(std::move(message), 1min);
}

class Rig : public ::testing::Test {
 protected:
  Rig() {
    EXPECT_THAT(system_.Host<Wallet>({.kind = "order", .keep_replies = 1h}, &script_), IsOk());
    EXPECT_THAT(system_.Host<Wallet>({.keep_replies = 2h}, &inner_script_), IsOk());
    EXPECT_THAT(system_.Host<Wallet>({.kind = "plain"}, &inner_script_), IsOk());
  }

  // Runs `script_`, and then lets the calls end that it has left behind.
  std::string Call(std::string_view key = "k") {
    std::string reply = Show(AskWithKey(order_, key, Play{}));
    system_.RunFor(5s);
    return reply;
  }

  // Makes `calls` the script. The write of its first reply is lost, as in a crash.
  void CrashAfter(Script calls, const char* key = "k") {
    script_ = [&](Wallet& self, Context& context) {
      auto result = calls(self, context);
      context.Sleep(1s).IgnoreError();
      store_.held_kind = "order";
      return result;
    };
    const HeaderScope scope({{kIdempotencyKeyHeader, key}});
    auto reply = order_.AskAsync(Play{}, 1min);
    system_.RunFor(5s);
    store_.held_kind.clear();
    store_.Fail(absl::UnavailableError("crashed"));
    EXPECT_FALSE(std::move(reply).Await().ok());
    script_ = std::move(calls);
  }

  ManualStore store_;
  StepSystem system_{{.system = {.state_store = &store_}}};
  Script script_;        // of order_
  Script inner_script_;  // of the other grains
  const Ref<WalletApi> order_ = system_.Grain<WalletApi>("a", "order");
  const Ref<WalletApi> wallet_ = system_.Grain<WalletApi>("a");
  const Ref<WalletApi> plain_ = system_.Grain<WalletApi>("a", "plain");
};

}  // namespace quern::testing::keys

#endif  // QUERN_TESTS_KEYS_RIG_H_
