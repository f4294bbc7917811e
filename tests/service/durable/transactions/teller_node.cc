// The node of fetch_test.py and kills_test.py. With the argument "check" it judges the history on its input instead.

#include <cstdlib>
#include <iostream>
#include <iterator>

#include "payout.h"
#include "quern/cluster_node.h"
#include "quern/fetch.h"
#include "quern/http.h"
#include "serial_order.h"

struct Get {
  std::string url = {};
  std::string method = "GET";
  std::string key = {};
  int32_t timeout_ms = 60'000;
};

namespace quern::bank_test {

struct Got {
  std::string error = {};
  int32_t status = 0;
  std::string body = {};
  int64_t retry_after_s = 0;
};
struct FetcherApi : Protocol<Got(Get)> {
  static constexpr std::string_view kKind = "fetcher";
};
struct Fetcher : Grain<FetcherApi> {
  Got On(const Get& get) {
    const auto got = Fetch({.method = get.method,
                            .url = get.url,
                            .key = get.key,
                            .timeout = 1ms * get.timeout_ms,
                            .response_bytes_max = 10'000});
    if (!got.ok()) return {got.status().ToString()};
    return {"", got->status, got->body, got->retry_after / 1s};
  }
};

std::string Variable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

Status Pay(int64_t payment, const std::string& key) {
  if (!Variable("BROKEN").empty()) throw std::runtime_error("a bug \xff");
  const auto paid = Fetch(
      {.method = "POST", .url = Variable("PAYMENT_URL") + std::to_string(payment), .key = key});
  return paid.ok() ? paid->ToStatus() : paid.status();
}

// The work that a node stores with this clock is due on any machine.
struct PastClock : Clock {
  Time Now() const override { return SystemClock().Now(); }
  WallTime WallNow() const override { return SystemClock().WallNow() - std::chrono::years(7); }
};

Status Serve() {
  auto options = ClusterNode::FromEnvironment(
      {.kinds = {FetchWith({.ca_file = Variable("CA_FILE"), .proxy = Variable("PROXY")}),
                 KindOf<Fetcher>(),
                 KindOf<Account>(
                     {.placement = {.scope = GrainScope::kGlobal}, .transactional = true}),
                 KindOf<Teller>({.placement = {.scope = GrainScope::kGlobal}, .keep_replies = 1h}),
                 WorkflowKind<Payout>({}, &Pay), SchedulesKind()},
       .http = {.expose = {Expose<FetcherApi>(), Expose<AccountApi>(), Expose<TellerApi>(),
                           Expose<PayoutApi, Move, AwaitResult, DescribeWorkflow>()}}});
  if (!options.ok()) return options.status();
  PastClock past;
  if (!Variable("IN_THE_PAST").empty()) options->system.clock = &past;
  if (!options->datacenter.empty())
    options->home = [](const GrainId& id) { return id.key.back() % 2 == 0 ? "eu" : "us"; };
  const auto node = ClusterNode::Start(*options);
  return node.ok() ? (*node)->RunUntilSignal() : node.status();
}

Status CheckInput() {
  const auto history =
      FromJson<BankHistory>(std::string(std::istreambuf_iterator<char>(std::cin), {}));
  if (history.ok()) std::cout << SerialOrder::Check(*history);
  return history.status();
}

}  // namespace quern::bank_test

int main(int argc, char** /*argv*/) {
  const quern::Status ended = argc > 1 ? quern::bank_test::CheckInput() : quern::bank_test::Serve();
  if (!ended.ok()) std::cerr << ended << "\n";
  return ended.ok() ? 0 : 1;
}
