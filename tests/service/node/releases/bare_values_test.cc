// Numbers and strings outside a struct have no layout, and another release must not misread them.

#include <cstdint>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <google/protobuf/wrappers.pb.h>
#include <gtest/gtest.h>

#include "quern/runtime/call_headers.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/internal/kind_description.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/stored_map.h"
#include "quern/runtime/transaction.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::bare_values_test {

using namespace std::chrono_literals;
using ::testing::AllOf, ::testing::ElementsAre, ::testing::HasSubstr, ::testing::IsEmpty;
using testing::IsOk;

struct Cents {
  int64_t cents = 0;
};
struct Echo {
  int64_t number = 0;
};
struct Runs {};
template <typename R, typename M = int64_t>
struct EchoApi : Protocol<R(Echo), int(Runs), bool(M)> {
  static constexpr std::string_view kKind = "echo";
};

template <typename R>
struct Echoer : Grain<EchoApi<R>> {
  StatusOr<R> On(const Echo& echo) {
    ++*runs;
    if constexpr (std::is_same_v<R, std::string>) {
      return runs.SaveThen(std::to_string(echo.number));
    } else {
      return runs.SaveThen(R(echo.number));
    }
  }
  int On(const Runs&) { return *runs; }
  bool On(const int64_t& number) { return number < 0; }

  State<int> runs{this};
};

template <typename R>
HostedKind Echoes() {
  return KindOf<Echoer<R>>({.keep_replies = 1h, .transactional = true});
}

struct Put {
  int64_t bits = 0;
  bool in_map = false;
};
struct Show {};
struct TallyApi : Protocol<void(Put), std::string(Show)> {
  static constexpr std::string_view kKind = "tally";
};

template <typename T>
struct Tally : Grain<TallyApi> {
  explicit Tally(uint32_t version) : total(this, version) {}

  Status On(const Put& put) {
    (put.in_map ? parts.Edit("x") : *total) = static_cast<T>(put.bits);
    return total.Save();
  }
  std::string On(const Show&) { return std::to_string(parts.empty() ? *total : *parts.Find("x")); }

  State<T> total;
  StoredMap<std::string, T> parts{this, "parts"};
};

template <typename T>
HostedKind Tallies(uint32_t version = 1) {
  return KindOf<Tally<T>>({.activate_tries = 1}, version);
}

auto IsRefused(const std::string& why) {
  return ::testing::Property(
      &Status::message,
      ::testing::ResultOf([](auto text) { return std::string(text); }, HasSubstr(why)));
}

class BareValuesTest : public ::testing::Test {
 protected:
  // Adds a node, which the next calls come from.
  void Join(std::vector<HostedKind> kinds) {
    kinds_ = std::move(kinds);
    cluster_.Add();
    ASSERT_THAT(cluster_.Settle(), IsOk());
  }
  // Replaces the last node.
  void Deploy(HostedKind kind) {
    Join({std::move(kind)});
    ASSERT_THAT(cluster_.Stop(cluster_.size() - 2), IsOk());
    ASSERT_THAT(cluster_.Settle(), IsOk());
  }
  System& system() { return cluster_.system(cluster_.size() - 1); }

  template <typename R>
  StatusOr<R> Ask(int64_t number) {
    return system().Grain<EchoApi<R>>("a").Ask(Echo{number});
  }
  template <typename R>
  StatusOr<R> AskWithKey(int64_t number) {
    const std::string key = std::to_string(number);
    const HeaderScope keyed({{kIdempotencyKeyHeader, key}});
    return Ask<R>(number);
  }
  template <typename R>
  int CountRuns() {
    return system().Grain<EchoApi<R>>("a").Ask(Runs{}).value();
  }

  Status Save(const std::string& key, Put put) { return system().Grain<TallyApi>(key).Ask(put); }
  StatusOr<std::string> Read(const std::string& key) {
    return system().Grain<TallyApi>(key).Ask(Show{});
  }

 private:
  struct SharedStore : MemoryStateStore {
    bool seen_by_other_processes() const override { return true; }
    StatusOr<std::string> CommitScopeOf(const StateClaim&) override { return "memory"; }
  };

  SharedStore store_;
  std::vector<HostedKind> kinds_;
  testing::TestCluster cluster_{{.nodes = 1, .configure = [this](int, ClusterNodeOptions& options) {
                                   options.kinds = kinds_;
                                   options.system.state_store = &store_;
                                   options.system.logger = &NullLogger();
                                 }}};
};

TEST_F(BareValuesTest, AnAskForAnotherSortOfReplyIsRefusedBeforeItsHandler) {
  Deploy(Echoes<int64_t>());
  Join({});

  EXPECT_THAT(Ask<double>(5000).status(), IsRefused("would be read as a floating-point number"));
  EXPECT_THAT(Ask<std::string>(5000).status(), IsRefused("would be read as a string"));
  EXPECT_THAT(Ask<Cents>(5000).status(), IsRefused("would be read as a struct"));
  EXPECT_THAT(Ask<google::protobuf::Int64Value>(5000).status(), IsRefused("read as a struct"));
  EXPECT_EQ(CountRuns<int64_t>(), 0);

  system().Grain<EchoApi<double>>("a").Tell(Echo{1});  // a tell has no reply
  EXPECT_EQ(Ask<int>(5000).value(), 5000);
  EXPECT_EQ(CountRuns<int64_t>(), 2);
}

TEST_F(BareValuesTest, AStructIsNotSentToAnAskerOfABareReply) {
  Deploy(Echoes<Cents>());
  Join({});

  EXPECT_THAT(Ask<std::string>(5000).status(), IsRefused("is written as a struct"));
  EXPECT_EQ(CountRuns<Cents>(), 0);
  EXPECT_EQ(Ask<google::protobuf::Int64Value>(5000).value().value(), 5000);
}

TEST_F(BareValuesTest, AnIntegerReachesAPeerWithAnotherSignOnlyIfItFits) {
  Deploy(Echoes<int64_t>());
  Join({});
  const auto with_uint64 = system().Grain<EchoApi<uint64_t, uint64_t>>("a");

  EXPECT_EQ(with_uint64.Ask(Echo{5}).value(), 5U);
  EXPECT_THAT(with_uint64.Ask(Echo{-5}).status(), IsRefused("its reply is negative"));
  EXPECT_FALSE(with_uint64.Ask(uint64_t{5}).value());
  EXPECT_THAT(with_uint64.Ask(UINT64_MAX).status(), IsRefused("the message is above"));
}

TEST_F(BareValuesTest, ATransactionFailsForAnotherSortOfReply) {
  Deploy(Echoes<int64_t>());
  ASSERT_EQ(CountRuns<int64_t>(), 0);
  Join({Echoes<double>()});
  const auto grain = system().Grain<EchoApi<double>>("a");

  const Status done =
      Transact({grain}, [&](Transaction& tx) { return tx.Ask(grain, Echo{5000}).status(); });

  EXPECT_THAT(done, IsRefused("would be read as a floating-point number"));
  EXPECT_EQ(CountRuns<double>(), 0);
}

TEST_F(BareValuesTest, ARetryGetsNoStoredReplyOfAnotherSortAndDoesNotRunAgain) {
  Deploy(Echoes<int64_t>());
  ASSERT_THAT(AskWithKey<int64_t>(5000), IsOk());
  ASSERT_THAT(AskWithKey<int64_t>(-5), IsOk());

  Deploy(Echoes<double>());
  EXPECT_THAT(AskWithKey<double>(5000).status(), IsRefused("is written as an integer"));
  Deploy(Echoes<Cents>());
  EXPECT_THAT(AskWithKey<Cents>(5000).status(), IsRefused("is written as an integer"));
  ASSERT_THAT(AskWithKey<Cents>(7), IsOk());
  Deploy(Echoes<std::string>());
  EXPECT_THAT(AskWithKey<std::string>(7).status(), IsRefused("is written as a struct"));
  Deploy(Echoes<uint64_t>());
  EXPECT_THAT(AskWithKey<uint64_t>(-5).status(), IsRefused("is negative"));

  EXPECT_EQ(AskWithKey<uint64_t>(5000).value(), 5000U);
  EXPECT_EQ(CountRuns<uint64_t>(), 3);
}

TEST_F(BareValuesTest, AStoredIntegerKeepsItsSign) {
  Deploy(Tallies<int64_t>());
  ASSERT_THAT(Save("debt", {-5}), IsOk());
  ASSERT_THAT(Save("entry", {-5, true}), IsOk());
  ASSERT_THAT(Save("credit", {5}), IsOk());

  Deploy(Tallies<uint64_t>());
  EXPECT_THAT(Read("debt").status(), IsRefused("its type was signed"));
  EXPECT_THAT(Read("entry").status(), IsRefused("its type was signed"));
  EXPECT_EQ(Read("credit").value(), "5");
  EXPECT_THAT(Save("huge", {-1}), IsRefused("higher schema version"));
  EXPECT_THAT(Save("huge entry", {-1, true}), IsRefused("a map with another name"));

  Deploy(Tallies<int64_t>());
  EXPECT_EQ(Read("debt").value(), "-5");
  EXPECT_EQ(Read("entry").value(), "-5");

  Deploy(Tallies<uint64_t>(/*version=*/2));
  EXPECT_THAT(Read("debt").status(), IsRefused("its type was signed"));
  EXPECT_THAT(Save("credit", {-1}), IsOk());
}

TEST_F(BareValuesTest, ANarrowUnsignedIntegerMayGrowButNotBecomeSignedThen) {
  Deploy(Tallies<uint32_t>());
  ASSERT_THAT(Save("huge", {5}), IsOk());

  Deploy(Tallies<uint64_t>());
  ASSERT_THAT(Save("huge", {-1}), IsOk());
  ASSERT_THAT(Save("entry", {-1, true}), IsOk());

  Deploy(Tallies<int64_t>());
  EXPECT_THAT(Read("huge").status(), IsRefused("its type was unsigned"));
  EXPECT_THAT(Read("entry").status(), IsRefused("its type was unsigned"));
}

template <typename Old, typename New>
std::vector<std::string> RisksOfReply() {
  const internal::KindDescription kind{
      .messages = internal::MessageLayoutsOf(&internal::kWireTable<EchoApi<Old>>)};
  return kind.RefusalsOf(internal::MessageLayoutsOf(&internal::kWireTable<EchoApi<New>>));
}

TEST(BareValuesCheckTest, TheCheckOfAReleaseNamesAReplyOfAnotherSort) {
  const auto names_reply = ElementsAre(AllOf(HasSubstr("the reply to"), HasSubstr("Echo")));

  EXPECT_THAT((RisksOfReply<int64_t, double>()), names_reply);
  EXPECT_THAT((RisksOfReply<int64_t, Cents>()), names_reply);
  EXPECT_THAT((RisksOfReply<Cents, std::string>()), names_reply);
  EXPECT_THAT((RisksOfReply<int64_t, uint64_t>()), IsEmpty());
  EXPECT_THAT((RisksOfReply<Cents, google::protobuf::Int64Value>()), IsEmpty());
}

}  // namespace quern::bare_values_test
