#include "registry/global_mark.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "base/global_plane_error.h"
#include "quern/cluster/internal/typed_records.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/wake_event.h"
#include "quern/datacenter/v1/datacenter.pb.h"
#include "registry/blocking_calls.h"

namespace quern::datacenter {
namespace {

using cluster::CasResult;
using cluster::ControlPlane;
using cluster::Record;
using cluster::Table;

// A mark that is in use changes within so many periods of renewal.
constexpr int kMarkRenewalsWatched = 3;
constexpr Duration kLookEvery = std::chrono::milliseconds(200);

// `expected` is 0 if there is no mark yet.
void WriteMark(ControlPlane& own, const cluster::NodeOptions& node, const v1::GlobalMark& mark,
               uint64_t expected, ControlPlane::CasCallback done) {
  cluster::internal::WriteRecord(own, Table::kLease, GlobalMarkKey(node), mark.SerializeAsString(),
                                 expected, node.lease.renew_timeout, std::move(done));
}

struct Sight {
  v1::GlobalMark noted;   // by the members
  uint64_t revision = 0;  // of that mark
  v1::GlobalMark mine;    // as this node's global control plane shows it
};

// The mark is read first, so the right global control plane is not behind it.
StatusOr<Sight> Look(const NodeOptions& options) {
  const cluster::NodeOptions& node = options.cluster;
  const Duration timeout = SaturatingMultiply(node.lease.renew_timeout, kMarkRenewalsWatched);
  const auto silence = [&](const std::string& text, const Status& why) {
    return absl::DeadlineExceededError(
        "join " + node.datacenter + ": " + text +
        " does not answer; check that it is running: " + std::string(why.message()));
  };
  Sight sight;
  StatusOr<uint64_t> read =
      Read(*node.records, Table::kLease, GlobalMarkKey(node), timeout, sight.noted);
  if (!read.ok()) return silence("its control plane", read.status());
  sight.revision = *read;
  cluster::v1::StoreIncarnation store;
  v1::Datacenter record;
  read = ReadOwnRecord(options, timeout, store, record);
  if (!read.ok()) return BlameGlobalPlane(silence("the global control plane", read.status()));
  sight.mine.set_store_id(store.id());
  sight.mine.set_lease_counter(record.lease_counter());
  return sight;
}

// Sets the mark, so that of two nodes that start together with different options only one joins.
bool Claim(const cluster::NodeOptions& node, const Sight& sight) {
  const auto result = Await<CasResult>(
      [&](auto done) { WriteMark(*node.records, node, sight.mine, sight.revision, done); });
  return result.outcome != cluster::CasOutcome::kRefused || result.permanent;
}

// A read may be stale, so it is enough to reach the counter of an earlier mark.
bool Fits(const Sight& sight, const Sight& earlier) {
  const uint64_t counter = std::min(earlier.noted.lease_counter(), sight.noted.lease_counter());
  return sight.mine.store_id() != 0 &&  // empty stores look alike
         sight.mine.store_id() == sight.noted.store_id() && sight.mine.lease_counter() >= counter &&
         !sight.noted.lost_writes();
}

Status MarkRefusal(const std::string& datacenter, const Sight& sight) {
  if (sight.noted.lost_writes()) {
    return absl::FailedPreconditionError(
        "join " + datacenter +
        ": the global control plane has lost writes, and nodes from before that still run; stop "
        "all nodes of all datacenters, and only then start them");
  }
  const bool is_copy = sight.mine.store_id() == sight.noted.store_id();
  return absl::FailedPreconditionError(
      "join " + datacenter + ": the global control plane of this node is " +
      (is_copy ? "an older copy of the one" : "not the one") +
      " that the running nodes use; give all nodes the same. To move it, stop all nodes first");
}

void WarnOfDifference(const cluster::NodeOptions& node, const Sight& sight) {
  if (sight.noted.store_id() == 0) return;
  node.logger->Log(LogLevel::kWarn,
                   "the global control plane is not as this datacenter has left it; this node "
                   "joins only if no earlier one still runs",
                   {{"datacenter", node.datacenter}});
}

}  // namespace

std::string GlobalMarkKey(const cluster::NodeOptions& node) {
  return cluster::KeySpace(node.cluster_id, 0).Key("global_mark", node.datacenter);
}

Status CheckGlobalMark(const NodeOptions& options) {
  const cluster::NodeOptions& node = options.cluster;
  // The start of the cluster's node refuses such options, and names them.
  if (node.records == nullptr || node.cluster_id.empty() || !node.lease.Validate().ok() ||
      !cluster::ValidateKey(GlobalMarkKey(node)).ok() || node.join_timeout <= Duration::zero()) {
    return absl::OkStatus();
  }
  const Clock& clock = SystemClock();
  const Duration watched = SaturatingMultiply(node.lease.renew_every, kMarkRenewalsWatched);
  const Time deadline = TimeAfter(clock.Now(), node.join_timeout);
  std::optional<Sight> first;  // that did not fit
  Time refuses_at;
  for (cluster::WakeEvent never;; never.Wait(kLookEvery)) {
    const StatusOr<Sight> sight = Look(options);
    if (!sight.ok() && clock.Now() >= deadline) return sight.status();
    if (!sight.ok()) {
      first.reset();  // the members may not have reached it either
      continue;
    }
    const bool fits = Fits(*sight, first.value_or(*sight));
    const bool is_free = sight->revision == 0 || sight->noted.ended();
    if (!fits && !first.has_value()) {
      WarnOfDifference(node, *sight);
      first = *sight;
      refuses_at = TimeAfter(clock.Now(), watched);
    }
    if (!fits && !is_free) {
      if (clock.Now() < refuses_at) continue;
      if (sight->revision != first->revision)
        return BlameGlobalPlane(MarkRefusal(node.datacenter, *sight));
      if (clock.Now() < TimeAfter(refuses_at, node.lease.length)) continue;  // they may be paused
    }
    if (Claim(node, *sight) || (fits && !is_free)) return absl::OkStatus();
    first.reset();
  }
}

GlobalMarkWriter::GlobalMarkWriter(const NodeOptions& options, RegistryContext& context,
                                   ControlPlane& own)
    : options_(options), context_(context), own_(own) {
  context_.table.Observe([this] {
    if (!has_written_) Renew();  // nodes that start wait for the first mark
  });
  Tick();
}

void GlobalMarkWriter::OnLeft(bool was_last, std::function<void()> done) {
  is_coordinator_ = false;
  if (!was_last) return done();
  Write(/*ended=*/true, std::move(done));
}

void GlobalMarkWriter::Tick() {
  Renew();
  context_.executor->PostAfter(context_.options.renew_every, [this] { Tick(); });
}

void GlobalMarkWriter::Renew() {
  if (!is_coordinator_ || context_.table.origin() == 0) return;
  has_written_ = true;
  Write(/*ended=*/false, [] {});
}

void GlobalMarkWriter::Write(bool ended, std::function<void()> done) {
  const cluster::NodeOptions& node = options_.cluster;
  const RecordTable::Entry* entry = context_.table.EntryOf(node.datacenter);
  v1::GlobalMark mark;
  mark.set_store_id(context_.table.origin());
  mark.set_lease_counter(entry == nullptr ? 0 : entry->counter);
  mark.set_lost_writes(options_.global->store_recreated() && !options_.homes.recovers);
  mark.set_ended(ended);
  const auto on_read = [this, mark, done = std::move(done)](const StatusOr<Record>& read) {
    WriteMark(own_, options_.cluster, mark, read.ok() ? read->revision : 0,
              context_.executor->Wrap<CasResult>([done](const CasResult&) { done(); }));
  };
  own_.Get(Table::kLease, GlobalMarkKey(node), node.lease.renew_timeout,
           context_.executor->Wrap<StatusOr<Record>>(on_read));
}

}  // namespace quern::datacenter
