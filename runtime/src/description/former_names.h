// A KindDescription adds two things to the layout of a stored value: the renames that an earlier Quern has taken for granted,
// and the names of far enumerators, which it did not store (docs/internals/stores.md). Pure functions.

#ifndef QUERN_RUNTIME_SRC_DESCRIPTION_FORMER_NAMES_H_
#define QUERN_RUNTIME_SRC_DESCRIPTION_FORMER_NAMES_H_

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "codec/translation.h"
#include "quern/runtime/internal/kind_description.h"

namespace quern::internal {

// Returns the layout of each event type, and that of the value under the empty name.
std::map<std::string, std::string> LayoutsIn(const KindRelease& release);

// Returns the renames between the releases of a description that only an earlier Quern has written.
KindDescription::Renames FormerRenamesIn(const KindDescription& description);

// Returns true if the layout names an enumerator below 0 or above 127.
bool HasFarEnumerators(std::string_view layout);

// Returns a written layout of that type with the additions, or nothing if it is malformed.
std::optional<Layout> CompleteLayout(const KindDescription& description, const std::string& type,
                                     std::string_view written);

// Returns the translation from that layout. Returns nothing if the layouts are equal, or one is malformed.
std::optional<Translation> TranslationIn(const KindDescription& description,
                                         const std::string& type, std::string_view written,
                                         std::string_view read);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_DESCRIPTION_FORMER_NAMES_H_
