// HomePatterns tell `quern migrate` what a program's new home rule answers. Each has the form PATTERN=DATACENTER, where
// the pattern is KIND/KEY, and '*' stands for any text. A value type.

#ifndef QUERN_TOOLS_BACKUP_HOME_PATTERNS_H_
#define QUERN_TOOLS_BACKUP_HOME_PATTERNS_H_

#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern::tools {

class HomePatterns {
 public:
  // Adds one pattern, or with AddLines() those of a file, which may have blank lines and comments after '#'.
  //   INVALID_ARGUMENT  One has another form, or names a second datacenter for a grain.
  Status Add(const std::string& text);
  Status AddLines(std::string_view bytes);

  // Returns the datacenter of the pattern without '*' that fits, or else of the first other one; "" if none fits.
  // None fits a grain of Quern's own kinds.
  std::string HomeOf(const GrainId& id) const;

  // Removes from `unused` the patterns that fit the grain. wildcards() has all those with a '*'.
  static void StrikeOut(const GrainId& id, std::set<std::string>& unused);
  std::set<std::string> wildcards() const;

  const std::set<std::string>& datacenters() const { return datacenters_; }

 private:
  std::unordered_map<std::string, std::string> exact_;
  std::vector<std::pair<std::vector<std::string>, std::string>> patterns_;  // split at each '*'
  std::set<std::string> datacenters_;
};

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_HOME_PATTERNS_H_
