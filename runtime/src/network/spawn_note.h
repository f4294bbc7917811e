// Says where a spawn by kind has put its actor, and why. A plain value.

#ifndef QUERN_RUNTIME_SRC_NETWORK_SPAWN_NOTE_H_
#define QUERN_RUNTIME_SRC_NETWORK_SPAWN_NOTE_H_

#include <string>

namespace quern::internal {

// The fields are those of Explanation.
struct SpawnNote {
  std::string datacenter{};
  std::string role{};
  std::string why{};

  bool operator==(const SpawnNote&) const = default;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_NETWORK_SPAWN_NOTE_H_
