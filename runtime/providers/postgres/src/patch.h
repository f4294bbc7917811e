// A patch is the difference between two versions of a large value (delta encoding). The server rewrites all of
// a column that changes, and none of one that stays. So such a save leaves `data` as it is, and puts its patch in
// front of `marks` (docs/internals/formats.md). Pure functions.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_PATCH_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_PATCH_H_

#include <optional>
#include <string>
#include <string_view>

namespace quern::postgres {

// Returns nothing if more than a sixteenth of the value has changed. It takes linear time.
std::optional<std::string> MakePatch(std::string_view base, std::string_view value);

// Removes the patch from the start of `marks`, if there is one, and returns the value. Returns nothing if the
// patch is malformed or belongs to another base.
std::optional<std::string> ApplyPatch(std::string_view base, std::string_view& marks);

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_PATCH_H_
