#include "homes/kind_homes.h"

#include <utility>

#include <absl/strings/str_cat.h>

#include "state/home_record.h"

namespace quern::internal {
namespace {

using Origin = datacenter::ClaimRecord::Origin;
using Content = datacenter::HomeRecord::Content;

datacenter::HomeRecord FactsOf(const StoredState& state) {
  return datacenter::HomeRecord::Decode(state.exists, {.data = {}, .marks = state.snapshot.marks});
}

}  // namespace

void HomeChanges::Add(const GrainId& id, std::string_view facts,
                      const std::function<std::string()>& text) {
  fingerprints.insert(StableHash(id, StableHash(GrainId("facts", facts), earlier)));
  if (first.empty()) first = text();
}

std::optional<datacenter::ClaimRecord> KindHomes::Wanted(const std::string& key) const {
  const std::optional<std::string> home = AnswerOf(program_.rule, {program_.kind, key});
  if (!home.has_value()) return std::nullopt;
  if (home->empty()) return ClaimRecord();
  return ClaimRecord{*home, program_.scope == kGlobalScope ? Origin::kRule : Origin::kFixed};
}

void KindHomes::CompareClaims() {
  for (const auto& [key, stored] : claims_) {
    const ClaimRecord& claim = stored.claim;
    std::optional<ClaimRecord> wanted = Wanted(key);
    if (!wanted.has_value()) continue;
    const bool is_named = wanted->origin != Origin::kCall;
    if (is_named && program_.scope.empty())
      wanted->origin = claim.origin == Origin::kFixed ? Origin::kFixed : Origin::kRule;
    const bool keeps_home = !is_named || claim.home == wanted->home;
    if (keeps_home && claim.origin == wanted->origin) continue;
    // The first activation takes over the state in its own datacenter, which is enough if there is no other.
    const bool stays_in_reach = keeps_home && wanted->origin == Origin::kRule &&
                                (claim.origin == Origin::kCall || program_.is_alone);
    if (!stays_in_reach) AddMove(key, claim.ToString(), *wanted);
    Rewrite(key, {is_named ? wanted->home : claim.home, wanted->origin,
                  stays_in_reach && claim.left_behind});
  }
}

Status KindHomes::CompareStates() {
  std::vector<std::string> now_global;
  if (Status listed = CompareOwnStates(now_global); !listed.ok()) return listed;
  // Without a global store, all states stay in their datacenter.
  if (stores_.global == nullptr || (now_global.empty() && program_.rule == nullptr))
    return absl::OkStatus();
  std::set<std::string> left(now_global.begin(), now_global.end());
  Status listed = stores_.global(program_.kind, [&](const StoredState& state) {
    const Content content = FactsOf(state).content;
    if (content != Content::kNeverSaved && !program_.keeps_json) left.erase(state.id.key);
    if (content == Content::kState && !claims_.contains(state.id.key))
      CompareGlobalState(state.id.key);
    return absl::OkStatus();
  });
  if (!listed.ok()) return listed;
  const bool is_changing = !changes_.fingerprints.empty();
  for (const std::string& key : left) OnLeftState(key, is_changing);
  return absl::OkStatus();
}

// A state whose claim names another place is a copy from before a move.
Status KindHomes::CompareOwnStates(std::vector<std::string>& now_global) {
  if (stores_.own == nullptr) return absl::OkStatus();
  // The operator then copies the whole kind, which must not alter the id of the change.
  const bool is_refused = program_.changes_scope && !changes_.fingerprints.empty();
  return stores_.own(program_.kind, [&](const StoredState& state) {
    const datacenter::HomeRecord facts = FactsOf(state);
    const std::string& key = state.id.key;
    if (facts.content != Content::kState || facts.moved) return absl::OkStatus();
    const std::optional<ClaimRecord> wanted = Wanted(key);
    if (!wanted.has_value()) return absl::OkStatus();
    if (wanted->origin != Origin::kFixed) {
      now_global.push_back(key);
    } else if (!claims_.contains(key)) {
      if (wanted->home != program_.datacenter && !is_refused)
        AddMove(key, "a state in " + program_.datacenter, *wanted);
      Rewrite(key, *wanted);
    }
    return absl::OkStatus();
  });
}

// A fixed home in another datacenter may have a copy, which only the start of that one can see.
void KindHomes::CompareGlobalState(const std::string& key) {
  const std::optional<ClaimRecord> wanted = Wanted(key);
  if (!wanted.has_value() || wanted->origin == Origin::kCall) return;
  if (wanted->origin == Origin::kFixed) {
    if (wanted->home != program_.datacenter) return;
    AddMove(key, "a state in the global store", *wanted);
  }
  Rewrite(key, *wanted);
}

// The id of another change must be the same before and after its copy. So the next start reports what that has left.
void KindHomes::OnLeftState(const std::string& key, bool is_changing) {
  const ClaimRecord wanted = Wanted(key).value_or(ClaimRecord());
  const auto stored = claims_.find(key);
  ClaimRecord claim = stored != claims_.end() ? stored->second.claim : wanted;
  if (claim.left_behind && program_.is_settled) return;  // an operator has accepted it
  if (claim.home.empty()) claim.home = program_.datacenter;
  claim.left_behind = true;
  if (program_.keeps_json && !is_changing) {
    AddLeftJson(key);
  } else if (is_changing || (program_.is_alone && claim.home == program_.datacenter)) {
    has_left_states_ = true;
  } else {
    AddLeft(key, program_.datacenter);
  }
  Rewrite(key, claim);
}

Status KindHomes::FindLeftIn(const std::string& datacenter) {
  std::set<std::string> left;
  for (const auto& [key, stored] : claims_) {
    if (stored.claim.left_behind) left.insert(key);
  }
  if (!left.empty() && stores_.global != nullptr) {
    Status listed = stores_.global(program_.kind, [&](const StoredState& state) {
      if (FactsOf(state).content != Content::kNeverSaved) left.erase(state.id.key);
      return absl::OkStatus();
    });
    if (!listed.ok()) return listed;
  }
  for (const std::string& key : left) AddLeft(key, datacenter);
  return absl::OkStatus();
}

void KindHomes::AddMove(const std::string& key, const std::string& from, const ClaimRecord& to) {
  const GrainId id(program_.kind, key);
  const auto stored = claims_.find(key);
  const uint64_t revision = stored == claims_.end() ? 0 : stored->second.revision;
  changes_.Add(id, absl::StrCat(revision, " ", from, " ", to.ToString()), [&] {
    return "the home rule or a scope has changed: " + id.ToString() + " has " + from +
           ", and this program gives it " + to.ToString() +
           ". Restore the program, or stop all nodes and move the state with CopyStates(from, to, "
           "{.kind = \"" +
           id.kind + "\"})";
  });
}

void KindHomes::AddLeft(const std::string& key, const std::string& datacenter) {
  const GrainId id(program_.kind, key);
  changes_.Add(id, "left in " + datacenter, [&] {
    return id.ToString() + " is global, but its state is only in the store of " + datacenter +
           ", so it would start empty in another datacenter. Stop all nodes, and copy it with "
           "CopyStates(own, global, {.kind = \"" +
           id.kind + "\"})";
  });
}

void KindHomes::AddLeftJson(const std::string& key) {
  const GrainId id(program_.kind, key);
  changes_.Add(id, "JSON in " + program_.datacenter, [&] {
    return id.ToString() + " is global, but the store of " + program_.datacenter +
           " has a state of it, which would mislead queries and unique fields. Stop all nodes, "
           "call "
           "CopyStates(own, global, {.kind = \"" +
           id.kind + "\"}), and remove those states from the datacenter with DeleteState()";
  });
}

void KindHomes::Rewrite(const std::string& key, const ClaimRecord& claim) {
  if (std::exchange(claims_[key].claim, claim) != claim) rewritten_.insert(key);
}

}  // namespace quern::internal
