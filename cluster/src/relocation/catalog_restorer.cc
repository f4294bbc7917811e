#include "relocation/catalog_restorer.h"

#include <algorithm>
#include <chrono>

#include "quern/cluster/limits.h"
#include "quern/runtime/activation_outcome.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/support/backoff.h"

namespace quern::cluster {

using quern::internal::IsNamedKind;

// The work for one kind in one store.
struct CatalogRestorer::Pass {
  std::string kind;
  StoredKeys::Lister list;
  std::vector<std::string> waiting{};  // keys
  std::vector<std::string> failed{};
  size_t activating = 0;
  Status failure{};  // the latest
  support::Backoff backoff{std::chrono::seconds(1), kEagerRetryPauseMax};
  bool has_warned = false;
};

void CatalogRestorer::OnView(const View& view) {
  const Member* const self = view.Find(parts_.self);
  departs_ = self == nullptr || self->departs();
  if (departs_) return;
  for (const KindPlacement& placement : self->placements) {
    const std::string& kind = placement.kind;
    if (!placement.eager || !(IsNamedKind(kind) || quern::internal::IsProgramKind(kind))) continue;
    const auto oldest = std::ranges::find_if(view.members, [&kind](const Member& member) {
      return member.state == MemberState::kActive && member.Hosts(kind);
    });
    if (oldest == view.members.end() || &*oldest != self || !begun_.insert(kind).second) continue;
    for (const auto& store : parts_.stores) List(std::make_shared<Pass>(Pass{kind, store}));
  }
}

void CatalogRestorer::List(const PassPtr& pass) {
  const std::string stored_kind =
      IsNamedKind(pass->kind)
          ? pass->kind
          : quern::internal::DerivedKind(quern::internal::kEagerNotePrefix, pass->kind);
  pass->list(stored_kind, [this, pass, executor = parts_.executor](StoredKeys::Keys listed) {
    executor->PostUnguarded([this, pass, keys = std::move(listed)]() mutable {
      pass->failure = keys.status();
      if (!keys.ok()) return Retry(pass);
      pass->waiting = *std::move(keys);
      Continue(pass);
    });
  });
}

void CatalogRestorer::Continue(const PassPtr& pass) {
  if (departs_) return;
  for (; !pass->waiting.empty() && pass->activating < kEagerRestoresMax; pass->waiting.pop_back()) {
    const GrainId id(pass->kind, pass->waiting.back());
    if (!id.Validate().ok()) continue;
    ++pass->activating;
    parts_.activate(id, [this, pass, key = id.key](const Status& result) {
      --pass->activating;
      if (!result.ok()) {
        pass->failed.push_back(key);
        pass->failure = WithoutOutcomeMark(result);
      }
      Continue(pass);
    });
  }
  if (pass->activating == 0 && !pass->failed.empty()) Retry(pass);
}

// The first failures are usual, while the cluster waits for its members or for the leases of its homes.
void CatalogRestorer::Retry(const PassPtr& pass) {
  if (departs_) return;
  const Duration pause = pass->backoff.Next();
  if (pause == kEagerRetryPauseMax && !std::exchange(pass->has_warned, true)) {
    parts_.logger.Log(LogLevel::kWarn,
                      "stored named actors or eager grains have not started, and are tried again",
                      {{"kind", pass->kind}, {"why", pass->failure}});
  }
  parts_.executor->PostAfter(pause, [this, pass] {
    pass->waiting.swap(pass->failed);
    pass->waiting.empty() ? List(pass) : Continue(pass);
  });
}

}  // namespace quern::cluster
