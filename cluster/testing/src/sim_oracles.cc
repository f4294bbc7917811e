#include "quern/testing/sim_oracles.h"

#include <algorithm>
#include <set>
#include <utility>

namespace quern::testing {
namespace {

constexpr int kViolationsKept = 16;

}  // namespace

void SimOracles::Fail(const std::string& what) {
  if (++count_ > kViolationsKept) return;
  const auto at =
      std::chrono::duration_cast<std::chrono::milliseconds>(clock_.Now().time_since_epoch());
  violations_ += "at " + std::to_string(at.count()) + " ms: " + what + "\n";
}

void SimOracles::Trace(std::string_view node, std::string_view event) {
  // FNV-1a over time, node and event.
  const auto add = [this](uint64_t byte) { hash_ = (hash_ ^ byte) * 0x100000001b3; };
  const auto now = static_cast<uint64_t>(clock_.Now().time_since_epoch().count());
  for (int shift = 0; shift < 64; shift += 8) add((now >> shift) & 0xff);
  for (const char c : node) add(static_cast<unsigned char>(c));
  add(0);
  for (const char c : event) add(static_cast<unsigned char>(c));
}

void SimOracles::TraceEpoch(std::string_view node, std::string_view event, const GrainId& id,
                            const Epoch& epoch) {
  hash_ += (epoch.view_version << 32) + epoch.counter;
  Trace(node, event);
  Trace(id.kind, id.key);
}

void SimOracles::StoreLostWrites(Duration lease) {
  Trace("store", "lost writes");
  lost_at_ = clock_.Now();
  unchecked_until_ = TimeAfter(lost_at_, lease);
  views_.clear();
  for (const auto& [process, incarnation] : incarnations_) before_loss_.insert(process);
  incarnations_.clear();
  for (auto& [id, highest] : acknowledged_) highest = 0;
  for (auto& [id, grain] : grains_) {
    grain.last_activated = grain.last_effect = {};
    grain.acknowledged.clear();
  }
}

void SimOracles::Acknowledged(const GrainId& id, uint64_t position, Time began) {
  uint64_t& highest = acknowledged_[id];
  if (began <= lost_at_) return;
  if (began >= unchecked_until_) highest = std::max(highest, position);
  std::vector<Time>& seen = grains_[id].acknowledged;
  if (seen.size() <= position) seen.resize(position + 1, Time::min());
  const Time other = std::exchange(seen[position], began);
  if (other == Time::min()) return;
  if (std::min(other, began) < unchecked_until_) {
    ++duplicates_after_loss_;
    return;
  }
  ++duplicates_;
  Fail(id.ToString() + ": event " + std::to_string(position) + " is acknowledged twice");
}

void SimOracles::Activated(std::string_view node, const remoting::ProcessId& process,
                           const GrainId& id, const Epoch& epoch) {
  TraceEpoch(node, "active", id, epoch);
  ++activations_;
  Grain& grain = grains_[id];
  grain.active[process] = epoch;
  if (AfterLoss()) return;
  if (epoch <= grain.last_activated) {
    Fail(std::string(node) + " activates " + id.ToString() + " at epoch " + epoch.ToString() +
         ", after one at " + grain.last_activated.ToString());
  }
  grain.last_activated = std::max(grain.last_activated, epoch);
  CheckAlone(grain, node, process, id);
}

void SimOracles::CheckAlone(const Grain& grain, std::string_view node,
                            const remoting::ProcessId& process, const GrainId& id) {
  for (const auto& [other, epoch] : grain.active) {
    if (other == process || !may_serve_(other)) continue;
    Fail(std::string(node) + " serves " + id.ToString() + " while an activation at epoch " +
         epoch.ToString() + " serves elsewhere");
  }
}

void SimOracles::Ended(std::string_view node, const remoting::ProcessId& process, const GrainId& id,
                       const Epoch& epoch) {
  TraceEpoch(node, "ended", id, epoch);
  grains_[id].active.erase(process);
}

void SimOracles::Effect(std::string_view node, const remoting::ProcessId& process,
                        const GrainId& id, const Epoch& epoch) {
  TraceEpoch(node, "effect", id, epoch);
  ++effects_;
  if (AfterLoss()) return;
  Grain& grain = grains_[id];
  if (epoch < grain.last_effect) {
    Fail(std::string(node) + " acts for " + id.ToString() + " at epoch " + epoch.ToString() +
         ", after an effect at " + grain.last_effect.ToString());
  }
  grain.last_effect = std::max(grain.last_effect, epoch);
  CheckAlone(grain, node, process, id);
}

void SimOracles::Died(const remoting::ProcessId& process) {
  for (auto& [id, grain] : grains_) grain.active.erase(process);
  Closed(process);
}

void SimOracles::ServesOnPeers(const remoting::ProcessId& process, Time until, Duration lease) {
  Time& stays = stays_until_[process];
  stays = until == Time::min() ? std::min(stays, TimeAfter(clock_.Now(), lease / 10))
                               : until + lease / 10;
  if (before_loss_.contains(process)) unchecked_until_ = std::max(unchecked_until_, stays);
}

void SimOracles::SeesView(std::string_view node, const cluster::View& view) {
  Trace(node, "view " + std::to_string(view.version));
  if (!view_ids_.insert(view.id).second || AfterLoss()) return;
  const auto [known, is_new] = views_.try_emplace({view.hash_seed, view.version}, view);
  if (!is_new) return Fail("two views of version " + std::to_string(view.version));
  std::set<std::string> names;
  for (const cluster::Member& member : view.members) {
    if (!names.insert(member.node_id).second) {
      Fail("view " + std::to_string(view.version) + " has " + member.node_id + " twice");
    }
    const auto [first, fresh] = incarnations_.try_emplace(member.process_id, member.incarnation);
    if (!fresh && first->second != member.incarnation) {
      Fail("view " + std::to_string(view.version) + " has " + member.node_id +
           " in a second incarnation of one process");
    }
  }
  if (known == views_.begin() || std::prev(known)->second.hash_seed != view.hash_seed) return;
  CheckRemovals(std::prev(known)->second, view);
}

void SimOracles::CheckRemovals(const cluster::View& before, const cluster::View& after) {
  for (const cluster::Member& member : before.members) {
    if (after.Find(member.process_id) != nullptr) continue;
    const bool serves = may_serve_(member.process_id);
    const auto stays = stays_until_.find(member.process_id);
    if (!serves && (stays == stays_until_.end() || stays->second <= clock_.Now())) continue;
    Fail("view " + std::to_string(after.version) + " is without " + member.node_id +
         (serves ? ", which may still serve" : ", which has stopped without a margin"));
  }
}

void SimOracles::CheckStored(const GrainId& id, uint64_t acknowledged, uint64_t stored) {
  if (stored >= acknowledged) return;
  Fail(id.ToString() + ": " + std::to_string(acknowledged) + " events acknowledged, " +
       std::to_string(stored) + " stored");
}

}  // namespace quern::testing
