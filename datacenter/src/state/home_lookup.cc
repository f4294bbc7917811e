#include "quern/datacenter/internal/home_lookup.h"

#include <utility>

#include "state/home_record.h"

namespace quern::datacenter {
namespace {

StatusOr<HomeRecord> ReadHomeRecord(const HomeLookup::Read& read, const GrainId& id) {
  StatusOr<StoredState> stored = read(id);
  if (!stored.ok()) return stored.status();
  return HomeRecord::Decode(stored->exists, std::move(stored->snapshot));
}

bool WasNeverSaved(const StatusOr<HomeRecord>& record) {
  return record.ok() && record->content == HomeRecord::Content::kNeverSaved;
}

// A grain may have a global record and no home, after a restore of only the states.
StatusOr<HomeRecord> LookUpWithoutHome(const HomeLookup& lookup, const GrainId& id) {
  StatusOr<HomeRecord> own = ReadHomeRecord(lookup.own, id);
  const bool may_be_global = WasNeverSaved(own) && lookup.scope != GrainScope::kDatacenter;
  if (!own.ok() || !(own->moved || may_be_global)) return own;
  StatusOr<HomeRecord> global = ReadHomeRecord(lookup.global, id);
  return WasNeverSaved(global) ? own : global;
}

// Follows the steps of HomeClaim.
StatusOr<HomeRecord> LookUpInHome(const HomeLookup& lookup, const GrainId& id) {
  StatusOr<HomeRecord> working = ReadHomeRecord(lookup.own, WorkingCopyOf(id));
  if (!working.ok()) return working;
  const bool is_current = working->term == lookup.term && working->grain == id;
  if (is_current && lookup.home_state == HomeState::kMirrored) return working;
  StatusOr<HomeRecord> global = ReadHomeRecord(lookup.global, id);
  if (!global.ok()) return global;
  if (is_current && global->version.has_value() && working->version > global->version)
    global = std::move(working);
  return WasNeverSaved(global) ? ReadHomeRecord(lookup.own, id) : global;
}

}  // namespace

StatusOr<StoredState> HomeLookup::Find(const GrainId& id) const {
  StatusOr<HomeRecord> record = term == 0 ? LookUpWithoutHome(*this, id) : LookUpInHome(*this, id);
  if (!record.ok()) return record.status();
  return StoredState{.id = id,
                     .exists = record->content == HomeRecord::Content::kState,
                     .snapshot = std::move(record->snapshot)};
}

}  // namespace quern::datacenter
