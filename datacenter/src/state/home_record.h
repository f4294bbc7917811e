// The stored form of a grain's state if its home can fail over: the grain's own snapshot, and a few
// facts about it in marks whose sources begin with "quern.home.". So every StateStore can hold it.
// docs/internals/formats.md has the table of these marks. Pure functions.

#ifndef QUERN_DATACENTER_SRC_STATE_HOME_RECORD_H_
#define QUERN_DATACENTER_SRC_STATE_HOME_RECORD_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "quern/runtime/state_store.h"

namespace quern::datacenter {

// Orders the saves of a mirrored grain, over all nodes and datacenters.
struct SaveVersion {
  Epoch epoch;            // of the activation that saved
  uint64_t revision = 0;  // of the working copy before the save

  auto operator<=>(const SaveVersion&) const = default;
};

struct HomeRecord {
  // The numbers are stored. A store's own tombstone cannot tell kNeverSaved from kCleared.
  enum class Content : uint8_t { kState = 0, kNeverSaved = 1, kCleared = 2 };

  static HomeRecord Decode(bool exists, StateSnapshot stored);
  StateSnapshot Encode() const&;
  StateSnapshot Encode() &&;

  // Returns what the grain sees.
  ClaimedState Granted(StateClaim claim, bool keeps_rows = false) &&;

  // Returns an upper bound of the encoded size.
  size_t bytes() const;

  Content content = Content::kNeverSaved;
  StateSnapshot snapshot = {};              // without the marks of this format
  std::optional<SaveVersion> version = {};  // if a mirrored grain has written it
  bool moved = false;                       // own store: the state has gone to the global one
  // Only a working copy has these.
  uint64_t term = 0;  // in which it was taken from the global record
  GrainId grain = {};
};

// Returns INVALID_ARGUMENT if a mark of the grain would be taken for one of the format.
Status CheckMarks(const GrainId& id, const StateSnapshot& snapshot);

// Returns true if a record of the own store has HomeRecord::moved.
bool HasMoved(const StateSnapshot& stored);

// Returns the epoch under which an activation claims the record that a grain without a home term uses.
// It has no term, so that such a grain can claim the record again.
Epoch WithoutTerm(Epoch epoch);

// The kind of a record in the own store that exists once a grain has been mirrored. The kinds of the
// working copies begin with it.
inline constexpr std::string_view kMirrorKind = "quern.mirror";

// Returns the kind of the working copies in one of the kMirrorShards shards.
std::string ShardKind(size_t shard);

// Returns the id under which the own store keeps the working copy of a mirrored grain.
GrainId WorkingCopyOf(const GrainId& id);
bool IsWorkingCopy(const GrainId& record);

// Returns the id under which the own store notes that a grain was erased. The data of the note are the
// grain's kind.
GrainId ErasureNoteOf(const GrainId& id);

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_STATE_HOME_RECORD_H_
