// Two links that are connected to each other in memory. They carry the streams that a node opens to
// itself, because a Network refuses such a connection. Executor only.

#ifndef QUERN_REMOTING_SRC_STREAM_LINK_PAIR_H_
#define QUERN_REMOTING_SRC_STREAM_LINK_PAIR_H_

#include <memory>

#include "quern/remoting/internal/link.h"

namespace quern::remoting {

struct LinkPair {
  std::unique_ptr<Link> dialled;
  std::unique_ptr<Link> accepted;
};

// Both links have `self` as their peer. The executor must outlive them.
LinkPair NewLinkPair(const NodeIdentity& self, Executor& executor);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_STREAM_LINK_PAIR_H_
