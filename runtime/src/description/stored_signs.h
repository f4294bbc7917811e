// The bytes of a bare integer with its top bit set mean one number with a sign and another without. Within one schema
// version, one StoredMap or the events of one kind, such values belong to the sign of the first release that can write them. A release with
// the other sign neither reads nor saves them (docs/internals/stores.md). Pure functions.

#ifndef QUERN_RUNTIME_SRC_DESCRIPTION_STORED_SIGNS_H_
#define QUERN_RUNTIME_SRC_DESCRIPTION_STORED_SIGNS_H_

#include <cstdint>
#include <string_view>

#include "quern/runtime/internal/kind_description.h"
#include "quern/runtime/internal/sign.h"

namespace quern::internal {

// Signs lie among the sorts of maps, under names that no map can have. An earlier Quern never looks them up.
inline bool IsNameOfSign(std::string_view name) { return name.starts_with('\177'); }

// Call these only for a type that can set the top bit. `part` is the name of a map's part.
void NoteSignOfState(KindRelease& release, bool is_signed);
void NoteSignOfMap(KindRelease& release, std::string_view part, bool is_signed);
// Takes the sign of any type of event.
void NoteSignOfEvents(KindRelease& release, Sign sign);

// Return DATA_LOSS if `release` must not read or save these bytes. The text begins with "is".
Status CheckSignOfState(const KindDescription& kind, const KindRelease& release, uint32_t version,
                        std::string_view bytes);
Status CheckSignOfEntry(const KindDescription& kind, const KindRelease& release,
                        std::string_view part, std::string_view bytes);
Status CheckSignOfEvent(const KindDescription& kind, Sign own, std::string_view bytes);
// Returns DATA_LOSS if `release` would refuse such events. The text begins with "is".
Status CheckSignOfEvents(const KindDescription& kind, const KindRelease& release);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_DESCRIPTION_STORED_SIGNS_H_
