// The subscriptions of one hub that are not durable, by their patterns.
//
// Owner only.

#ifndef QUERN_CHANNEL_SRC_TOPIC_SUBSCRIBERS_H_
#define QUERN_CHANNEL_SRC_TOPIC_SUBSCRIBERS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "topic/audience.h"
#include "topic/interests.h"
#include "topic/pattern_index.h"
#include "topic/subscription.h"

namespace quern::topic {

class Subscribers {
 public:
  struct Listed {
    uint64_t id = 0;
    std::unique_ptr<Subscription> subscription;
    uint64_t interruptions_before = 0;
  };

  size_t size() const { return all_.size(); }
  bool Has(const Interest& interest) const { return interests_.Has(interest); }

  void Add(uint64_t id, std::unique_ptr<Subscription> subscription);
  // Removes a subscription if it is there and has ended.
  void RemoveIfEnded(uint64_t id);
  void EndAll(const CloseReason& reason);

  // Returns the subscriptions that want a message. The result is valid until the next call.
  const Audience<Listed>& Find(std::string_view topic, std::string_view type);
  // Returns a full subscription of the audience that makes publishers wait, or null. Its inlet
  // calls its wake function when it has room again.
  static const Subscription* Blocker(const Audience<Listed>& audience);
  // Gives a message or a notice to an audience. Returns how many have the message.
  size_t Deliver(const Audience<Listed>& audience, const Publication& publication);

  // Tell all subscriptions that they may have lost this many messages, or an unknown number.
  void LoseAnywhere(uint64_t count);
  void Interrupt() { ++interruptions_; }

  // Returns the interests if they may have changed since the last call, or if `always`.
  std::optional<std::vector<Interest>> TakeInterests(bool always);
  std::vector<Interest> interests() const { return interests_.Announced(); }
  uint64_t interests_version() const { return interests_version_; }  // rises when they may change
  bool interests_changed() const { return interests_changed_; }

  void AddTo(TopicStats* stats) const;

 private:
  void NoteInterests(bool changed) {
    interests_changed_ |= changed;
    interests_version_ += changed ? 1 : 0;
  }

  std::map<uint64_t, Listed> all_;
  PatternIndex<Listed*> index_;
  OwnInterests interests_;
  bool interests_changed_ = false;
  uint64_t interests_version_ = 0;
  Audience<Listed> audience_;
  uint64_t interruptions_ = 0;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_SUBSCRIBERS_H_
