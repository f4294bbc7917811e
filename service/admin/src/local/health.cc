#include "local/health.h"

#include <algorithm>
#include <chrono>

#include "local/home_state.h"
#include "quern/cluster/internal/fitness_report.h"
#include "quern/cluster/internal/store_guards.h"
#include "quern/datacenter/global_plane_health.h"
#include "quern/runtime/inspection.h"
#include "quern/runtime/internal/log_health.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/system.h"

namespace quern::admin {
namespace {

using cluster::internal::Fitness;

constexpr std::string_view kMendOwnLink =
    "Other nodes reach that database, so check this node's network, firewall and credentials. "
    "Until then it drains itself, if those nodes host all its kinds.";

Duration FencedFor(System& system) {
  const std::chrono::duration<double> seconds(
      system.Metrics().Value("quern_cluster_fenced_seconds"));
  return std::chrono::duration_cast<Duration>(seconds);
}

std::string FailureOfStore(System& system, std::string_view store) {
  return system.Service<cluster::internal::StoreGuards>().HealthOf(store).failure;
}

HealthCheck CheckOwnStore(System& system, const Fitness& fitness) {
  std::string failure = FailureOfStore(system, cluster::internal::kOwnDatabase);
  if (failure.empty()) failure = FailureOfStore(system, cluster::internal::kOwnStore);
  return {"store", failure.empty(), "its store of grain state fails all calls: " + failure,
          (fitness.NotShared() & cluster::internal::kLacksOwnDatabase) != 0
              ? kMendOwnLink
              : "If all nodes report this, start or repair the servers that hold the state: see "
                "`pg_isready`, "
                "`nats stream report` or `etcdctl endpoint status`. Otherwise check this node's "
                "link to them. The node then continues by itself."};
}

HealthCheck CheckGlobalStore(System& system, const Fitness& fitness) {
  const std::string failure = FailureOfStore(system, cluster::internal::kGlobalDatabase);
  return {"global_store", failure.empty(),
          "the database of global grains fails all calls: " + failure,
          (fitness.NotShared() & cluster::internal::kLacksGlobalDatabase) != 0
              ? kMendOwnLink
              : "If all datacenters report this, start or repair the server of "
                "QUERN_GLOBAL_STATE_STORE. "
                "Otherwise mend this datacenter's link to it; until then its homes fail over to a "
                "successor."};
}

HealthCheck CheckNotDrained(std::string_view state, const Fitness& fitness) {
  if (fitness.drained_for() == 0) {
    return {"not_drained", state != "drained", "the node is drained",
            "Stop it, or let it take grains again with: quern drain --undo NODE"};
  }
  return {
      "not_drained", state != "drained",
      "the node has drained itself; the cause: " +
          cluster::internal::DescribeImpairments(fitness.drained_for()),
      "It takes grains again a few leases after the cause has ended, and later after a relapse."};
}

}  // namespace

bool AllPass(const std::vector<HealthCheck>& checks) {
  return std::ranges::all_of(checks, &HealthCheck::ok);
}

std::string_view Health::StateIn(const Membership& membership) const {
  if (stopping_) return "stopping";
  const auto& members = membership.view.members;
  const auto self = std::ranges::find(members, node_, &cluster::MemberInfo::node_id);
  if (self == members.end()) return membership.has_joined ? "evicted" : "joining";
  return self->active    ? "active"
         : self->drained ? "drained"
         : self->departs ? "stopping"
                         : "joining";
}

std::vector<HealthCheck> Health::Startup() {
  return Complete({{"joined", host_.membership().has_joined,
                    "the node has not joined its cluster yet", "", system_.uptime()}});
}

std::vector<HealthCheck> Health::Ready() {
  const Membership membership = host_.membership();
  const std::string_view state = StateIn(membership);
  const bool is_member = state == "active" || state == "drained";
  const bool serves = system_.Service<Inspector>().ServesGrains();
  const datacenter::DatacenterInfo* own = FindDatacenter(membership, datacenter_);
  const size_t waiting = membership.health.waiting_evictions.size();
  const Duration fenced_for = serves ? Duration::zero() : FencedFor(system_);
  const Fitness fitness = system_.Service<cluster::internal::FitnessReport>().Get();
  std::vector<HealthCheck> checks = {
      {"member", is_member || state == "stopping",
       membership.has_joined ? "the node was evicted, and has not joined again"
                             : "the node is joining",
       "Its log says why. Check that it reaches the control plane and the other nodes.",
       membership.has_joined ? fenced_for : system_.uptime()},
      {"lease", serves || !is_member, "its lease has run out, so its grains handle no messages",
       "Check the control plane, and whether the node reaches it.", fenced_for},
      {kReachesPeers, !membership.health.is_isolated,
       "the node reaches the control plane, but no other node",
       "Check its network, its firewall, its key and QUERN_ADVERTISE."},
      // One of three or more leaves most grains in service, and must not make all nodes unready.
      {kFewEvictionsWait, waiting == 0 || (waiting == 1 && membership.view.members.size() > 2),
       "many nodes are silent, and their grains wait for their eviction"},
      {"min_members", membership.has_enough_members || !is_member,
       "the cluster waits for min_members nodes before it places grains",
       "Start the missing nodes.", system_.uptime()},
      CheckNotDrained(state, fitness),
      {"not_stopping", state != "stopping", "the node is stopping",
       "Its log shows each phase of the stop."},
  };
  checks.push_back(CheckOwnStore(system_, fitness));
  if (!datacenter_.empty()) {
    checks.push_back(CheckGlobalStore(system_, fitness));
    checks.push_back(
        {kDatacenterNotDrained, own == nullptr || !own->drained, "its datacenter is drained"});
    // An outage for all nodes must not take them all out of the load balancer.
    using datacenter::GlobalPlaneHealth;
    const auto global = GlobalPlaneHealth::Of(system_);
    const bool is_cut_off = global->state() == GlobalPlaneHealth::State::kCutOff;
    checks.push_back({"global_control_plane", !is_cut_off || !is_member,
                      "the node cannot reach the global control plane, although its datacenter "
                      "can; its global grains fail",
                      "Mend its connection. Until then it drains itself, if other nodes host all "
                      "its kinds."});
    checks.push_back({"homes", global->homes() == GlobalPlaneHealth::Homes::kLeased || !is_member,
                      global->homes() == GlobalPlaneHealth::Homes::kUnknown
                          ? "the node has not learnt the datacenters and their homes"
                          : "the node gets no lease for global grains from its datacenter",
                      "Check the two oldest members of its datacenter, and whether most members "
                      "are silent. It ends when those answer or are evicted."});
  }
  return Complete(std::move(checks));
}

std::vector<HealthCheck> Health::Alive() {
  const Status alive = CheckLiveness(system_);
  const Status log = quern::internal::CheckStderrLog();
  return Complete({{"workers", alive.ok(), std::string(alive.message())},
                   {"log", log.ok(), std::string(log.message()),
                    "Check the program that reads the node's standard error."}});
}

std::vector<HealthCheck> Health::Complete(std::vector<HealthCheck> checks) {
  const absl::MutexLock lock(&mutex_);
  const Time now = SystemClock().Now();
  for (HealthCheck& check : checks) {
    if (check.ok) {
      failing_since_.erase(check.name);
      check = {check.name};
    } else if (check.failing_for == Duration::zero()) {
      check.failing_for = now - failing_since_.emplace(check.name, now).first->second;
    }
  }
  return checks;
}

}  // namespace quern::admin
