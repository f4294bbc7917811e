// The links that peers have dialled. It passes the streams that are allowed to their listeners.
// An idle link stays until the peer's pool closes it. Executor only.

#ifndef QUERN_REMOTING_SRC_STREAM_STREAM_ACCEPTOR_H_
#define QUERN_REMOTING_SRC_STREAM_STREAM_ACCEPTOR_H_

#include <list>
#include <memory>
#include <span>

#include "stream/listener_table.h"
#include "stream/stream_link.h"

namespace quern::remoting {

class StreamAcceptor final : private StreamLink::Owner {
 public:
  // The arguments must outlive this object.
  StreamAcceptor(ListenerTable& listeners, std::span<const ClientRule> rules, Executor& executor)
      : listeners_(listeners), rules_(rules), executor_(executor) {}

  void Add(std::unique_ptr<Link> link);

 private:
  StatusOr<std::shared_ptr<StreamPipe>> Admit(const StreamRequest& request,
                                              const StreamEnds& ends) override;
  void OnIdle(StreamLink&) override {}
  void OnLost(StreamLink& link) override;

  ListenerTable& listeners_;
  const std::span<const ClientRule> rules_;
  Executor& executor_;
  std::list<StreamLink> links_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_STREAM_STREAM_ACCEPTOR_H_
