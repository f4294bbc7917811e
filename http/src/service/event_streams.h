// Sends the messages of exposed topics to browsers, as server-sent events
// (https://html.spec.whatwg.org/multipage/server-sent-events.html). Each pattern has one subscription, and a
// thread that reads it and makes the text of each event once. A stream costs only its connection.
//
// Open() is for the thread of the server; the other methods are for the owner.

#ifndef QUERN_HTTP_SRC_SERVICE_EVENT_STREAMS_H_
#define QUERN_HTTP_SRC_SERVICE_EVENT_STREAMS_H_

#include <atomic>
#include <cstddef>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "http/http_server.h"
#include "service/call_request.h"
#include "service/server_inbox.h"

namespace quern::admin {

class EventStreams {
 public:
  EventStreams(HttpServer& server, size_t streams_max);
  // Ends the subscriptions. The server must have stopped.
  ~EventStreams();
  EventStreams(const EventStreams&) = delete;
  EventStreams& operator=(const EventStreams&) = delete;

  // Subscribes to the next pattern of the ExposedApi. Call it before the server starts.
  Status Subscribe(Topics& topics, const internal::ExposedPart& part);

  HttpResponse Open(Route route);

 private:
  // The streams of one pattern, by the name that their clients have given. Their connections share it.
  struct Audience {
    std::map<std::string, std::list<HttpStream*>> streams;
    std::atomic<size_t> count{0};  // also read by the pattern's thread
  };
  struct Pattern {
    std::string text;
    internal::EncodedSubscriber subscriber;
    std::shared_ptr<Audience> audience = std::make_shared<Audience>();
    std::thread thread = {};
  };
  struct Event {
    const Pattern* pattern;
    std::string topic;  // empty: for all its streams
    std::string text;
  };

  void Read(const Pattern& pattern, const PlainJson& json);
  static void Send(const Event& event);
  void Heartbeat();
  size_t size() const;

  HttpServer& server_;
  const size_t streams_max_;
  ServerInbox<Event> events_;
  std::vector<std::unique_ptr<Pattern>> patterns_;
  bool beats_ = false;
};

}  // namespace quern::admin

#endif  // QUERN_HTTP_SRC_SERVICE_EVENT_STREAMS_H_
