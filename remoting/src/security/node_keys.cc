#include "quern/remoting/internal/node_keys.h"

#include <algorithm>

#include "quern/remoting/security.h"
#include "security/key_ring.h"

namespace quern::remoting {

StatusOr<std::vector<NodeKey>> ParseNodeKeys(std::string_view text) {
  const StatusOr<KeyRing> ring = KeyRing::Parse(text);
  if (!ring.ok()) return ring.status();
  std::vector<NodeKey> keys;
  keys.reserve(ring->entries().size());  // growing would leave copies of secrets behind
  for (const RingKey& key : ring->entries()) {
    if (key.role == kRoleOfNodes)
      std::ranges::copy(key.secret.bytes(), keys.emplace_back().begin());
  }
  if (keys.empty()) {
    return absl::NotFoundError(
        "it has only keys of clients; a member needs one with the role node");
  }
  return keys;
}

void AppendNodeKey(const NodeKey& key, std::string* text) {
  RingKey(kRoleOfNodes, SecretKey(key)).AppendLine(text);
}

}  // namespace quern::remoting
