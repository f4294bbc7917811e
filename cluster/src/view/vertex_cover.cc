#include "view/vertex_cover.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace quern::cluster::internal {
namespace {

// Vertices and edges that the search visits after its first result. So many take some milliseconds.
constexpr size_t kCoverWorkMax = 1'000'000;

class CoverSearch {
 public:
  explicit CoverSearch(const Graph& graph) : graph_(graph), taken_(graph.size()) {
    for (const std::set<size_t>& edges : graph) open_.push_back(edges.size());
  }

  std::set<size_t> Run() {
    Descend();
    return {best_->begin(), best_->end()};
  }

 private:
  // A cover has either a vertex or all of its neighbors.
  void Descend() {
    if (best_ && (cover_.size() >= best_->size() || work_ > kCoverWorkMax)) return;
    work_ += graph_.size();
    std::optional<size_t> widest;
    for (size_t vertex = 0; vertex < graph_.size(); ++vertex) {
      if (!taken_[vertex] && open_[vertex] > (widest ? open_[*widest] : 0)) widest = vertex;
    }
    if (!widest) {
      if (!best_) work_ = 0;
      best_ = cover_;
      return;
    }
    Try({*widest});
    if (open_[*widest] == 1 || work_ > kCoverWorkMax) return;
    std::vector<size_t> neighbors;
    for (const size_t neighbor : graph_[*widest]) {
      if (!taken_[neighbor]) neighbors.push_back(neighbor);
    }
    Try(neighbors);
  }

  void Try(const std::vector<size_t>& vertices) {
    for (const size_t vertex : vertices) {
      taken_[vertex] = true;
      cover_.push_back(vertex);
      for (const size_t neighbor : graph_[vertex]) --open_[neighbor];
      work_ += graph_[vertex].size();
    }
    Descend();
    for (const size_t vertex : vertices) {
      taken_[vertex] = false;
      cover_.pop_back();
      for (const size_t neighbor : graph_[vertex]) ++open_[neighbor];
    }
  }

  const Graph& graph_;
  std::vector<bool> taken_;
  std::vector<size_t> open_;  // per vertex: its neighbors that are not taken
  std::vector<size_t> cover_;
  std::optional<std::vector<size_t>> best_;
  size_t work_ = 0;
};

}  // namespace

std::set<size_t> MinimumVertexCover(const Graph& graph) { return CoverSearch(graph).Run(); }

}  // namespace quern::cluster::internal
