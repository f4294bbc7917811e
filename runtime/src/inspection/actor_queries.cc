#include "inspection/actor_queries.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "actor/actor_cell.h"
#include "system/actor_listing.h"
#include "system/backlog.h"
#include "system/system_core.h"

namespace quern::internal {
namespace {

using Cells = std::vector<CellPtr<ActorNode>>;

Cells ChildrenOf(ActorNode& parent, std::string_view after, size_t limit) {
  Family* const family = parent.family_if_any();
  if (family == nullptr) return {};
  const std::string_view name = after.substr(after.rfind('/') + 1);
  Cells children = family->children.From(name, limit + 1);
  if (!children.empty() && children.front()->name().text() == name)
    children.erase(children.begin());
  children.resize(std::min(children.size(), limit));
  return children;
}

Cells Select(ActorNode& root, const ActorQuery& query) {
  if (query.depth == ActorQuery::Depth::kDescendants) {
    return ListCells(root, {.after = query.after, .under = query.path, .limit = query.limit}).cells;
  }
  const std::string_view below = std::string_view(query.path).substr(query.path.starts_with('/'));
  const CellPtr<ActorNode> top = FindBelow(root, below);
  if (!top) return {};
  if (query.depth == ActorQuery::Depth::kChildren)
    return ChildrenOf(*top, query.after, query.limit);
  return below.empty() ? Cells() : Cells{top};
}

// Each round looks at twice as many actors, so that a long run of hidden ones takes few rounds.
Cells SelectShown(ActorNode& root, const ActorQuery& query) {
  if (query.hides_class == nullptr || query.depth == ActorQuery::Depth::kItself) {
    return Select(root, query);
  }
  Cells shown;
  for (ActorQuery round = query; shown.size() < query.limit;) {
    const Cells cells = Select(root, round);
    for (const CellPtr<ActorNode>& cell : cells) {
      Family* const family = cell->family_if_any();
      const bool is_parent = family != nullptr && family->children.Count() != 0;
      if (is_parent || !query.hides_class(cell->ClassName())) shown.push_back(cell);
    }
    if (cells.size() < round.limit) break;
    round.after = cells.back()->Path();
    round.limit *= 2;
    if (query.depth == ActorQuery::Depth::kDescendants)
      round.limit = std::min(round.limit, kListActorsMax);
  }
  shown.resize(std::min(shown.size(), query.limit));
  return shown;
}

}  // namespace

std::vector<ListedActor> QueryActors(SystemCore& core, const ActorQuery& query, Duration patience) {
  const CellPtr<ActorNode> root = core.SharedRoot();
  if (!root) return {};
  const Cells cells = SelectShown(*root, query);
  const auto queued = CountMailboxes(core, cells, /*parked=*/nullptr, patience / 2);
  std::vector<ListedActor> actors;
  for (size_t i = 0; i < cells.size(); ++i) {
    Family* const family = cells[i]->family_if_any();
    actors.push_back({InfoOf(*cells[i]), family == nullptr ? 0 : family->children.Count()});
    actors.back().info.queued = queued[i];
  }
  return actors;
}

size_t CountActors(const SystemCore& core) {
  size_t count = 0;
  for (Cells parents = {core.SharedRoot()}; !parents.empty();) {
    const CellPtr<ActorNode> parent = std::move(parents.back());
    parents.pop_back();
    Family* const family = parent ? parent->family_if_any() : nullptr;
    if (family == nullptr) continue;
    count += family->children.Count();
    for (CellPtr<ActorNode>& child : family->children.Parents())
      parents.push_back(std::move(child));
  }
  return count;
}

}  // namespace quern::internal
