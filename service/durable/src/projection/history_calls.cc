#include "projection/history_calls.h"

#include <utility>

#include "quern/runtime/internal/await_answer.h"
#include "quern/runtime/internal/event_log.h"
#include "quern/runtime/internal/foreign_stores.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/internal/table_guards.h"

namespace quern::projection {

StatusOr<Sources> UncheckedSourcesOf(System& system, std::string_view kind, StateStore* store) {
  if (store == nullptr) {
    store = internal::HostedStoreOf(*system.Grain<internal::WakeStateApi>("any").cell(), kind);
  }
  if (store == nullptr) store = &internal::StateStoreOf(system);
  if (HistoryStore* const history = store->history()) {
    if (Sources sources = history->Tables(); !sources.empty()) return sources;
    if (Status admitted = history->Admits({}); !admitted.ok()) return admitted;
  }
  return absl::FailedPreconditionError(
      "the state store keeps neither events nor JSON: set state_store (QUERN_STATE_STORE) to a "
      "PostgreSQL database; a single process may also use memory or SQLite");
}

Status CheckNoLoss(System& system, internal::HistoryTables* tables) {
  return system.Service<internal::TableGuards>().Check(tables);
}

StatusOr<Sources> SourcesOf(System& system, std::string_view kind, StateStore* store) {
  StatusOr<Sources> sources = UncheckedSourcesOf(system, kind, store);
  for (size_t i = 0; sources.ok() && i < sources->size(); ++i) {
    if (Status intact = CheckNoLoss(system, (*sources)[i]); !intact.ok()) return intact;
  }
  return sources;
}

const GrainOptions* HostedOptions(System& system, std::string_view kind) {
  return internal::HostedOptionsOf(*system.Grain<internal::WakeStateApi>("any").cell(), kind);
}

// A home rule is code, so any grain of a kind with kAutomatic may be one that it ties to a datacenter.
Spread SpreadOf(System& system, const std::string& kind) {
  const auto& stores = system.Service<internal::ForeignStores>();
  internal::ForeignStores::Facts facts = stores.Get();
  const GrainOptions* const hosted = HostedOptions(system, kind);
  const GrainScope scope = hosted != nullptr ? hosted->placement.scope : facts.scopes[kind];
  const bool may_be_global =
      scope == GrainScope::kGlobal || (scope == GrainScope::kAutomatic && facts.claims_homes);
  const bool is_global = may_be_global && (scope == GrainScope::kGlobal || !stores.has_home_rule());
  return {.in_own_store = !is_global,
          .in_global_store = may_be_global,
          .unseen = is_global && facts.shares_global_store ? "" : facts.datacenter,
          .shares_global_store = facts.shares_global_store};
}

StatusOr<internal::KindDescription> Describe(System& system, internal::HistoryTables* tables,
                                             std::string_view kind, Duration timeout,
                                             internal::DescriptionPlace::Edit edit) {
  internal::KindTables* const kinds = internal::KindTables::Of(tables);
  if (kinds == nullptr) return internal::KindDescription();
  return internal::AwaitAnswer<internal::KindDescription>(system, timeout, [&](auto done) {
    kinds->descriptions().Change(kind, std::move(edit), timeout, std::move(done));
  });
}

}  // namespace quern::projection
