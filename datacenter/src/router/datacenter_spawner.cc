#include "router/datacenter_spawner.h"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "quern/cluster/actor_address.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/spawn_options.h"
#include "registry/registry_parts.h"
#include "router/datacenter_ranking.h"

namespace quern::datacenter {
namespace {

using namespace std::chrono_literals;

// A process that has just started waits so long for its first round trip.
constexpr Duration kMeasurePatience = 2s;
constexpr Duration kMeasurePause = 10ms;

// Loads are some seconds old, and all callers see the same ones. Two things keep them from herding:
// loads that differ by less than the noise take turns at random, and each own spawn per node counts as
// one point of load until it has faded.
constexpr int kLoadNoise = 10;
constexpr Duration kSpawnHalfLife = 5s;

// An error describes at most about so much of the earlier tries.
constexpr size_t kFailuresBytesMax = 1000;

constexpr char kNamed[] = "its spawn named this datacenter";

}  // namespace

struct DatacenterSpawner::Job {
  ActorSpawn spawn;
  SpawnOptions options;  // spawn.options points here, if it is set
  Time deadline;
  Time measure_until;
  Done done;
  std::vector<RankedDatacenter> candidates;
  size_t tried = 0;
  std::string failures;
  Status failure;  // the one whose code the caller gets
};

DatacenterSpawner::DatacenterSpawner(std::string own, MessageRouter* own_cluster,
                                     Registry& registry, Gateways& gateways,
                                     const KindScopes& scopes, Executor& executor)
    : own_(std::move(own)),
      own_cluster_(own_cluster),
      registry_(registry),
      gateways_(gateways),
      scopes_(scopes),
      executor_(executor),
      clock_(registry.parts().context.clock),
      random_(registry.parts().context.random) {}

void DatacenterSpawner::Spawn(const ActorSpawn& spawn, Duration timeout, Done done) {
  const bool is_own = spawn.datacenter.empty() || spawn.datacenter == own_;
  if (own_cluster_ != nullptr && is_own && !spawn.choice.has_value()) {
    if (spawn.on_placed) spawn.on_placed(own_, spawn.datacenter.empty() ? "" : kNamed);
    return own_cluster_->SpawnActor(spawn, timeout, std::move(done));
  }
  const auto job = std::make_shared<Job>();
  job->spawn = spawn;
  if (spawn.options != nullptr) {
    job->options = *spawn.options;
    job->spawn.options = &job->options;
  }
  job->deadline = TimeAfter(clock_.Now(), timeout);
  job->measure_until = TimeAfter(clock_.Now(), std::min(kMeasurePatience, timeout / 2));
  job->done = std::move(done);
  executor_.Post([this, job] { Choose(job); });
}

// A client has no own datacenter, so a spawn that names none goes to the nearest.
void DatacenterSpawner::Choose(const JobPtr& job) {
  const ActorSpawn& spawn = job->spawn;
  if (!spawn.choice.has_value() && !spawn.datacenter.empty()) {
    job->candidates = {{.id = spawn.datacenter, .why = kNamed}};
    return TryNext(job);
  }
  StatusOr<std::vector<RankedDatacenter>> ranked =
      RankDatacenters({.choice = spawn.choice.value_or(DatacenterChoice()),
                       .kind = spawn.kind,
                       .own = own_,
                       .hosted_here = scopes_.HostedHere(spawn.kind),
                       .score = [this](const DatacenterInfo& info) { return Score(info); }},
                      registry_.All());
  if (!ranked.ok()) {
    // The datacenters are not known yet if the own one is refused without a reason.
    const Status own = registry_.Check(own_);
    if (absl::IsUnavailable(own) && ReasonOf(own) == Reason::kNone) ranked = own;
    return job->done(quern::internal::Reworded(
        ranked.status(), "spawn " + spawn.name + ": " + std::string(ranked.status().message())));
  }
  // All were pinged at the same time, so the first one that has a round trip is the nearest.
  if (ranked->size() > 1 && !ranked->front().measured && clock_.Now() < job->measure_until &&
      !stopped_) {
    executor_.PostAfter(kMeasurePause, [this, job] { Choose(job); });
    return;
  }
  job->candidates = *std::move(ranked);
  TryNext(job);
}

void DatacenterSpawner::TryNext(const JobPtr& job) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  if (stopped_) {
    return job->done(
        quern::internal::StopError("spawn " + job->spawn.name + ": this node has stopped"));
  }
  const std::string& datacenter = job->candidates[job->tried++].id;
  if (job->spawn.choice.has_value()) RecentSpawns(datacenter) += 1;
  if (own_cluster_ != nullptr && datacenter == own_) {
    return own_cluster_->SpawnActor(
        job->spawn, job->deadline - clock_.Now(), [this, job](StatusOr<std::string> address) {
          executor_.Post([this, job, address = std::move(address)] { OnResult(job, address); });
        });
  }
  gateways_.CallOnce(datacenter, cluster::SpawnRequestFor(job->spawn), job->deadline,
                     [this, job](const StatusOr<remoting::SystemBody>& answer) {
                       OnResult(job, cluster::SpawnedAddress(answer));
                     });
}

// NOT_FOUND means that the datacenter has no such node, or none with the role. If another one was
// UNAVAILABLE, that code is returned, because a later try may succeed.
void DatacenterSpawner::OnResult(const JobPtr& job, StatusOr<std::string> address) {
  const RankedDatacenter& place = job->candidates[job->tried - 1];
  if (address.ok() && job->spawn.on_placed) {
    job->spawn.on_placed(place.id, job->tried == 1
                                       ? place.why
                                       : place.why + ", after the spawn had failed in " +
                                             job->candidates.front().id +
                                             (job->tried > 2 ? " and others" : ""));
  }
  const Status& status = address.status();
  const bool has_not_run = absl::IsUnavailable(status) || absl::IsNotFound(status);
  if (!has_not_run || job->candidates.size() == 1) return job->done(std::move(address));
  if (!absl::IsUnavailable(job->failure)) job->failure = status;
  if (job->failures.size() < kFailuresBytesMax) {
    job->failures += "; in " + place.id + ": " + std::string(status.message());
  }
  if (job->tried < job->candidates.size() && clock_.Now() < job->deadline) return TryNext(job);
  job->done(quern::internal::Reworded(
      job->failure,
      "spawn " + job->spawn.name + ": no datacenter that fits has taken it" + job->failures));
}

double& DatacenterSpawner::RecentSpawns(const std::string& datacenter) {
  const Time now = clock_.Now();
  Recent& recent = recent_.try_emplace(datacenter, Recent{.at = now}).first->second;
  const std::chrono::duration<double> passed = now - std::exchange(recent.at, now);
  return recent.spawns *= std::exp2(-passed / kSpawnHalfLife);
}

double DatacenterSpawner::Score(const DatacenterInfo& info) {
  const double noise = static_cast<double>(random_.Next() % 1024) / 1024 * kLoadNoise;
  return info.load + noise + RecentSpawns(info.id) / std::max(info.nodes, 1u);
}

}  // namespace quern::datacenter
