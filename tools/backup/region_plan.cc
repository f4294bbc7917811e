#include "tools/backup/region_plan.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_join.h>

#include "home/home_table.h"
#include "homes/home_note.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/runtime/internal/schedule_homes.h"
#include "state/home_record.h"
#include "tools/backup/control_records.h"
#include "tools/backup/parts.h"
#include "tools/backup/progress.h"
#include "tools/backup/related_grains.h"
#include "tools/output/text.h"

namespace quern::tools {

using datacenter::ClaimRecord;
using quern::internal::HomeNote;

Status RegionPlan::ReadDatacentersAndClaims(PlaneStore& global) {
  const auto take = [this](const StoredState& part) {
    const std::string& key = part.id.key;
    if (part.id.kind == kDatacenterPart) datacenters_.insert(key);
    if (part.id.kind != kHomePart) return absl::OkStatus();
    const auto kind = cluster::UnescapeKeyToken(key.substr(0, key.find('.')));
    const auto name = cluster::UnescapeKeyToken(key.substr(key.find('.') + 1));
    const auto claim = ClaimRecord::Parse(part.snapshot.data);
    if (!kind.ok() || !name.ok() || !claim.has_value())
      return absl::DataLossError("the claim " + Printable(key) + " is damaged");
    claims_[GrainId(*kind, *name)] = *claim;
    HomePatterns::StrikeOut({*kind, *name}, unused_);
    return absl::OkStatus();
  };
  const Status read = ReadControlRecords(global, take);
  return read.ok() ? global.ReadHomes(take) : read;
}

Status RegionPlan::ReadSamples(PlaneStore& global) {
  const auto records =
      global.List(cluster::Table::kControl, HomeNote::KeyOf(global.owner().cluster, ""));
  if (!records.ok()) return records.status();
  for (const cluster::Record& record : *records) {
    const auto kind = cluster::UnescapeKeyToken(record.key.substr(record.key.rfind('.') + 1));
    const StatusOr<HomeNote> note = HomeNote::Parse(record.value);
    if (!kind.ok() || !note.ok()) continue;
    for (const quern::internal::HomeAnswer& answer : note->answers) {
      for (const std::string& key : answer.keys) HomePatterns::StrikeOut({*kind, key}, unused_);
    }
  }
  return absl::OkStatus();
}

Status RegionPlan::Survey(PlaneStore& global, Store& states) {
  if (Status read = ReadDatacentersAndClaims(global); !read.ok()) return read;
  if (Status read = ReadSamples(global); !read.ok()) return read;
  std::set<std::string> names = patterns_.datacenters();
  names.insert(region_.datacenters.begin(), region_.datacenters.end());
  for (const std::string& name : names) {
    if (datacenters_.contains(name)) continue;
    return absl::FailedPreconditionError(Printable(
        "no datacenter " + name + " has run; there are " + absl::StrJoin(datacenters_, ", ") +
        ". A new one joins the region afterwards, without a migration"));
  }
  Progress progress("reading");
  return states.ForEach([&](const StoredState& state) {
    progress.Add(state.snapshot.data.size());
    return IsState(state) ? Add(state) : absl::OkStatus();
  });
}

// The term in an epoch names the home. A restored record has none until its grain has run.
std::string RegionPlan::PresentHomeOf(const StoredState& state) const {
  if (state.id.kind == kSchedulePageKind || state.id.kind == quern::internal::kHomeShardKind)
    return quern::internal::HomeOfShard(state.id.key);
  const uint64_t per_generation = datacenter::TermOf("", 1) - datacenter::TermOf("", 0);
  for (const std::string& name : datacenters_) {
    if (datacenter::TermOf(name, state.epoch.home_term / per_generation) == state.epoch.home_term)
      return name;
  }
  const auto claim = claims_.find(FollowedGrain(state.id));
  return claim == claims_.end() ? "" : claim->second.home;
}

Status RegionPlan::Add(const StoredState& state) {
  const auto record =
      datacenter::HomeRecord::Decode(true, {.data = {}, .marks = state.snapshot.marks});
  const bool has_state = record.content == datacenter::HomeRecord::Content::kState;
  HomePatterns::StrikeOut(state.id, unused_);
  const std::string named = patterns_.HomeOf(FollowedGrain(state.id));
  const std::string home = named.empty() ? PresentHomeOf(state) : named;
  if (home.empty() && has_state) {
    return absl::FailedPreconditionError(
        Printable("the home of " + state.id.ToString() +
                  " is unknown: name it with --home, or call the grain once"));
  }
  const auto other = regions_.find(home);
  if (has_state && other != regions_.end() && !other->second.empty() &&
      other->second != region_.name) {
    return absl::FailedPreconditionError(Printable(state.id.ToString() + " would get the home " +
                                                   home + ", whose region " + other->second +
                                                   " has been migrated without it"));
  }
  if (Status kept = has_state ? CheckSchedules(state, home) : Status(); !kept.ok()) return kept;
  if (region_.Has(home)) {
    const GrainId& id = *moving_.insert(state.id).first;
    if (record.version.has_value()) mirrored_ = &id;
  }
  if (has_state && quern::internal::IsProgramKind(state.id.kind) &&
      (!named.empty() || region_.Has(home))) {
    named_[state.id] = home;
  }
  return absl::OkStatus();
}

Status RegionPlan::CheckSchedules(const StoredState& page, const std::string& home) const {
  const StatusOr<std::vector<GrainId>> receivers = ReceiversOfSchedules(page);
  if (!receivers.ok()) return receivers.status();
  for (const GrainId& receiver : *receivers) {
    const std::string named = patterns_.HomeOf(receiver);
    if (named.empty() || named == home) continue;
    return absl::FailedPreconditionError(
        Printable(receiver.ToString() + " would move from " + home + " to " + named +
                  ", but its schedule or waiting message would not: cancel its schedules and let "
                  "its outbox empty, or keep its home"));
  }
  return absl::OkStatus();
}

// The states of fixed homes are in the stores of datacenters, and stay there. So their claims stay, too.
Status RegionPlan::RecordClaims(PlaneStore& global, std::set<std::string>& global_kinds) const {
  std::map<GrainId, std::string> named = named_;
  std::set<std::string> fixed_kinds;
  for (const auto& [id, claim] : claims_) {
    if (claim.origin == ClaimRecord::Origin::kFixed) {
      fixed_kinds.insert(id.kind);
    } else if (std::string home = patterns_.HomeOf(id); !home.empty()) {
      named.try_emplace(id, std::move(home));
    }
  }
  Progress progress("recording homes");
  for (const auto& [id, home] : named) {
    const std::string claim = ClaimRecord{home, ClaimRecord::Origin::kRule}.Encode();
    Status written = global.Overwrite(cluster::Table::kState,
                                      {ClaimRecord::KeyOf(global.owner().cluster, id), claim});
    if (!written.ok()) return written;
    progress.Add(claim.size());
    if (named_.contains(id) && !fixed_kinds.contains(id.kind)) global_kinds.insert(id.kind);
  }
  return absl::OkStatus();
}

Status RegionPlan::RecordRule(PlaneStore& global, const std::string& version) const {
  std::set<std::string> global_kinds;
  if (Status recorded = RecordClaims(global, global_kinds); !recorded.ok()) return recorded;
  const std::string prefix = HomeNote::KeyOf(global.owner().cluster, "");
  const auto records = global.List(cluster::Table::kControl, prefix);
  if (!records.ok()) return records.status();
  for (const cluster::Record& record : *records) {
    const auto kind = cluster::UnescapeKeyToken(record.key.substr(record.key.rfind('.') + 1));
    StatusOr<HomeNote> note = HomeNote::Parse(record.value);
    if (!kind.ok() || !note.ok() || note->scope == quern::internal::kDatacenterScope) continue;
    std::erase_if(note->answers, [&](const quern::internal::HomeAnswer& answer) {
      return note->scope == quern::internal::kGlobalScope || answer.home.empty();
    });
    if (global_kinds.contains(*kind) && note->answers.empty())
      note->scope = quern::internal::kGlobalScope;
    if (!version.empty()) note->version = version;
    note->has_rule = true;
    if (Status written = global.Overwrite(cluster::Table::kControl, {record.key, note->Encode()});
        !written.ok())
      return written;
  }
  return absl::OkStatus();
}

}  // namespace quern::tools
