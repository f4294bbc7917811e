// An EnumMap renumbers the values of an enum from one program to another, by their names
// (docs/internals/stores.md). Immutable.

#ifndef QUERN_RUNTIME_SRC_CODEC_ENUM_MAP_H_
#define QUERN_RUNTIME_SRC_CODEC_ENUM_MAP_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "quern/runtime/internal/layout.h"

namespace quern::internal {

class EnumMap {
 public:
  // A written enumerator that the reader has under no name.
  struct Lacked {
    std::string name;
    bool is_declared = false;  // as removed
    bool is_carried = false;   // it keeps its number, because it may have been appended
    std::string rival = {};    // an enumerator of the reader that may be its new name
    bool is_in_place = false;  // the rival has its number, and no enumerator has moved
  };

  // `was_removed` returns true for a name that a release is known to have removed.
  EnumMap(const Layout::Enum& written, const Layout::Enum& read,
          const std::function<bool(const std::string&)>& was_removed);

  // Returns true if each value keeps its number and its name.
  bool is_identity() const { return moved_.empty() && lacked_.empty(); }

  // Returns nothing if the reader has no value with the meaning of this one.
  std::optional<int64_t> Of(int64_t value) const;

  const std::map<int64_t, Lacked>& lacked() const { return lacked_; }

 private:
  std::map<int64_t, int64_t> moved_;
  std::map<int64_t, Lacked> lacked_;
  std::set<int64_t> kept_;     // numbers that have no other meaning for the reader
  std::set<int64_t> taken_;    // the reader's numbers for the written names
  uint64_t changed_bits_ = 0;  // of flags that have moved or gone
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CODEC_ENUM_MAP_H_
