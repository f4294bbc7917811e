#include "quern/runtime/internal/provider_error.h"

#include <memory>
#include <string>

#include <absl/strings/cord.h>
#include <absl/synchronization/mutex.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/cluster_node.h"
#include "quern/fetch.h"
#include "quern/http.h"
#include "quern/quern.h"
#include "quern/testing/test_cluster.h"

// The port exposes no message of the namespace quern.
namespace provider_error_test {

using namespace quern;
using ::testing::HasSubstr;
using ::testing::Not;

Status ErrorOfProvider(int status) {
  return FetchResponse{.status = status, .body = "the key k-7f3a has expired"}.ToStatus();
}

struct Pay {
  int32_t status = 401;
  std::string way = {};
};
struct CartApi : Protocol<void(Pay)> {
  static constexpr std::string_view kKind = "cart";
};
struct Cart : Grain<CartApi> {
  Status On(const Pay& pay) {
    Status error = ErrorOfProvider(pay.status);
    if (pay.way == "message")
      return absl::InternalError("not paid: " + std::string(error.message()));
    if (pay.way == "text") return absl::InvalidArgumentError("not paid: " + error.ToString());
    if (pay.way == "value") return StatusOr<int>(error).value() == 0 ? Status() : error;
    if (pay.way == "fetch") return Fetch({.url = "http://127.0.0.1", .key = "\n"}).status();
    for (int i = 0; pay.way == "payloads" && i < 20; ++i)
      error.SetPayload(std::to_string(i), absl::Cord("own"));
    return error;
  }
};

class Lines : public Logger {
 public:
  bool IsOn(LogLevel level) const override { return level >= LogLevel::kWarn; }
  void Log(LogLevel, std::string_view, std::initializer_list<LogField> fields) override {
    const absl::MutexLock lock(&mutex_);
    for (const LogField& field : fields) {
      if (field.name == "why") whys_ += std::get<std::string>(field.value) + "\n";
    }
  }
  std::string whys() {
    const absl::MutexLock lock(&mutex_);
    return whys_;
  }

 private:
  absl::Mutex mutex_;
  std::string whys_;
};

class ProviderErrorTest : public ::testing::Test {
 protected:
  void Start(HttpOptions http = {}) {
    ClusterNodeOptions options{.cluster = "shop",
                               .kinds = {FetchWith({.proxy = ""}), KindOf<Cart>()},
                               .admin = {.local_socket = false}};
    options.system.logger = &log_;
    options.http = std::move(http);
    options.http.listen = "127.0.0.1:0";
    options.http.expose = {
        Expose<CartApi, Pay>(),
        ExposeRoute("POST /pay", [](const HttpCall&, Context&) -> StatusOr<HttpReply> {
          return ErrorOfProvider(404);
        })};
    node_ = ClusterNode::Start(options).value();
  }

  // Returns the status and the body.
  std::string Post(const std::string& body, const std::string& path = "/v1/cart/1/Pay") {
    const FetchResponse response =
        Fetch(node_->system(),
              {.method = "POST", .url = "http://" + node_->http_address() + path, .body = body})
            .value();
    return std::to_string(response.status) + " " + response.body;
  }

  static std::string Hidden(const std::string& code, const std::string& message) {
    return R"(502 {"error":{"code":")" + code + R"(","message":")" + message +
           "\",\"source\":\"handler\"}}\n";
  }
  static std::string Refused() {
    return Hidden("FAILED_PRECONDITION", "a call of another service has failed");
  }

  Lines log_;
  std::unique_ptr<ClusterNode> node_;
};

TEST_F(ProviderErrorTest, TheTextGoesToTheLogAndNotToTheClient) {
  Start();

  EXPECT_EQ(Post("{}"), Refused());
  EXPECT_EQ(Post("{}", "/pay"), Refused());
  EXPECT_EQ(Post(R"({"way":"fetch"})"), Refused());

  EXPECT_THAT(log_.whys(), HasSubstr("HTTP status 401"));
  EXPECT_THAT(log_.whys(), HasSubstr("k-7f3a"));
  EXPECT_THAT(log_.whys(), HasSubstr("fetch from 127.0.0.1"));
}

TEST_F(ProviderErrorTest, TheCodeTellsATransientFailureFromAnUnknownOutcome) {
  Start();

  EXPECT_EQ(Post(R"({"status":429})"), Hidden("UNAVAILABLE", "another service is unavailable"));
  EXPECT_EQ(Post(R"({"status":500})"),
            Hidden("DEADLINE_EXCEEDED", "the outcome of a call of another service is unknown"));
}

TEST_F(ProviderErrorTest, AnErrorThatQuotesItHasNoBodyEither) {
  Start();

  EXPECT_THAT(Post(R"({"way":"message"})"), HasSubstr(R"("not paid: HTTP status 401")"));
  EXPECT_EQ(Post(R"({"way":"text"})"), Refused());
  EXPECT_THAT(Post(R"({"way":"value"})"), Not(HasSubstr("k-7f3a")));
}

TEST_F(ProviderErrorTest, TheAuthenticationKeepsItsStatusWithoutTheText) {
  HttpOptions http;
  http.authenticate = [](const HttpCall&) -> StatusOr<std::string> { return ErrorOfProvider(401); };
  Start(http);

  EXPECT_THAT(Post("{}"), ::testing::MatchesRegex("403 .*another service has not confirmed.*"));
  EXPECT_THAT(log_.whys(), HasSubstr("k-7f3a"));
}

TEST_F(ProviderErrorTest, TheMarkReachesEachNodeOfEachDatacenter) {
  quern::testing::TestCluster cluster(
      {.nodes = 2,
       .kinds = {KindOf<Cart>({.placement = {.scope = GrainScope::kGlobal}})},
       .datacenters = {"eu", "us"}});

  for (int node = 0; node < cluster.size(); ++node) {
    const auto cart = cluster.system(node).Grain<CartApi>("1");
    EXPECT_EQ(cart.Ask(Pay{409}), ErrorOfProvider(409));
    EXPECT_EQ(cart.Ask(Pay{409, "payloads"}).GetPayload(internal::kProviderPayload),
              absl::Cord("409"));
  }
}

}  // namespace provider_error_test
