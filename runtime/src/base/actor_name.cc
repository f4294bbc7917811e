#include "base/actor_name.h"

#include <algorithm>
#include <string>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/utf8.h"
#include "quern/runtime/limits.h"

namespace quern::internal {

Status ActorName::Validate(std::string_view given) {
  const bool text = IsUtf8(given);
  const bool plain =
      std::ranges::none_of(given, [](char c) { return c == '/' || absl::ascii_iscntrl(c); });
  const bool relative = given == "." || given == "..";  // these have a meaning in paths
  const bool generated = given.starts_with(kGeneratedMark);
  if (!given.empty() && given.size() <= kActorNameBytesMax && text && plain && !relative &&
      !generated) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "spawn \"", text ? std::string(given) : "(not UTF-8)", "\": ",
      generated ? "names that begin with '$' are reserved for actors without a given name"
                : "an actor's name must be 1 to 255 bytes of UTF-8 without '/' or control "
                  "characters, and neither \".\" nor \"..\""));
}

}  // namespace quern::internal
