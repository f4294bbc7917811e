#include "homes/home_check.h"

#include <algorithm>
#include <chrono>
#include <numeric>
#include <utility>

#include <absl/strings/str_split.h>

#include "homes/home_check_limits.h"
#include "options/environment.h"
#include "quern/channel/internal/grain_subscriptions.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/store_guard.h"
#include "quern/cluster_node.h"
#include "quern/runtime/internal/encoded_target.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/schedule_homes.h"
#include "quern/runtime/network_port.h"
#include "quern/support/fixed_homes.h"

namespace quern::internal {
namespace {

constexpr Duration kHomeReadPause = std::chrono::milliseconds(100);

std::string_view StoredNameOf(GrainScope scope) {
  if (scope == GrainScope::kAutomatic) return kAutomaticScope;
  return scope == GrainScope::kGlobal ? kGlobalScope : kDatacenterScope;
}

// The rule is not asked about the shards of homes and their relays, and subscriptions follow their subscriber.
bool HasOwnHome(const std::string& kind) {
  return kind != kHomeShardKind && kind != support::kShardRelayKind &&
         topic::SubscriberOf({kind, "key"}).kind == kind;
}

std::string WithWayOut(const std::string& change, const std::string& id) {
  return change +
         " (docs/operate/changing-datacenters.md). Then, or if no state has to move, set "
         "QUERN_ACCEPT_NEW_HOMES=" +
         id;
}

// Returns the first grain of an earlier format's sample whose state the program would look for elsewhere, or "".
std::string MovedSample(const std::string& kind, const HomeNote& stored, const HomeFunction& rule,
                        bool changes_store) {
  for (const HomeAnswer& answer : stored.answers) {
    for (const std::string& key : answer.keys) {
      const GrainId id(kind, key);
      const std::string now = AnswerOf(rule, id).value_or(answer.home);
      if (now != answer.home || (changes_store && !now.empty())) return id.ToString();
    }
  }
  return "";
}

std::string MovedByScope(const std::string& kind, const HomeNote& stored, const HomeNote& next) {
  const std::string of_kind = "{.kind = \"" + kind + "\"";
  const bool leaves_global = stored.scope == kGlobalScope || next.scope == kDatacenterScope;
  return "the scope of the kind " + kind + " has changed from " + stored.scope + " to " +
         next.scope +
         ", so its grains could start without their state. Restore the scope, or stop all nodes "
         "and move the state with " +
         (leaves_global ? "CopyStates(global, own, " + of_kind + ", .replace = true})"
                        : "CopyStates(own, global, " + of_kind + "})") +
         (next.scope == kAutomaticScope && next.has_rule
              ? ", or into the datacenter that the rule names"
              : " for each datacenter");
}

void AddOnce(std::vector<std::string>& names, const std::string& name) {
  if (std::ranges::count(names, name) == 0) names.push_back(name);
}

}  // namespace

StatusOr<std::vector<std::string>> HomeRefusals(const ClusterNodeOptions& options,
                                                cluster::ControlPlane* global, System& system,
                                                const HomeStores& stores) {
  if (global == nullptr) return std::vector<std::string>();
  StatusOr<HomeCheck::Result> result = HomeCheck(options, *global, system, stores).Run();
  if (!result.ok()) return result.status();
  if (AcceptsNewHomes(options, result->id)) result->refusals.clear();
  return std::move(result->refusals);
}

bool AcceptsNewHomes(const ClusterNodeOptions& options, const std::string& id) {
  const std::vector<std::string> ids = absl::StrSplit(options.accept_new_homes, ',');
  return std::ranges::count(ids, id) > 0;
}

// The scopes and homes of Quern's own kinds are not the program's choice.
bool HasCheckedHomes(const std::string& kind) {
  return IsProgramKind(kind) || (IsNamedKind(kind) && HasOwnHome(kind));
}

HomeCheck::HomeCheck(const ClusterNodeOptions& options, cluster::ControlPlane& global,
                     System& system, HomeStores stores)
    : options_(options), global_(global), stores_(std::move(stores)) {
  for (const std::string& kind : system.network_port().HostedKinds()) {
    const GrainOptions* const hosted = EncodedTarget::OptionsOfKind(system, kind);
    if (hosted == nullptr || hosted->stateless_workers > 0 || !HasOwnHome(kind)) continue;
    scopes_[kind] = StoredNameOf(hosted->placement.scope);
    if (hosted->keep_json) with_json_.insert(kind);
  }
}

StatusOr<HomeCheck::Result> HomeCheck::Run() {
  const Time deadline = TimeAfter(SystemClock().Now(), options_.join_timeout);
  for (;; PauseThread(kHomeReadPause)) {
    StatusOr<Result> result = RunOnce();
    if (result.ok()) return result;
    if (SystemClock().Now() < deadline) continue;
    return absl::UnavailableError(OptionName("global_control_plane") +
                                  ": cannot check whether the home rule has changed: " +
                                  std::string(result.status().message()));
  }
}

StatusOr<HomeCheck::Result> HomeCheck::RunOnce() {
  StatusOr<std::map<std::string, Kind>> kinds = Read();
  if (!kinds.ok()) return kinds.status();
  for (const auto& [name, kind] : *kinds) {
    if (!kind.note.has_value()) continue;
    for (const std::string& other : kind.note->datacenters)
      is_alone_ &= other == options_.datacenter;
  }
  if (Status read = ReadClaims(*kinds); !read.ok()) return read;
  Result result;
  for (auto& [name, kind] : *kinds) {
    if (Status compared = CompareKind(name, kind, result); !compared.ok()) return compared;
  }
  if (result.changes.empty()) return result;
  result.id = cluster::CensusIdText(
      std::accumulate(result.changes.begin(), result.changes.end(), uint64_t{0}));
  for (std::string& refusal : result.refusals) refusal = WithWayOut(refusal, result.id);
  return result;
}

// Returns the kinds that have a record, and those that are hosted here.
StatusOr<std::map<std::string, HomeCheck::Kind>> HomeCheck::Read() const {
  const std::string prefix = HomeNote::KeyOf(options_.cluster, "");
  const Duration timeout = std::min(kHomeCheckTimeout, options_.join_timeout);
  const auto records = ListControl(global_, prefix, timeout);
  if (!records.ok()) return records.status();
  std::map<std::string, Kind> kinds;
  for (const auto& [kind, scope] : scopes_)
    kinds[kind].record.key = HomeNote::KeyOf(options_.cluster, kind);
  for (const cluster::Record& record : *records) {
    if (record.key.size() <= prefix.size() + 1) continue;
    const auto name = cluster::UnescapeKeyToken(record.key.substr(prefix.size() + 1));
    if (!name.ok()) continue;
    Kind& kind = kinds[*name];
    kind.record = record;
    if (auto note = HomeNote::Parse(record.value); note.ok()) kind.note = *std::move(note);
  }
  return kinds;
}

// A node routes calls by its rule even to the kinds that it does not host.
HomeNote HomeCheck::Describe(const std::string& kind, const std::optional<HomeNote>& stored) const {
  HomeNote next = stored.value_or(HomeNote());
  if (const auto hosted = scopes_.find(kind); hosted != scopes_.end()) next.scope = hosted->second;
  next.has_rule = options_.home != nullptr && next.scope != kDatacenterScope;
  next.version = next.has_rule ? options_.home_version : "";
  AddOnce(next.datacenters, options_.datacenter);
  if (stored.has_value() && (stored->scope != next.scope || stored->has_rule != next.has_rule))
    next.settled.clear();
  return next;
}

// A program that never had a rule reads no grains of a kind once its datacenter is settled.
Status HomeCheck::ReadClaims(std::map<std::string, Kind>& kinds) const {
  bool has_rule = options_.home != nullptr;
  std::vector<std::string> listed;
  for (const auto& [name, kind] : kinds) {
    has_rule |= kind.note.has_value() && kind.note->has_rule;
    const HomeNote next = Describe(name, kind.note);
    if (!HasCheckedHomes(name) || next.scope.empty() || next.scope == kDatacenterScope) continue;
    if (!next.left_in.empty() || std::ranges::count(next.settled, options_.datacenter) == 0)
      listed.push_back(name);
  }
  if (has_rule) listed = {""};  // kinds that are hosted after the start have no record
  for (const std::string& kind : listed) {
    auto claims = ListClaims(global_, options_.cluster, kind);
    if (!claims.ok()) return claims.status();
    for (auto& [name, of_kind] : *claims) kinds[name].claims = std::move(of_kind);
  }
  return absl::OkStatus();
}

Status HomeCheck::CompareKind(const std::string& name, Kind& kind, Result& result) const {
  HomeNote next = Describe(name, kind.note);
  HomeChanges changes{.earlier = kind.note.has_value() ? next.changes : kind.record.revision};
  std::string change;
  if (kind.note.has_value()) {
    change = CompareNotes(name, *kind.note, next);
    result.changes_scope |= kind.note->scope != next.scope;
  } else if (kind.record.revision != 0 && !next.scope.empty()) {  // only its hosts can replace it
    change = "the record " + kind.record.key +
             " of the global control plane is damaged. Make sure that the home rule and the scope "
             "of this kind have not changed";
  }
  if (!change.empty()) changes.Add({name, ""}, next.scope + change, [&] { return change; });
  if (HasCheckedHomes(name) && next.scope != kDatacenterScope) {
    if (Status compared = CompareGrains(name, kind, next, changes, result); !compared.ok())
      return compared;
  }
  if (!changes.fingerprints.empty()) {
    AddOnce(result.refusals, changes.first);
    result.changes.merge(changes.fingerprints);
    ++next.changes;
  }
  if (!change.empty() || (kind.note.has_value() && kind.note->scope != next.scope)) {
    next.answers.clear();
    next.sampled_by.clear();
  }
  if (!next.scope.empty() && next != kind.note)
    result.notes.push_back({kind.record.key, next.Encode(), kind.record.revision});
  return absl::OkStatus();
}

// An import adds states without claims, so each start with a rule that can fix homes reads the states.
Status HomeCheck::CompareGrains(const std::string& name, Kind& kind, HomeNote& next,
                                HomeChanges& changes, Result& result) const {
  const std::string& own = options_.datacenter;
  const bool is_settled = std::ranges::count(next.settled, own) > 0;
  const bool changes_scope = kind.note.has_value() && kind.note->scope != next.scope;
  KindHomes homes({name, options_.home, next.scope, own, is_alone_, is_settled, changes_scope,
                   with_json_.contains(name)},
                  stores_, kind.claims, changes);
  homes.CompareClaims();
  if (!next.left_in.empty() && next.left_in != own) {
    if (Status found = homes.FindLeftIn(std::exchange(next.left_in, "")); !found.ok()) return found;
  }
  if (!next.scope.empty() && (!is_settled || (next.has_rule && next.scope == kAutomaticScope))) {
    if (Status compared = homes.CompareStates(); !compared.ok()) return compared;
    next.left_in = homes.has_left_states() ? own : "";
    if (homes.has_left_states()) {
      std::erase(next.settled, own);
    } else {
      AddOnce(next.settled, own);
    }
  }
  for (const std::string& key : homes.rewritten()) {
    const StoredClaim& stored = kind.claims.at(key);
    result.claims.push_back({datacenter::ClaimRecord::KeyOf(options_.cluster, {name, key}),
                             stored.claim.Encode(), stored.revision});
  }
  return absl::OkStatus();
}

std::string HomeCheck::CompareNotes(const std::string& kind, const HomeNote& stored,
                                    const HomeNote& next) const {
  const bool changes_scope = stored.scope != next.scope && HasCheckedHomes(kind);
  // The first activation takes over the state in its own datacenter, which is enough if there is no other.
  const bool is_taken_over =
      is_alone_ && (stored.scope == kDatacenterScope || next.scope == kGlobalScope);
  if (stored.scope == kDatacenterScope || next.scope == kDatacenterScope)
    return changes_scope && !is_taken_over ? MovedByScope(kind, stored, next) : "";
  const std::string moved =
      MovedSample(kind, stored, options_.home, changes_scope && !is_taken_over);
  if (!moved.empty()) {
    return "the home rule or a scope has changed for " + moved +
           ". Restore the program, or stop all nodes and move the state with CopyStates(from, to, "
           "{.kind = \"" +
           kind + "\"})";
  }
  if (!stored.has_rule || !next.has_rule || stored.version == next.version) return "";
  return OptionName("home_version") + " has changed from \"" + stored.version + "\" to \"" +
         next.version +
         "\". Restore the rule and its version, or stop all nodes and move the state of the grains "
         "that get another home with CopyStates()";
}

}  // namespace quern::internal
