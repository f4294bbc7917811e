// Plain structs between two nodes: as messages, replies and the state of a grain, with no codec
// written by hand.

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "quern/cluster_node.h"
#include "quern/quern.h"

namespace plain_struct {

enum class Size { kSmall, kLarge };

struct Item {
  std::string name;
  Size size = Size::kSmall;
  std::optional<std::string> gift_for;
  bool operator==(const Item&) const = default;
};
struct Put {
  Item item;
  int amount = 1;
};
struct Receipt {
  std::vector<std::pair<Item, int>> lines;
  std::chrono::milliseconds took{};
  bool operator==(const Receipt&) const = default;
};
struct CheckOut {};

struct CartApi : quern::Protocol<void(Put), Receipt(CheckOut)> {
  static constexpr std::string_view kKind = "cart";
};

struct Cart : quern::Grain<CartApi> {
  struct Content {
    std::map<std::string, std::pair<Item, int>> items;
  };

  quern::Status On(const Put& m) {
    auto& [item, amount] = content->items[m.item.name];
    item = m.item;
    amount += m.amount;
    return content.Save();
  }
  Receipt On(const CheckOut&) {
    Receipt receipt;
    receipt.took = std::chrono::milliseconds(1500);
    for (const auto& [name, line] : content->items) receipt.lines.push_back(line);
    return receipt;
  }

  quern::State<Content> content{this};
};

std::unique_ptr<quern::ClusterNode> Start(const std::string& name) {
  quern::ClusterNodeOptions options;
  options.cluster = "plain structs";
  options.node = name;
  options.kinds = {quern::KindOf<Cart>()};
  auto node = quern::ClusterNode::Start(options);
  EXPECT_TRUE(node.ok()) << node.status();
  return node.ok() ? *std::move(node) : nullptr;
}

TEST(PlainStructTest, CrossesNodesAndIsStored) {
  auto first = Start("first");
  const auto second = Start("second");
  ASSERT_EQ(first->WaitForMembers(2, std::chrono::seconds(30)), absl::OkStatus());
  const Item tea{"tea", Size::kLarge, "Zoë"};
  const Item milk{"milk", Size::kSmall, std::nullopt};
  const Receipt expected{.lines = {{milk, 3}, {tea, 2}}, .took = std::chrono::milliseconds(1500)};

  // Each cart lives on one of the nodes; with twenty of them both directions are used.
  for (int i = 0; i < 20; ++i) {
    const std::string key = std::to_string(i);
    EXPECT_EQ(first->Grain<CartApi>(key).Ask(Put{tea, 2}), absl::OkStatus());
    EXPECT_EQ(second->Grain<CartApi>(key).Ask(Put{milk, 1}), absl::OkStatus());
    second->Grain<CartApi>(key).Tell(Put{milk, 2});
    EXPECT_EQ(second->Grain<CartApi>(key).Ask(CheckOut{}).value(), expected);
    EXPECT_EQ(first->Grain<CartApi>(key).Ask(CheckOut{}).value(), expected);
  }

  // The carts of the node that leaves are read from their records on the other.
  EXPECT_EQ(first->Stop(), absl::OkStatus());
  first.reset();
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(second->Grain<CartApi>(std::to_string(i)).Ask(CheckOut{}).value(), expected);
  }
}

}  // namespace plain_struct
