// The streams that this node opens. Each takes a pooled link or dials one. If a pooled link turns
// out to be dead, the open is repeated on a new one. Executor only.
//
// No data precede `accept`, so none are repeated. The listener may see the first attempt as a
// stream without bytes.

#ifndef QUERN_REMOTING_SRC_STREAM_STREAM_DIALLER_H_
#define QUERN_REMOTING_SRC_STREAM_STREAM_DIALLER_H_

#include <functional>
#include <list>
#include <memory>
#include <string>

#include "quern/support/lifetime.h"
#include "stream/link_pool.h"
#include "stream/stream_link.h"

namespace quern::remoting {

class StreamDialler final : private StreamLink::Owner {
 public:
  using DialLink = std::function<void(const PeerAddress&, Links::Dialled)>;  // as Links::Dial()

  StreamDialler(DialLink dial, Executor& executor, const Clock& clock);
  ~StreamDialler();

  // Reports the outcome to the pipe.
  void Open(const PeerAddress& peer, const std::string& name, std::shared_ptr<StreamPipe> pipe);

 private:
  struct Outgoing {
    PeerAddress peer;
    std::string name;
    std::shared_ptr<StreamPipe> pipe;
    std::unique_ptr<StreamLink> link;  // null during the dial
    Executor::TimerId silence = 0;     // set if the link comes from the pool
  };
  using Entry = std::list<Outgoing>::iterator;

  void OnIdle(StreamLink& link) override;
  void OnLost(StreamLink& link) override;

  void Dial(Entry entry);
  void OnDialled(Entry entry, StatusOr<std::unique_ptr<Link>> link);
  bool RedialIfUnanswered(Entry entry);
  Entry Find(const StreamLink& link);
  void Erase(Entry entry);

  const DialLink dial_;
  Executor& executor_;
  LinkPool pool_;
  std::list<Outgoing> streams_;
  support::Lifetime lifetime_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_STREAM_STREAM_DIALLER_H_
