// Finds out which elements of a container, as a program has changed it, are those that it had read.
// A struct has no hidden place for the fields that the program lacks, so they find their element by
// its content. A pure function.
//
// Unchanged elements match first, and then those with the same unique first field. The save is
// refused if an element with unknown fields is missing and a new one may be its changed form.

#ifndef QUERN_RUNTIME_SRC_CODEC_ELEMENT_MATCH_H_
#define QUERN_RUNTIME_SRC_CODEC_ELEMENT_MATCH_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace quern::internal {

// The fields of an element that both versions of its struct have.
struct ElementPrint {
  std::map<uint32_t, uint64_t> fields;  // a hash of each, by its number in this program
  uint64_t whole = 0;                   // a hash of all
  bool has_unknown = false;             // it has other fields, too
};

// Returns for each element of `now` its index in `before`, or nothing for a new one. An element is
// the same if it is unchanged, or if it alone has its value of the first field in both lists. With
// `is_map` no other one is. Returns nothing at all if an element with unknown fields may have been
// either changed or replaced.
using ElementOrigins = std::vector<std::optional<size_t>>;
std::optional<ElementOrigins> MatchElements(const std::vector<ElementPrint>& before,
                                            const std::vector<ElementPrint>& now, bool is_map);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CODEC_ELEMENT_MATCH_H_
