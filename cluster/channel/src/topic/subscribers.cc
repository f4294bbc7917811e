#include "topic/subscribers.h"

#include <utility>

namespace quern::topic {

const Subscription& Subscribers::Group::first() const { return *members.front()->subscription; }

std::shared_ptr<Subscribers::Group> Subscribers::GroupFor(const Subscription& subscription) {
  const bool has_cursor = subscription.cursor() != nullptr;
  for (const Group* group : index_.ValuesOf(subscription.interest().pattern)) {
    if (&group->first().type() == &subscription.type() && (group->chain != nullptr) == has_cursor) {
      return group->members.front()->group;
    }
  }
  auto group = std::make_shared<Group>();
  if (has_cursor) group->chain = std::make_unique<Chain>();
  index_.Add(subscription.interest().pattern, group.get());
  return group;
}

void Subscribers::Add(uint64_t id, std::unique_ptr<Subscription> subscription) {
  const std::shared_ptr<Group> group = GroupFor(*subscription);
  if (group->chain != nullptr) group->chain->Add(*subscription->cursor());
  NoteInterests(interests_.Add(subscription->interest()));
  all_[id] = {id, std::move(subscription), interruptions_, group, group->members.size()};
  group->members.push_back(&all_[id]);
}

void Subscribers::RemoveIfEnded(uint64_t id) {
  const auto found = all_.find(id);
  if (found == all_.end() || !found->second.subscription->ended()) return;
  const Interest& interest = found->second.subscription->interest();
  Group& group = *found->second.group;
  const size_t index = found->second.index;
  if (group.chain != nullptr) group.chain->Remove(index);
  group.members[index] = group.members.back();
  group.members[index]->index = index;
  group.members.pop_back();
  if (group.members.empty()) index_.Remove(interest.pattern, &group);
  NoteInterests(interests_.Remove(interest));
  all_.erase(found);
}

// A chain must end before the cursors of its members.
void Subscribers::Clear() {
  for (auto& [id, listed] : all_) listed.group->chain.reset();
  index_ = {};
  all_.clear();
}

void Subscribers::EndAll(const CloseReason& reason) {
  for (auto& [id, listed] : all_) listed.subscription->End(reason);
  interests_ = {};
  ++interests_version_;
  Clear();
}

const Audience<Subscribers::Group>& Subscribers::Find(std::string_view topic,
                                                      std::string_view type) {
  audience_.Clear();
  index_.ForEachMatch(topic, [&](Group* group) {
    const Interest& interest = group->first().interest();
    if (interest.type == type) return audience_.listeners.push_back(group);
    audience_.other_types += group->members.size();
    if (interest.pattern == topic) audience_.conflict_type = interest.type;
  });
  return audience_;
}

const Subscription* Subscribers::Blocker(const Audience<Group>& audience) {
  for (const Group* group : audience.listeners) {
    if (group->chain != nullptr) {
      const std::optional<size_t> full = group->chain->Blocker();
      if (full.has_value()) return group->members[*full]->subscription.get();
      continue;
    }
    for (const Listed* listed : group->members) {
      Subscription& subscription = *listed->subscription;
      if (subscription.when_full() != SlowSubscriber::kBlock) continue;
      if (subscription.IsFull() && !subscription.ended()) return &subscription;
    }
  }
  return nullptr;
}

SharedMessage* Subscribers::Decoded(const TopicType& type, const Publication& publication) {
  for (const auto& [its_type, message] : decoded_) {
    if (its_type == &type) return message.get();
  }
  decoded_.emplace_back(&type, SharedMessage::Decode(type, publication, decode_scope_));
  return decoded_.back().second.get();
}

size_t Subscribers::DeliverToCursors(const Group& group, const Publication& publication) {
  SharedMessage* const message =
      publication.lost > 0 ? nullptr : Decoded(group.first().type(), publication);
  if (message == nullptr) {
    for (const Listed* listed : group.members) listed->subscription->Lose(publication.count());
    return 0;
  }
  const Cursor::Tally tally = group.chain->Append(message->Share());
  const size_t delivered = group.members.size() - tally.refused;
  totals_.delivered += delivered;
  if (tally.lost > 0) totals_.lost += tally.lost;
  return delivered;
}

size_t Subscribers::DeliverToBuffers(const Group& group, Publication publication, bool shares) {
  const TopicType& type = group.first().type();
  if (shares && type.copy != nullptr && publication.lost == 0) {
    if (SharedMessage* message = Decoded(type, publication))
      publication.decoded = message->message();
  }
  size_t delivered = 0;
  for (const Listed* listed : group.members) {
    if (listed->subscription->Deliver(publication, interruptions_ - listed->interruptions_before)) {
      ++delivered;
    } else {
      refusing_.push_back(listed->id);
    }
  }
  return delivered;
}

// The only subscriber of a message decodes it into its own buffer.
size_t Subscribers::Deliver(const Audience<Group>& audience, const Publication& publication) {
  size_t delivered = 0;
  for (const Group* group : audience.listeners) {
    const bool shares = audience.listeners.size() > 1 || group->members.size() > 1;
    delivered += group->chain != nullptr ? DeliverToCursors(*group, publication)
                                         : DeliverToBuffers(*group, publication, shares);
  }
  decoded_.clear();
  for (const uint64_t id : refusing_) RemoveIfEnded(id);
  refusing_.clear();
  return delivered;
}

void Subscribers::LoseAnywhere(uint64_t count) {
  for (auto& [id, listed] : all_) listed.subscription->Lose(count);
}

void Subscribers::Interrupt() {
  ++interruptions_;
  for (auto& [id, listed] : all_) {
    if (Cursor* cursor = listed.subscription->cursor()) cursor->Count({.interruptions = 1});
  }
}

std::optional<std::vector<Interest>> Subscribers::TakeInterests(bool always) {
  if (!std::exchange(interests_changed_, false) && !always) return std::nullopt;
  return interests_.Announced();
}

void Subscribers::AddTo(TopicStats* stats) const {
  for (const auto& [id, listed] : all_) {
    TopicStats::Subscription& its = stats->subscriptions.emplace_back(listed.subscription->Stats());
    if (Cursor* cursor = listed.subscription->cursor())
      cursor->AddTo(listed.group->chain->end(), &its);
  }
}

}  // namespace quern::topic
