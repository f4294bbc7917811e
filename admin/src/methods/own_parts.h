// Tells Quern's own actors and grains from those of the program. Pure functions.

#ifndef QUERN_ADMIN_SRC_METHODS_OWN_PARTS_H_
#define QUERN_ADMIN_SRC_METHODS_OWN_PARTS_H_

#include <algorithm>
#include <string_view>

namespace quern::admin {

// `name` is the class of an actor or the kind of a grain. Function actors are classes of Quern that run
// the program's code, so the namespace quern alone does not decide.
inline bool IsOwnClass(std::string_view name) {
  constexpr std::string_view kPrefixes[] = {
      "quern.",          "quern::channel::",    "quern::delivery::",
      "quern::outbox::", "quern::projection::", "quern::schedule::"};
  return std::ranges::any_of(kPrefixes, [&](auto prefix) { return name.starts_with(prefix); });
}

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_OWN_PARTS_H_
