#include "view/vertex_cover.h"

#include <bit>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/runtime/random.h"

namespace quern::cluster::internal {
namespace {

using Edges = std::vector<std::pair<size_t, size_t>>;

Graph GraphOf(size_t vertices, const Edges& edges) {
  Graph graph(vertices);
  for (const auto& [a, b] : edges) {
    graph[a].insert(b);
    graph[b].insert(a);
  }
  return graph;
}

TEST(VertexCoverTest, TheLowerEndOfASingleEdgeIsTaken) {
  EXPECT_THAT(MinimumVertexCover(GraphOf(3, {{1, 2}})), ::testing::ElementsAre(1));
  EXPECT_THAT(MinimumVertexCover(GraphOf(3, {})), ::testing::IsEmpty());
}

TEST(VertexCoverTest, ItIsAsSmallAsTheBestOfAllSubsets) {
  constexpr size_t kVertices = 9;
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    const auto random = SeededRandom(seed);
    Edges edges;
    for (uint64_t i = random->Below(20); i > 0; --i) {
      const size_t a = random->Below(kVertices);
      edges.emplace_back(a, (a + 1 + random->Below(kVertices - 1)) % kVertices);
    }
    const auto covers = [&](unsigned subset) {
      return std::ranges::all_of(edges, [subset](const auto& edge) {
        return ((subset >> edge.first | subset >> edge.second) & 1) != 0;
      });
    };
    int fewest = kVertices;
    for (unsigned subset = 0; subset < 1u << kVertices; ++subset) {
      if (covers(subset)) fewest = std::min(fewest, std::popcount(subset));
    }

    unsigned chosen = 0;
    for (const size_t vertex : MinimumVertexCover(GraphOf(kVertices, edges)))
      chosen |= 1u << vertex;

    EXPECT_TRUE(covers(chosen)) << "seed " << seed;
    EXPECT_EQ(std::popcount(chosen), fewest) << "seed " << seed;
  }
}

TEST(VertexCoverTest, TheSmallerSideOfALargeSplitIsTaken) {
  Edges edges;
  for (size_t a = 0; a < 600; ++a) {
    for (size_t b = 600; b < 1024; ++b) edges.emplace_back(a, b);
  }

  const std::set<size_t> cover = MinimumVertexCover(GraphOf(1024, edges));

  EXPECT_EQ(cover.size(), 424u);
  EXPECT_EQ(*cover.begin(), 600u);
}

}  // namespace
}  // namespace quern::cluster::internal
