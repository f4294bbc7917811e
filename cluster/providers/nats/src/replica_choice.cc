#include "quern/cluster/internal/replica_choice.h"

#include <utility>

namespace quern::cluster {
namespace {

// Error codes of nats-server (server/errors.json).
constexpr int kNotClustered = 10074;
constexpr int kNeedsMaxBytes = 10113;
constexpr int kNoLimitsForReplicas = 10120;

}  // namespace

ReplicaChoice::ReplicaChoice(Options options, const Clock& clock, Logger& logger)
    : options_(std::move(options)), clock_(clock), logger_(logger) {}

int ReplicaChoice::First() {
  if (options_.asked != 0) return options_.asked;
  if (!servers_.has_value()) servers_ = options_.survey();
  return servers_->CanReplicate() ? kUsual : 1;
}

std::optional<int> ReplicaChoice::After(const std::string& stream, int tried, int error_code) {
  if (!servers_.has_value()) return std::nullopt;
  if (error_code == 0 && tried == kUsual) refused_since_.reset();
  if (error_code == 0 && tried == 2) {
    logger_.Log(LogLevel::kWarn,
                "the NATS cluster has only two servers, so a new stream has two replicas and stops "
                "with either server: add a third one, and run `quern replicas`",
                {{"stream", stream}});
  }
  if (tried == 1) return std::nullopt;
  if (error_code == kNotClustered || error_code == kNoLimitsForReplicas) return 1;
  // A server reports this first, and the advice for an operator should name replicas that can work.
  if (error_code == kNeedsMaxBytes && servers_->Expected() == 1) return 1;
  if (error_code != kNoPeers || tried != kUsual) return std::nullopt;
  if (std::cmp_greater_equal(servers_->Expected(), kUsual)) return std::nullopt;
  if (!refused_since_.has_value()) refused_since_ = clock_.Now();
  if (clock_.Now() - *refused_since_ < options_.grace) return std::nullopt;
  return 2;
}

}  // namespace quern::cluster
