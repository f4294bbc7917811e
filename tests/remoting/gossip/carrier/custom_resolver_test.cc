#include "discovery/custom_resolver.h"

#include <stdexcept>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "discovery/discovery_limits.h"
#include "fake_resolver.h"
#include "quern/testing/virtual_time.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class CustomResolverTest : public ::testing::Test {
 protected:
  using Query = Resolver::Query;

  struct Scripted : NameResolver {
    Scripted() = default;
    Scripted(const Scripted&) = delete;
    Scripted& operator=(const Scripted&) = delete;

    void LookUpAddresses(const std::string& /*name*/, Done done) override { script(done); }
    void LookUpService(const std::string& /*name*/, Done done) override { script(done); }
    std::function<void(const Done&)> script = [this](const Done& done) { held.push_back(done); };
    std::vector<Done> held;
  };

  CustomResolverTest() {
    auto dns = std::make_unique<FakeResolver>(*executor_);
    dns->records["shop"] = {{"10.9.9.9"}};
    resolver_ = NewCustomResolver(custom_, std::move(dns), *executor_);
  }

  // Adds the outcome to answers_ when it comes.
  void Begin(Query query = Query::kAddresses, const std::string& name = "shop") {
    resolver_->Lookup(query, name, [this](const StatusOr<DnsAnswer>& answer) {
      std::string& text = answers_.emplace_back(answer.ok() ? "" : answer.status().ToString());
      if (!answer.ok()) return;
      for (const DnsRecord& record : answer->records) {
        text += record.host + "/" + std::to_string(record.port) + " ";
      }
      if (answer->omitted > 0) text += "and " + std::to_string(answer->omitted);
    });
  }

  // Returns the outcome of a lookup that the program answers inside the call.
  std::string OutcomeOf(const StatusOr<DnsAnswer>& answer, Query query = Query::kAddresses) {
    custom_->script = [answer](const NameResolver::Done& done) { done(answer); };
    answers_.clear();
    Begin(query);
    EXPECT_THAT(answers_, IsEmpty());
    time_.RunFor(10s);
    EXPECT_EQ(answers_.size(), 1u);
    return answers_.at(0);
  }

  testing::VirtualTime time_;
  std::unique_ptr<testing::VirtualExecutor> executor_ = time_.NewExecutor();
  const std::shared_ptr<Scripted> custom_ = std::make_shared<Scripted>();
  std::unique_ptr<Resolver> resolver_;
  std::vector<std::string> answers_;
};

TEST_F(CustomResolverTest, RecordsKeepTheirOrderAndGetTheirUsualForm) {
  EXPECT_EQ(OutcomeOf(DnsAnswer{{{" 10.0.0.7\n"}, {"FD00:0::7"}, {"[::1]"}, {"localhost"}}}),
            "10.0.0.7/0 fd00::7/0 ::1/0 127.0.0.1/0 ");
  EXPECT_EQ(OutcomeOf(DnsAnswer{{{"Web-1", 7}, {"10.0.0.7", 8}}}, Query::kServices),
            "web-1/7 10.0.0.7/8 ");
}

TEST_F(CustomResolverTest, AMalformedAnswerIsRefusedWithItsCause) {
  EXPECT_EQ(OutcomeOf(DnsAnswer{}),
            "NOT_FOUND: cannot look up shop: the resolver has no records for it");
  for (const char* host : {"", "web-1", "10.0.0.7:7946", "[::1]:7946", "unix:/a", "10.0.0.256"}) {
    EXPECT_THAT(OutcomeOf(DnsAnswer{{{host}}}), HasSubstr("is not an IP address")) << host;
  }
  EXPECT_THAT(OutcomeOf(DnsAnswer{{{"web-1:7", 7}}}, Query::kServices), HasSubstr("\"web-1:7\""));
  EXPECT_THAT(OutcomeOf(DnsAnswer{{{"web-1"}}}, Query::kServices), HasSubstr("needs a port"));
}

TEST_F(CustomResolverTest, OnlyUnimplementedPassesTheQuestionToDns) {
  EXPECT_EQ(OutcomeOf(absl::UnimplementedError("")), "10.9.9.9/0 ");
  EXPECT_EQ(OutcomeOf(absl::NotFoundError("gone")), "NOT_FOUND: cannot look up shop: gone");
  EXPECT_EQ(OutcomeOf(absl::InternalError("broken")), "UNAVAILABLE: cannot look up shop: broken");
}

TEST_F(CustomResolverTest, AnAddressIsNotLookedUp) {
  Begin(Query::kAddresses, "fd00::7");
  time_.RunFor(1s);

  EXPECT_THAT(answers_, ElementsAre("fd00::7/0 "));
  EXPECT_THAT(custom_->held, IsEmpty());
}

TEST_F(CustomResolverTest, AnExceptionFailsTheLookup) {
  custom_->script = [](const NameResolver::Done&) { throw std::runtime_error("no registry"); };

  Begin();
  time_.RunFor(10s);

  EXPECT_THAT(answers_, ElementsAre(HasSubstr("has thrown: no registry")));
}

TEST_F(CustomResolverTest, ALookupEndsOnceAndInTime) {
  Begin();
  Begin();

  custom_->held[0](DnsAnswer{{{"10.0.0.1"}}});
  custom_->held[0](DnsAnswer{{{"10.0.0.2"}}});
  time_.RunFor(limits::kDnsTimeout + 1ms);
  custom_->held[1](DnsAnswer{{{"10.0.0.3"}}});
  time_.RunFor(1s);

  EXPECT_THAT(answers_, ElementsAre("10.0.0.1/0 ", HasSubstr("DEADLINE_EXCEEDED")));
}

TEST_F(CustomResolverTest, AnAnswerMayOutliveTheResolverAndItsExecutor) {
  Begin();
  Begin();
  custom_->held[0](DnsAnswer{{{"10.0.0.1"}}});

  resolver_.reset();
  time_.RunFor(10s);
  executor_.reset();
  custom_->held[1](DnsAnswer{{{"10.0.0.2"}}});

  EXPECT_THAT(answers_, IsEmpty());
}

TEST_F(CustomResolverTest, LookupsAndRecordsAreBounded) {
  for (size_t i = 0; i <= limits::kDnsLookupsMax; ++i) Begin();
  custom_->held[0](DnsAnswer{std::vector<DnsRecord>(limits::kDnsRecordsMax + 3, {"10.0.0.1"})});
  time_.RunFor(1s);

  EXPECT_THAT(answers_, ElementsAre(HasSubstr("too many lookups"), ::testing::EndsWith("and 3")));
}

}  // namespace
}  // namespace quern::gossip
