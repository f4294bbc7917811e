#include "stream/stream_acceptor.h"

#include <algorithm>
#include <utility>

#include "quern/remoting/internal/client_rule_check.h"

namespace quern::remoting {

void StreamAcceptor::Add(std::unique_ptr<Link> link) {
  links_.emplace_back(std::move(link), executor_, static_cast<Owner&>(*this));
}

StatusOr<std::shared_ptr<StreamPipe>> StreamAcceptor::Admit(const StreamRequest& request,
                                                            const StreamEnds& ends) {
  // The rules come first, so that a refused client does not learn which listeners exist.
  const ClientOperation wanted{.role = ends.peer_role, .operation = "stream", .kind = request.name};
  if (Status allowed = CheckClientRules(rules_, wanted); !allowed.ok()) return allowed;
  if (links_.size() - std::ranges::count_if(links_, &StreamLink::idle) > limits::kStreamsMax) {
    return absl::ResourceExhaustedError("that node has accepted " +
                                        std::to_string(limits::kStreamsMax) +
                                        " streams; try again later");
  }
  return listeners_.Admit(request, ends);
}

void StreamAcceptor::OnLost(StreamLink& link) {
  links_.remove_if([&](const StreamLink& each) { return &each == &link; });
}

}  // namespace quern::remoting
