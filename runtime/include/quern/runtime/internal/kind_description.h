// A KindDescription is what a store remembers of the programs that have hosted one kind: their types and options,
// the names that they have removed, and the forms of its JSON (docs/internals/stores.md). With it, a program
// notices changes that no single record shows.
//
// Users never include this header. Value types without I/O. The structs are stored, so new fields go to their end.

#ifndef QUERN_RUNTIME_INTERNAL_KIND_DESCRIPTION_H_
#define QUERN_RUNTIME_INTERNAL_KIND_DESCRIPTION_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/schema.h"
#include "quern/runtime/status.h"

namespace quern::internal {

struct WireTable;

// The sort of a State's value. Only a struct has a layout.
enum class ValueSort : uint8_t { kOwnCodec = 0, kInteger = 1, kReal = 2, kString = 3, kStruct = 4 };

// How one program writes the JSON of its states.
struct JsonForm {
  bool is_missing() const { return layout.empty(); }
  uint64_t Id() const;

  uint32_t schema_version = 0;
  std::string layout = {};  // empty: the program writes none
  bool is_closing = false;  // no process has written it since the refresh began
};

// One version of the program of a kind.
struct KindRelease {
  uint64_t Id() const;
  JsonForm json_form() const;

  uint32_t schema_version = 0;
  ValueSort sort = ValueSort::kOwnCodec;
  std::string layout = {};
  bool migrates = false;
  bool is_journal = false;
  std::map<std::string, std::string> events = {};  // the layout of each type; empty if it has none
  bool keeps_json = false;
  std::vector<std::vector<std::string>> indexes = {};
  std::vector<std::string> unique = {};
  // The values of each StoredMap, by its name. The id leaves them out, because an earlier Quern drops them.
  std::map<std::string, ValueSort> maps = {};
};

// The pass that brings all JSON of a kind to one form.
struct RefreshCursor {
  uint64_t form = 0;       // its id
  uint64_t attempt = 0;    // random; 0: there is no pass
  std::string after = {};  // the last key that is done
  uint64_t count = 0;      // of the states that are done
};

struct ProjectionVersions {
  // Notes the types that a starting program lists. They count if the pair of lists is new, or if `replaces` is set.
  void Add(const std::vector<std::string>& listed, const std::vector<std::string>& left_out,
           bool replaces);

  std::set<std::string> types = {};  // of the newest version
  std::set<std::string> ever_listed = {};
  std::set<std::string> given_up = {};  // by a rebuild after a rollback
  std::set<uint64_t> seen = {};         // the hashes of all pairs of lists
  uint64_t tables = 0;                  // the hash of its `reset`; 0 if it has none
  bool is_removed = false;              // its offset was deleted, and its tables may have rows
};

struct KindDescription {
  // By the name of a struct, with a colon for the enums of its fields: each former name and its new one.
  using Renames = std::map<std::string, std::set<std::pair<std::string, std::string>>>;

  // Returns DATA_LOSS if the release would misread values of its own schema version, or of a map.
  Status Admits(const KindRelease& release) const;
  // Notes that a process begins to use a release that is admitted.
  void Add(const KindRelease& release, WallTime now);

  // Returns true if Restate() may have anything to do.
  bool restates() const {
    return !removed.empty() || !first_far_layouts.empty() ||
           (renames.has_value() && !renames->empty());
  }
  // Adds to the layout of stored bytes what only the description knows about their names. `type` is that of an event,
  // or empty. `schema` is the reader's, and may be null.
  //   DATA_LOSS  The reader cannot translate them, or they have an enumerator that a release has removed.
  Status Restate(const std::string& type, const Schema* schema, std::string& bytes) const;
  // Returns the layout that has first read a value which has none, or "" if that is unknown.
  std::string_view FirstLayoutOf(uint32_t version) const;
  // Puts that layout in front of such a value. `is_migrated` is true if a migration will get the bytes.
  void AddFirstLayout(uint32_t version, bool is_migrated, std::string& bytes) const;
  // Applies that and Restate() to the value of a state.
  //   DATA_LOSS  `reader` would also misread a bare value of that schema version.
  Status RestateValue(const KindRelease& reader, const Schema* schema, uint32_t version,
                      std::string& bytes) const;

  // Returns what a new release would refuse of the events of all others, and of the values of the last one.
  std::vector<std::string> RefusalsOf(const KindRelease& release) const;
  // Returns what a program with these `messages` would refuse of those of the last one.
  std::vector<std::string> RefusalsOf(const std::map<std::string, std::string>& own) const;

  // Notes that a process writes this form, which ends a refresh to another one.
  void Announce(const JsonForm& form);
  // Returns true if some state may have no JSON of this form.
  bool NeedsRefresh(const JsonForm& form) const;
  // Notes that states have arrived whose JSON is of no known form.
  void DistrustJson();

  std::vector<KindRelease> releases = {};    // the last few, in the order of their first starts
  uint64_t last_started = 0;                 // the id of a release
  std::map<std::string, bool> removed = {};  // as RemovedNames
  std::map<uint32_t, ValueSort> sorts = {};  // by schema version
  // A grain whose first event is older had a State beside its events.
  std::optional<WallTime> journal_since = {};
  std::vector<JsonForm> json_forms = {};  // that states may have
  bool has_all_json_forms = false;        // false until a refresh has seen all states
  RefreshCursor refresh = {};
  std::map<std::string, ProjectionVersions> projections = {};
  // An earlier Quern has taken these renames for granted. They are derived once, when its record is decoded.
  std::optional<Renames> renames = {};
  // By event type, or "" for the value: the first layout that has named enumerators below 0 or above 127.
  std::map<std::string, std::string> first_far_layouts = {};
  std::map<std::string, std::string> messages =
      {};  // of the last started program, from MessageLayoutsOf()
  // By schema version: the layout of the first release whose value is a struct.
  std::map<uint32_t, std::string> first_layouts = {};
  std::map<std::string, ValueSort> map_sorts = {};  // by the name of a StoredMap
};

// Returns true if the JSON of both layouts means the same at this path, such as {"address", "city"}. A layout that
// cannot be parsed has no fields.
bool HasSameJsonAt(std::string_view written, std::string_view read,
                   const std::vector<std::string>& path);

// Returns the layout of a struct, or "" for null.
std::string LayoutBytesOf(const Schema* schema);

// Returns the layouts of the messages and replies of a kind, by texts like "the reply to shop.Pay". `wire` may be null.
std::map<std::string, std::string> MessageLayoutsOf(const WireTable* wire);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_KIND_DESCRIPTION_H_
