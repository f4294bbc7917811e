#include "quern/testing/sim_plane.h"

#include <algorithm>

namespace quern::testing {

uint64_t& SimPlane::Begin(cluster::Table table, std::string_view key) {
  log_.stalled_requests += log_.stalled.count(link_);
  return log_.newest[static_cast<size_t>(table)][std::string(key)];
}

void SimPlane::Get(cluster::Table table, std::string_view key, Duration timeout, GetCallback done) {
  inner_->Get(table, key, timeout,
              [&log = log_, newest = Begin(table, key),
               done = std::move(done)](StatusOr<cluster::Record> record) {
                if (record.ok() && record->revision < newest && log.losses == 0) ++log.stale_reads;
                done(std::move(record));
              });
}

cluster::ControlPlane::CasCallback SimPlane::Counted(cluster::Table table, std::string_view key,
                                                     CasCallback done) {
  return [&log = log_, &newest = Begin(table, key),
          done = std::move(done)](cluster::CasResult result) {
    if (result.outcome == cluster::CasOutcome::kUnknown) ++log.unknown_outcomes;
    if (result.outcome == cluster::CasOutcome::kApplied) {
      ++log.acknowledged_writes;
      newest = std::max(newest, result.revision);
    }
    done(std::move(result));
  };
}

}  // namespace quern::testing
