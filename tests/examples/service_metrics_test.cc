// The examples of quern/app_setting.h and quern/runtime/call_metrics.h.

#include <chrono>
#include <iostream>
#include <string>

#include <gtest/gtest.h>
#include <quern/config.h>
#include <quern/quern.h>
#include <quern/runtime/call_metrics.h>

namespace metrics_example {

struct Add {};
struct CartApi : quern::Protocol<int(Add)> {
  static constexpr std::string_view kKind = "cart";
};
struct Cart : quern::Grain<CartApi> {
  int On(const Add&) { return 1; }
};

TEST(ServiceMetricsExampleTest, AFlagSetsASettingOfTheProgram) {
  const int argc = 2;
  const char* const argv[] = {"shop", "--app-currency=CHF"};

  std::string currency = "EUR";
  std::string api_key;
  auto options = quern::Configure(
      argc, argv,
      {.app_settings = {
           {"currency", &currency, "Currency of all prices"},
           {.name = "api_key", .value = &api_key, .help = "Key of the bank", .secret = true}}});

  EXPECT_EQ(currency, "CHF");
  EXPECT_EQ(options.app_settings.size(), 2U);
}

TEST(ServiceMetricsExampleTest, TheCallsOfEachMessageArePrinted) {
  quern::System system({.workers = 1});
  ASSERT_TRUE(system.Host<Cart>().ok());
  ASSERT_TRUE(system.Grain<CartApi>("alice").Ask(Add{}, std::chrono::minutes(1)).ok());
  testing::internal::CaptureStdout();

  for (const quern::CallStats& calls : quern::CallStatsOf(system.Metrics())) {
    std::cout << calls.kind << " " << calls.message << ": " << calls.errors << " of " << calls.calls
              << " failed, 99 % took at most " << calls.Quantile(0.99) << " s\n";
  }

  EXPECT_TRUE(testing::internal::GetCapturedStdout().starts_with("cart Add: 0 of 1 failed"));
}

}  // namespace metrics_example
