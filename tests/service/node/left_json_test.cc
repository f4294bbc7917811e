// A kind with keep_json becomes global while its datacenter has a state of it.

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "homes/kind_homes.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/datacenter/global_state_catalog.h"
#include "quern/datacenter/home_state_store.h"
#include "quern/quern.h"
#include "quern/remoting/asio_io.h"
#include "quern/runtime/memory_state_catalog.h"
#include "quern/runtime/state_transfer.h"

namespace quern::left_json_test {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

struct Total {
  int64_t cents = 0;
};
struct PurseApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "purse";
};
struct Purse : Grain<PurseApi> {
  StatusOr<int64_t> On(const int64_t& cents) { return total.SaveThen(total->cents += cents); }
  State<Total> total{this};
};

class LeftJsonTest : public ::testing::Test {
 protected:
  void SetUp() override {
    System system({.name = "shop", .workers = 1, .state_store = &own_.store()});
    ASSERT_EQ(system.Host<Purse>({.keep_json = true}), Status());
    ASSERT_EQ(system.Grain<PurseApi>("ann").Ask(int64_t{5}, 60s).status(), Status());
  }

  // Returns what the start of the only datacenter refuses.
  std::string Refusal() {
    const auto list = [](StateCatalog& catalog) {
      return [&catalog](const std::string& kind, const StateCatalog::Visitor& visit) {
        return catalog.ForEach(kind, 60s, visit);
      };
    };
    const internal::HomeStores stores{list(own_), list(global_)};
    const std::string kind = "purse";
    const std::string scope(internal::kGlobalScope);
    const std::string datacenter = "eu";
    const internal::HomeFunction rule;
    internal::ClaimsOfKind claims;
    internal::HomeChanges changes;
    internal::KindHomes homes(
        {kind, rule, scope, datacenter, /*is_alone=*/true, /*is_settled=*/false,
         /*changes_scope=*/true, /*keeps_json=*/true},
        stores, claims, changes);
    EXPECT_EQ(homes.CompareStates(), Status());
    return changes.first;
  }

  Status Copy() {
    datacenter::GlobalStateCatalog global(global_, {});
    return CopyStates(own_, global, {.kind = "purse"}).status();
  }

  const GrainId id_{"purse", "ann"};
  MemoryStateCatalog own_;
  MemoryStateCatalog global_;
};

TEST_F(LeftJsonTest, TheStartIsRefusedUntilTheStateIsCopiedAndDeleted) {
  EXPECT_THAT(Refusal(), HasSubstr("CopyStates"));
  ASSERT_EQ(Copy(), Status());
  EXPECT_THAT(Refusal(), HasSubstr("DeleteState"));
  ASSERT_EQ(DeleteState(own_, id_), Status());

  EXPECT_EQ(Refusal(), "");
}

TEST_F(LeftJsonTest, TheClaimIsRefusedUntilTheStateIsCopied) {
  const auto io = remoting::AsioIo::Start({.name = "test"}).value();
  datacenter::HomeStateStoreOptions options{
      .cluster = "shop", .own = &own_.store(), .global_store = &global_};
  options.list_own = [](const std::string&, Duration, const auto& done) {
    done(std::vector<StoredState>());
  };
  datacenter::HomeStateStore home(*io, options);
  System system({.name = "shop", .workers = 1, .state_store = &home});
  home.Attach(system);
  ASSERT_EQ(system.Host<Purse>({.keep_json = true}), Status());
  const auto claim = [&] {
    return internal::BlockFor<ClaimedState>(
        60s, [&](auto done) { home.Claim(id_, {1, 9, 1, 1}, 60s, done); });
  };

  EXPECT_THAT(claim().status().ToString(), HasSubstr("its events or JSON"));
  ASSERT_EQ(Copy(), Status());
  EXPECT_TRUE(claim().value().exists);
}

}  // namespace quern::left_json_test
