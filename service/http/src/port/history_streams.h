// The streams of grains' histories on one thread of the HTTP port. The streams that are
// at the same event of a grain share one read. A stream gets its next page only when it has written the last
// one. Used on that thread only, until it has ended.
//
// At the end of a history, a stream sends an ask that the grain answers when its next event is
// stored. A topic as that signal could be lost, and would send each event to every node. Reading
// the store directly would need polling, and access to it from each datacenter.

#ifndef QUERN_HTTP_SRC_PORT_HISTORY_STREAMS_H_
#define QUERN_HTTP_SRC_PORT_HISTORY_STREAMS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "port/port_budgets.h"
#include "port/route.h"
#include "port/server_inbox.h"
#include "quern/runtime/internal/history_reads.h"

namespace quern::http {

// Stands for the last event that a grain has when the stream begins.
inline constexpr uint64_t kEndOfHistory = UINT64_MAX;

// A place behind an event. Numbers are used again after a restore, so an id also has the event's time as its mark.
struct HistoryCursor {
  uint64_t after = 0;
  std::optional<uint64_t> mark = {};  // the one that the client has
  bool is_checked = false;            // the stream has read that event, or has found it deleted

  auto operator<=>(const HistoryCursor&) const = default;
};

// Returns the place at which a stream begins: that of Last-Event-ID, of ?after=, or the start.
//   INVALID_ARGUMENT  It is neither an id, a number nor "end".
StatusOr<HistoryCursor> StartOfHistory(const HttpRequest& request);

class HistoryStreams {
 public:
  // The references must outlive it.
  HistoryStreams(System& system, HttpLoop& loop, const PortBudgets& budgets, bool has_hook);
  ~HistoryStreams() { inbox_->Close(); }
  HistoryStreams(const HistoryStreams&) = delete;
  HistoryStreams& operator=(const HistoryStreams&) = delete;

  // Sends the events behind `start` to the stream, until the result is destroyed.
  std::shared_ptr<void> Join(HttpStream& stream, const Route& route, HistoryCursor start,
                             uint16_t client);

 private:
  struct Follower;
  struct Feed;
  using Place = std::pair<GrainId, HistoryCursor>;
  using Feeds = std::map<Place, std::weak_ptr<Feed>>;
  using Step = std::function<void()>;

  void Follow(const std::shared_ptr<Follower>& follower, const Place& place, bool is_at_end);
  void Wait(const std::shared_ptr<Feed>& feed);
  void Read(const std::shared_ptr<Feed>& feed);
  void ReadLater(const std::shared_ptr<Feed>& feed);
  void OnPage(const std::shared_ptr<Feed>& feed, const StatusOr<internal::HistoryPage>& page);

  System& system_;
  HttpLoop& loop_;
  const PortBudgets& budgets_;
  const bool has_hook_;
  const std::shared_ptr<Feeds> feeds_ =
      std::make_shared<Feeds>();                    // connections may outlive this object
  const std::shared_ptr<ServerInbox<Step>> inbox_;  // and so may asks
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_HISTORY_STREAMS_H_
