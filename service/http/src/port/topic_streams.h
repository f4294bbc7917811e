// The streams of topics on one thread of the HTTP port. A stream costs only its connection. Join() is for that
// thread; the other methods are thread-safe.

#ifndef QUERN_HTTP_SRC_PORT_TOPIC_STREAMS_H_
#define QUERN_HTTP_SRC_PORT_TOPIC_STREAMS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "port/route.h"
#include "port/server_inbox.h"

namespace quern::http {

class TopicStreams {
 public:
  struct Event {
    size_t pattern;     // the index in ExposedApi::topics()
    std::string topic;  // empty: for all streams of the pattern
    SharedText text;
  };

  // `api` must outlive it.
  TopicStreams(HttpLoop& loop, const ExposedApi& api);

  // Sends the events of the topics to the stream, until the result is destroyed.
  std::shared_ptr<void> Join(HttpStream& stream, const std::vector<Route::Topic>& topics);

  bool HasAudience(size_t pattern) const {
    return (*audiences_)[pattern].count.load(std::memory_order_relaxed) != 0;
  }
  ServerInbox<Event>& inbox() { return inbox_; }

 private:
  struct Member;
  // The streams of one pattern, by the names that their clients have given.
  struct Audience {
    std::map<std::string, std::list<Member*>> members;
    std::atomic<size_t> count = 0;
  };

  void Send(const Event& event);

  const ExposedApi& api_;
  const std::shared_ptr<std::vector<Audience>> audiences_;  // connections may outlive this object
  uint64_t sent_ = 0;
  ServerInbox<Event> inbox_;
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_TOPIC_STREAMS_H_
