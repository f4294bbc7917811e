// A Chain is the list of messages that the Cursors of one pattern and type share. It keeps a message for
// as long as a cursor needs it, and always the last one.
//
// Owner only.

#ifndef QUERN_CHANNEL_SRC_TOPIC_CHAIN_H_
#define QUERN_CHANNEL_SRC_TOPIC_CHAIN_H_

#include <cstddef>
#include <optional>
#include <vector>

#include "topic/chain_link.h"
#include "topic/cursor.h"

namespace quern::topic {

class Chain {
 public:
  Chain() = default;
  ~Chain();
  Chain(const Chain&) = delete;
  Chain& operator=(const Chain&) = delete;

  ChainPlace end() const { return last_ == nullptr ? ChainPlace() : last_->end; }

  // Adds a cursor at the last index. It must live until it is removed, or as long as the chain.
  void Add(Cursor& cursor);
  // Removes a cursor, whose index the last one takes.
  void Remove(size_t index);

  // Returns the index of a full cursor that makes publishers wait.
  std::optional<size_t> Blocker() const;
  Cursor::Tally Append(SharedMessage::Ptr message);

 private:
  std::vector<Cursor*> cursors_;
  size_t blocking_ = 0;        // those with SlowSubscriber::kBlock
  ChainLink* last_ = nullptr;  // counted
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_CHAIN_H_
