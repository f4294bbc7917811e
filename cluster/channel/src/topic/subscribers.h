// The subscriptions of one hub that are not durable, by their patterns. A message is decoded once for all
// subscriptions that have its type, if that is plain data (plain_data.h).
//
// Owner only.

#ifndef QUERN_CHANNEL_SRC_TOPIC_SUBSCRIBERS_H_
#define QUERN_CHANNEL_SRC_TOPIC_SUBSCRIBERS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "topic/audience.h"
#include "topic/chain.h"
#include "topic/interests.h"
#include "topic/pattern_index.h"
#include "topic/subscription.h"

namespace quern::topic {

class Subscribers {
 private:
  struct Listed;

 public:
  // The subscriptions with one pattern and one C++ type. Either all of them have a Cursor, or none.
  struct Group {
    const Subscription& first() const;

    std::vector<Listed*> members;  // never empty
    std::unique_ptr<Chain> chain;  // has their cursors in the same order; may be null
  };

  Subscribers(Totals& totals, channel::DecodeScope decode_scope)
      : totals_(totals), decode_scope_(std::move(decode_scope)) {}
  ~Subscribers() { Clear(); }
  Subscribers(const Subscribers&) = delete;
  Subscribers& operator=(const Subscribers&) = delete;

  size_t size() const { return all_.size(); }
  bool Has(const Interest& interest) const { return interests_.Has(interest); }

  void Add(uint64_t id, std::unique_ptr<Subscription> subscription);
  // Removes a subscription if it is there and has ended.
  void RemoveIfEnded(uint64_t id);
  void EndAll(const CloseReason& reason);

  // Returns the subscriptions that want a message. The result is valid until the next call.
  const Audience<Group>& Find(std::string_view topic, std::string_view type);
  // Returns a full subscription of the audience that makes publishers wait, or null. It signals
  // when it has room again.
  static const Subscription* Blocker(const Audience<Group>& audience);
  // Gives a message or a notice to an audience. Returns how many have the message.
  size_t Deliver(const Audience<Group>& audience, const Publication& publication);

  // Tell all subscriptions that they may have lost this many messages, or an unknown number.
  void LoseAnywhere(uint64_t count);
  void Interrupt();

  // Returns the interests if they may have changed since the last call, or if `always`.
  std::optional<std::vector<Interest>> TakeInterests(bool always);
  std::vector<Interest> interests() const { return interests_.Announced(); }
  uint64_t interests_version() const { return interests_version_; }  // rises when they may change
  bool interests_changed() const { return interests_changed_; }

  void AddTo(TopicStats* stats) const;

 private:
  struct Listed {
    uint64_t id = 0;
    std::unique_ptr<Subscription> subscription;
    uint64_t interruptions_before = 0;
    std::shared_ptr<Group> group{};  // its members own it together
    size_t index = 0;                // among them
  };

  std::shared_ptr<Group> GroupFor(const Subscription& subscription);
  void Clear();
  // Returns the message in this type, or null if it does not decode. It lives until Deliver() ends.
  SharedMessage* Decoded(const TopicType& type, const Publication& publication);
  size_t DeliverToCursors(const Group& group, const Publication& publication);
  size_t DeliverToBuffers(const Group& group, Publication publication, bool shares);
  void NoteInterests(bool changed) {
    interests_changed_ |= changed;
    interests_version_ += changed ? 1 : 0;
  }

  Totals& totals_;
  const channel::DecodeScope decode_scope_;
  std::map<uint64_t, Listed> all_;
  PatternIndex<Group*> index_;
  OwnInterests interests_;
  bool interests_changed_ = false;
  uint64_t interests_version_ = 0;
  Audience<Group> audience_;
  uint64_t interruptions_ = 0;
  // These two are empty outside of Deliver().
  std::vector<std::pair<const TopicType*, SharedMessage::Ptr>> decoded_;
  std::vector<uint64_t> refusing_;  // they may have ended
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_SUBSCRIBERS_H_
