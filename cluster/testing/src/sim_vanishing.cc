#include "sim_vanishing.h"

#include <optional>
#include <string>

#include "quern/cluster/keys.h"

namespace quern::testing {
namespace {

constexpr Duration kVanishingTimeout = std::chrono::seconds(10);

}  // namespace

SimVanishing::SimVanishing(SimCluster& sim, uint64_t grains) : sim_(sim) {
  for (uint64_t i = 0; i < grains; ++i) {
    // The network may lose messages even before the storm.
    const GrainId id("sim", std::to_string(i));
    for (int attempt = 0; attempt < 10 && !sim_.oracles().acknowledged().contains(id); ++attempt) {
      sim_.AskFrom(sim_.nodes().begin()->first, id, std::chrono::seconds(1)).IgnoreError();
    }
  }
  sim_.RunFor(sim_.options().lease.length);
}

void SimVanishing::Vanish(const GrainId& id) {
  const auto erase = [this, id](const StatusOr<cluster::Record>& read) {
    if (!read.ok()) return;
    plane_->Delete(cluster::Table::kState, read->key, read->revision, kVanishingTimeout,
                   [this, id](const cluster::CasResult& result) {
                     if (result.outcome == cluster::CasOutcome::kApplied) vanished_.insert(id);
                   });
  };
  plane_->Get(cluster::Table::kState, cluster::StateKey("sim", id), kVanishingTimeout, erase);
}

void SimVanishing::Accept() {
  const auto guard = cluster::StoreGuard::Start(
      *plane_, *executor_, {.cluster = "sim", .clock = &sim_.time(), .random = random_.get()});
  std::optional<Status> accepted;
  guard->AcceptLoss(kVanishingTimeout,
                    [&](const StatusOr<std::string>& loss) { accepted = loss.status(); });
  sim_.RunUntil([&] { return accepted.has_value(); }, 2 * kVanishingTimeout);
  guard->Stop();
  if (accepted != absl::OkStatus()) sim_.oracles().Fail("the loss cannot be accepted");
  for (const GrainId& id : vanished_) sim_.oracles().LossAccepted(id);
}

}  // namespace quern::testing
