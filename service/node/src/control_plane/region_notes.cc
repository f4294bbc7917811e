#include "control_plane/region_notes.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/internal/state_store_note.h"
#include "quern/cluster/keys.h"

namespace quern::internal {
namespace {

// A note is this text, followed by the region. An empty value would delete the record.
constexpr std::string_view kRegionNoteBegin = "region=";

std::string RegionNotePrefix(const std::string& cluster) {
  return cluster::EscapeKeyToken(cluster) + ".region_of";
}

}  // namespace

StatusOr<std::map<std::string, std::string>> RegionNotes::Read() const {
  const auto records = ListControl(global, RegionNotePrefix(cluster), timeout);
  if (!records.ok()) return records.status();
  std::map<std::string, std::string> regions;
  for (const cluster::Record& record : *records) {
    const auto name = cluster::UnescapeKeyToken(record.key.substr(record.key.rfind('.') + 1));
    if (!name.ok() || !record.value.starts_with(kRegionNoteBegin))
      return absl::DataLossError("the record " + record.key +
                                 " is damaged: restore the global control plane");
    regions[*name] = record.value.substr(kRegionNoteBegin.size());
  }
  return regions;
}

Status RegionNotes::Write(const std::string& datacenter, const std::string& region) const {
  const std::string value = std::string(kRegionNoteBegin) + region;
  const auto note = ReadControl(
      global, RegionNotePrefix(cluster) + "." + cluster::EscapeKeyToken(datacenter), timeout);
  if (!note.ok() || note->value == value) return note.status();
  return WriteControl(global, {note->key, value, note->revision}, timeout);
}

// The first node of a region notes its store, creates the identity, notes its region, and then joins. So the
// regions are read last.
StatusOr<bool> RegionNotes::OnlyRegionsHaveRun(uint64_t identity) const {
  const auto stores = ListControl(global, cluster::internal::StateStoreNoteKey(cluster), timeout);
  if (!stores.ok()) return stores.status();
  if (stores->empty()) return false;
  const cluster::KeySpace keys(cluster, identity);
  const auto joined = ListControl(global, keys.Prefix("datacenter"), timeout);
  if (!joined.ok()) return joined.status();
  auto regions = Read();
  if (!regions.ok()) return regions.status();
  return std::ranges::all_of(*joined, [&](const cluster::Record& one) {
    return !(*regions)[keys.IdOf("datacenter", one.key).value_or("")].empty();
  });
}

}  // namespace quern::internal
