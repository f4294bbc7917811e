// The subscription to one exposed pattern of topics. Its thread makes the text of each event once, for the
// streams on all threads of the port. Owner only.
//
// It lasts as long as the port, so every node receives all exposed topics. A subscription per
// stream would reach other nodes only a round of gossip later, and lose its first events.

#ifndef QUERN_HTTP_SRC_PORT_TOPIC_FEED_H_
#define QUERN_HTTP_SRC_PORT_TOPIC_FEED_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "port/port_budgets.h"
#include "port/topic_streams.h"

namespace quern::http {

class TopicFeed {
 public:
  // All must outlive the feed.
  struct Parts {
    Topics& topics;
    const PortBudgets& budgets;
    std::vector<TopicStreams*> streams;
  };

  static StatusOr<std::unique_ptr<TopicFeed>> Start(Parts parts, const ExposedApi& api,
                                                    size_t pattern);
  // Ends the subscription. The inboxes of the streams must be closed.
  ~TopicFeed();
  TopicFeed(const TopicFeed&) = delete;
  TopicFeed& operator=(const TopicFeed&) = delete;

 private:
  TopicFeed(Parts parts, size_t pattern, std::string name, internal::EncodedSubscriber subscriber,
            PlainJson json);

  void Read();
  // Returns true if messages may have been lost since the last call. `next` is null while none comes.
  bool HasLost(const TopicHeader* next);
  void Send(const std::string& topic, std::string text);

  const Parts parts_;
  const size_t pattern_;
  const std::string name_;
  const internal::EncodedSubscriber subscriber_;
  const PlainJson json_;
  Topics::Losses of_hub_;
  uint64_t lost_ = 0;
  uint64_t lost_by_namesakes_ = 0;
  size_t batch_bytes_ = 0;
  std::thread thread_;
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_TOPIC_FEED_H_
