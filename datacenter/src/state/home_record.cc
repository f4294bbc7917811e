#include "state/home_record.h"

#include <utility>

#include "quern/datacenter/home_state_limits.h"
#include "quern/runtime/internal/named_kind.h"

namespace quern::datacenter {
namespace {

constexpr char kPrefix[] = "quern.home.";
constexpr char kEmpty[] = "quern.home.empty";
constexpr char kMoved[] = "quern.home.moved";
constexpr char kTerm[] = "quern.home.term";
constexpr char kSavedTerm[] = "quern.home.v0";
constexpr char kSavedIncarnation[] = "quern.home.v1";
constexpr char kSavedView[] = "quern.home.v2";
constexpr char kSavedCounter[] = "quern.home.v3";
constexpr char kSavedRevision[] = "quern.home.v4";
// The kind and the key follow it. The mark's number is the length of the kind.
constexpr std::string_view kGrain = "quern.home.id:";

// Programs that know no such notes treat them as working copies: they back them up, and keep them out of the
// global store.
constexpr std::string_view kErasureNotePrefix = "quern.mirror.erased.";

constexpr size_t kMarkBytes = 16;     // of an encoded mark, without its source
constexpr size_t kFormatBytes = 256;  // of the marks of a global record

}  // namespace

HomeRecord HomeRecord::Decode(bool exists, StateSnapshot stored) {
  HomeRecord record;
  if (!exists) return record;
  std::map<std::string, uint64_t> facts;
  for (auto mark = stored.marks.lower_bound(kPrefix);
       mark != stored.marks.end() && mark->first.starts_with(kPrefix);) {
    if (mark->first.starts_with(kGrain) && mark->second <= mark->first.size() - kGrain.size()) {
      const std::string_view name = std::string_view(mark->first).substr(kGrain.size());
      record.grain = GrainId(name.substr(0, mark->second), name.substr(mark->second));
    }
    facts.insert(stored.marks.extract(mark++));
  }
  const uint64_t empty = facts[kEmpty];
  record.content = empty <= 1 ? static_cast<Content>(empty) : Content::kCleared;
  if (record.content == Content::kState) record.snapshot = std::move(stored);
  if (facts.contains(kSavedRevision)) {
    record.version = SaveVersion{
        {facts[kSavedTerm], facts[kSavedIncarnation], facts[kSavedView], facts[kSavedCounter]},
        facts[kSavedRevision]};
  }
  record.moved = facts.contains(kMoved);
  record.term = facts[kTerm];
  return record;
}

StateSnapshot HomeRecord::Encode() const& { return HomeRecord(*this).Encode(); }

StateSnapshot HomeRecord::Encode() && {
  StateSnapshot stored = std::move(snapshot);
  if (content != Content::kState) stored.marks[kEmpty] = static_cast<uint64_t>(content);
  if (version.has_value()) {
    stored.marks[kSavedTerm] = version->epoch.home_term;
    stored.marks[kSavedIncarnation] = version->epoch.incarnation;
    stored.marks[kSavedView] = version->epoch.view_version;
    stored.marks[kSavedCounter] = version->epoch.counter;
    stored.marks[kSavedRevision] = version->revision;
  }
  if (moved) stored.marks[kMoved] = 1;
  if (term != 0) {
    stored.marks[kTerm] = term;
    stored.marks[std::string(kGrain) + grain.kind + grain.key] = grain.kind.size();
  }
  return stored;
}

ClaimedState HomeRecord::Granted(StateClaim claim, bool keeps_rows) && {
  return {std::move(claim), content == Content::kState, std::move(snapshot), keeps_rows};
}

size_t HomeRecord::bytes() const {
  size_t bytes = kFormatBytes + snapshot.data.size();
  for (const auto& [source, sequence] : snapshot.marks) bytes += source.size() + kMarkBytes;
  return bytes;
}

Status CheckMarks(const GrainId& id, const StateSnapshot& snapshot) {
  const auto mark = snapshot.marks.lower_bound(kPrefix);
  if (mark == snapshot.marks.end() || !mark->first.starts_with(kPrefix)) return absl::OkStatus();
  return absl::InvalidArgumentError("save " + id.ToString() +
                                    ": the source of a mark begins with \"" + kPrefix +
                                    "\", which is reserved: give it another name");
}

bool HasMoved(const StateSnapshot& stored) { return stored.marks.contains(kMoved); }

Epoch WithoutTerm(Epoch epoch) {
  epoch.home_term = 0;
  return epoch;
}

std::string ShardKind(size_t shard) {
  return std::string(kMirrorKind) + "." + std::to_string(shard);
}

// These ids are stored, so neither this function nor kMirrorShards may change.
GrainId WorkingCopyOf(const GrainId& id) {
  const uint64_t hash = StableHash(id, 0);
  GrainId copy(ShardKind(hash % kMirrorShards), id.kind + "/" + id.key);
  if (!copy.Validate().ok()) {  // the key has become too long
    copy.key = std::to_string(hash) + "-" + std::to_string(StableHash(id, 1));
  }
  return copy;
}

bool IsWorkingCopy(const GrainId& record) {
  return record.kind.starts_with(kMirrorKind) && record.kind != kMirrorKind &&
         !record.kind.starts_with(kErasureNotePrefix);
}

GrainId ErasureNoteOf(const GrainId& id) {
  return GrainId(quern::internal::DerivedKind(kErasureNotePrefix, id.kind), id.key);
}

}  // namespace quern::datacenter
