// The examples of quern/named_actors.h, quern/ask_many.h and docs/use/named-actors.md.

#include "quern/named_actors.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/ask_many.h"
#include "quern/quern.h"
#include "quern/testing/status_matchers.h"

namespace named_examples {

using namespace std::chrono_literals;
using quern::testing::IsOk, quern::testing::IsOkAndHolds;

struct Seats {};
struct LobbyArguments {
  int seats = 0;
};

struct LobbyApi : quern::Protocol<int(Seats)> {
  static constexpr std::string_view kKind = "lobby";
  using Arguments = LobbyArguments;
};
struct Lobby : quern::Actor<LobbyApi> {
  explicit Lobby(LobbyArguments arguments) : seats(arguments.seats) {}
  int On(const Seats&) const { return seats; }
  const int seats;
};

TEST(NamedActorsExample, SpawnsFindsAndStops) {
  quern::System system("example");

  quern::Status hosted = quern::HostNamed<Lobby>(system);  // on each node where it may run
  quern::StatusOr<quern::Ref<LobbyApi>> lobby = quern::SpawnNamed<LobbyApi>(system, "eu-1", {8});
  auto same = quern::FindNamed<LobbyApi>(system, "eu-1");  // on any node
  quern::Status stopped = lobby->StopAndWait(5s);          // the name is free again

  EXPECT_THAT(hosted, IsOk());
  EXPECT_THAT(same, IsOkAndHolds(*lobby));
  EXPECT_THAT(stopped, IsOk());
}

struct Count {};
struct CartApi : quern::Protocol<int(Count)> {
  static constexpr std::string_view kKind = "cart";
};
struct Cart : quern::Grain<CartApi> {
  int On(const Count&) const { return static_cast<int>(key().size()); }
};

TEST(AskManyExample, ReturnsTheAnswersInOrder) {
  quern::System system("example");
  ASSERT_THAT(system.Host<Cart>(), IsOk());
  const std::vector<std::string> users = {"alice", "bob"};

  // NOLINTBEGIN(performance-inefficient-vector-operation): as in the header
  std::vector<quern::Ref<CartApi>> carts;
  for (const std::string& user : users) carts.push_back(system.Grain<CartApi>(user));
  std::vector<quern::StatusOr<int>> sizes = quern::AskMany(carts, Count{}, 2s);  // in order
  // NOLINTEND(performance-inefficient-vector-operation)

  EXPECT_THAT(sizes, testing::ElementsAre(IsOkAndHolds(5), IsOkAndHolds(3)));
}

}  // namespace named_examples
