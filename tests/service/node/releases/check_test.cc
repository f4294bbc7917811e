// The check before a deployment. It ends its process, so each one runs in a child.

#include <unistd.h>

#include <cstdlib>

#include "quern/cluster_node.h"
#include "quern/runtime/internal/system_access.h"
#include "releases.h"

namespace quern::history_test {
namespace {

struct Customer {
  std::string name = {};
  int64_t phone = 0;
};
struct CustomerWithCity {
  std::string name = {};
  int64_t phone = 0;
  std::string city = {};
};
struct RenamedCustomer {
  std::string name = {};
  int64_t fax = 0;
};
struct DeclaredCustomer {
  static constexpr std::string_view kQuernChanges = "renamed phone to fax";
  std::string name = {};
  int64_t fax = 0;
};
struct RetypedCustomer {
  std::string name = {};
  std::string phone = {};
};

class CheckTest : public ::testing::TestWithParam<std::string> {
 protected:
  // A child runs the test again up to its own check, so it gets the store through its environment.
  CheckTest() {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    if (std::getenv(kStore) != nullptr)
      return;  // NOLINT(concurrency-mt-unsafe): no other thread runs yet
    folder_.emplace();
    if (GetParam() == "Postgres") server_.emplace();
    setenv(kStore, (server_.has_value() ? (*server_)->url() : folder_->path()).c_str(),
           1);  // NOLINT(concurrency-mt-unsafe)
    node_ = ClusterNode::Start(OptionsFor<Customer>()).value();
    EXPECT_THAT(node_->Grain<HolderApi<Customer>>("ada").Ask(Set<Customer>{{"Ada", 5}}, kPatience),
                IsOk());
  }
  ~CheckTest() override { unsetenv(kStore); }  // NOLINT(concurrency-mt-unsafe)

  template <typename T>
  static ClusterNodeOptions OptionsFor() {
    ClusterNodeOptions options{.cluster = "shop",
                               .kinds = {KindOf<Holder<T>>({.keep_json = true})}};
    options.log = LogLevel::kError;
    (GetParam() == "Postgres" ? options.state_store : options.data) =
        std::getenv(kStore);  // NOLINT(concurrency-mt-unsafe)
    return options;
  }

  static void Check(ClusterNodeOptions options) {
    dup2(STDERR_FILENO, STDOUT_FILENO);
    options.check_release = true;
    ClusterNode::Start(options).IgnoreError();
  }

  size_t CountReleases() {
    auto described = Begin<internal::KindDescription>([&](auto done) {
      internal::KindTables::Of(internal::StateStoreOf(node_->system()))
          .front()
          ->descriptions()
          .Change("person", nullptr, kPatience, done);
    });
    return described.get().value().releases.size();
  }

  static constexpr char kStore[] = "CHECK_TEST_STORE";

  std::optional<TempFolder> folder_;
  std::optional<postgres::Server> server_;
  std::unique_ptr<ClusterNode> node_;
};

TEST_P(CheckTest, ItListsRefusalsBesideARunningNodeAndChangesNothing) {
  ClusterNodeOptions elsewhere = OptionsFor<Customer>();
  elsewhere.data = elsewhere.state_store = "";

  EXPECT_EXIT(Check(OptionsFor<Customer>()), ::testing::ExitedWithCode(0),
              "person: 1 state in .*\nNothing would be refused");
  EXPECT_EXIT(Check(OptionsFor<CustomerWithCity>()), ::testing::ExitedWithCode(0),
              "delayed: queries that name city");
  EXPECT_EXIT(Check(OptionsFor<RenamedCustomer>()), ::testing::ExitedWithCode(1),
              "refused: 1 of 1 states, such as ada: .*renamed phone to fax");
  EXPECT_EXIT(Check(OptionsFor<DeclaredCustomer>()), ::testing::ExitedWithCode(0),
              "Nothing would be refused");
  EXPECT_EXIT(Check(OptionsFor<RetypedCustomer>()), ::testing::ExitedWithCode(1),
              "refused: 1 of 1 states, such as ada: .*phone");
  EXPECT_EXIT(Check(elsewhere), ::testing::ExitedWithCode(2), "no stored state");

  ClusterNodeOptions unique = OptionsFor<Customer>();
  unique.kinds = {KindOf<Holder<Customer>>({.keep_json = true, .unique = {"phone"}})};
  if (node_ != nullptr)
    node_->Grain<HolderApi<Customer>>("bob")
        .Ask(Set<Customer>{{"Bob", 5}}, kPatience)
        .IgnoreError();
  EXPECT_EXIT(Check(unique), ::testing::ExitedWithCode(1),
              "such as bob: its unique field phone has the same value as that of ada");

  EXPECT_EQ(CountReleases(), 1U);
  EXPECT_THAT(node_->Grain<HolderApi<Customer>>("ada").Ask(Set<Customer>{}, kPatience), IsOk());
}

INSTANTIATE_TEST_SUITE_P(Stores, CheckTest, ::testing::Values("Sqlite", "Postgres"), NameOfStore);

}  // namespace
}  // namespace quern::history_test
