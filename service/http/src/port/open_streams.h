// The event streams of one thread of the HTTP port, whatever they carry
// (https://html.spec.whatwg.org/multipage/server-sent-events.html). It bounds their number, sends their
// heartbeats, and ends those whose right has gone. Used on that thread only, until it has ended.

#ifndef QUERN_HTTP_SRC_PORT_OPEN_STREAMS_H_
#define QUERN_HTTP_SRC_PORT_OPEN_STREAMS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>

#include "port/port_budgets.h"
#include "server/http_server.h"

namespace quern::http {

inline constexpr char kLostEvent[] = "event: lost\ndata: {}\n\n";

class OpenStreams {
 public:
  using Join = std::function<std::shared_ptr<void>(HttpStream&)>;
  // Calls `done` on this thread, with OK if the client still has its right.
  using Check =
      std::function<void(const HttpClient& client, std::function<void(const Status&)> done)>;
  struct Right {
    Check check = nullptr;  // null: it cannot end
    Time checked = {};      // when the last successful check began
    size_t bytes = 0;       // that `check` keeps
  };

  // The references must outlive it.
  OpenStreams(HttpLoop& loop, const Clock& clock, const PortBudgets& budgets)
      : loop_(loop), clock_(clock), budgets_(budgets) {}

  HttpResponse Open(uint16_t client, Right right, Join join);

 private:
  struct Entry {
    Right right;
    Credit place;
    Credit room;
    HttpStream* stream = nullptr;  // null once it has ended
    bool is_checking = false;
  };
  using Entries = std::list<std::shared_ptr<Entry>>;

  void TickLater();
  void Recheck(const std::shared_ptr<Entry>& entry, Time now);

  HttpLoop& loop_;
  const Clock& clock_;
  const PortBudgets& budgets_;
  const std::shared_ptr<Entries> entries_ =
      std::make_shared<Entries>();  // connections may outlive this object
  bool is_ticking_ = false;
  Time next_heartbeat_ = {};
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_OPEN_STREAMS_H_
