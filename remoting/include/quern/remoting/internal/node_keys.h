// The keys of nodes in a key file, for protocols that derive keys of their own from them. These
// functions exist only in a Quern that was built with OpenSSL.
//
// Thread-safe. The caller erases the secrets.

#ifndef QUERN_REMOTING_INTERNAL_NODE_KEYS_H_
#define QUERN_REMOTING_INTERNAL_NODE_KEYS_H_

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/status.h"

namespace quern::remoting {

using NodeKey = std::array<uint8_t, 32>;

// Returns the keys with the role "node" in the text of a key file, in its order.
//   NOT_FOUND         There is none.
//   INVALID_ARGUMENT  A line is neither a key nor a comment.
StatusOr<std::vector<NodeKey>> ParseNodeKeys(std::string_view text);

// Appends the line of a node's key to the text of a key file.
void AppendNodeKey(const NodeKey& key, std::string* text);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_INTERNAL_NODE_KEYS_H_
