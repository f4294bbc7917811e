// Chooses the members that have to go so that all others reach each other: a minimum vertex cover of the
// broken links, by branch and bound. A pure function.

#ifndef QUERN_CLUSTER_SRC_VIEW_VERTEX_COVER_H_
#define QUERN_CLUSTER_SRC_VIEW_VERTEX_COVER_H_

#include <cstddef>
#include <set>
#include <vector>

namespace quern::cluster::internal {

// For each vertex, the vertices with which it shares an edge. Each edge stands at both ends.
using Graph = std::vector<std::set<size_t>>;

// Returns as few vertices as possible that touch all edges. Between equal choices it takes the vertex with
// more edges, then the lower one. The search is bounded, so for a large and irregular graph the result may
// only be as good as that of the greedy algorithm.
std::set<size_t> MinimumVertexCover(const Graph& graph);

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_VIEW_VERTEX_COVER_H_
