// The hosts of datacenters and witness sites, parsed from a list as people write it:
//
//   eu=eu-1,eu-2,eu-3  us=10.2.0.1,10.2.0.2,10.2.0.3  witness=w-1
//
// A site begins with "NAME=", "NAME:" or "[NAME]", and may be named again. Commas, blanks or lines
// separate its hosts, and '#' begins a comment. Plain values and pure functions.

#ifndef QUERN_TOOLS_PROJECT_HOST_LIST_H_
#define QUERN_TOOLS_PROJECT_HOST_LIST_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/status.h"
#include "tools/region_argument.h"

namespace quern::tools {

inline constexpr size_t kPlainNameBytesMax = 60;
inline constexpr char kWitnessSite[] = "witness";

struct Host {
  enum class Kind : uint8_t { kName, kIpv4, kIpv6 };

  std::string address;  // in lower case, without brackets
  Kind kind = Kind::kName;

  std::string InUrl() const;  // with the brackets of IPv6
  std::string Name() const;   // of its node and its folder: the address with '_' for ':'
};

struct Site {
  std::string name;
  std::vector<Host> hosts = {};  // at least three in a datacenter, and one at a witness site
  bool is_witness = false;
};

// Returns the name of a region's witness site.
inline std::string WitnessOf(const Region& region) { return region.name + "-" + kWitnessSite; }

// Returns the sites in the order of their names, but that named witness last. There are two datacenters, or with
// regions two or more.
//   INVALID_ARGUMENT  The message quotes the word at fault, and says what to write.
StatusOr<std::vector<Site>> ParseHostList(std::string_view bytes,
                                          const std::vector<Region>& regions = {});

// Returns true for a letter and up to 59 further letters, digits, '-' or '_'. Such a name needs no
// quoting in paths, units and configurations.
bool IsPlainName(std::string_view name);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_PROJECT_HOST_LIST_H_
