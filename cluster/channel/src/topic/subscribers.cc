#include "topic/subscribers.h"

#include <utility>

namespace quern::topic {

void Subscribers::Add(uint64_t id, std::unique_ptr<Subscription> subscription) {
  Listed& listed = all_[id] = {id, std::move(subscription), interruptions_};
  index_.Add(listed.subscription->interest().pattern, &listed);
  NoteInterests(interests_.Add(listed.subscription->interest()));
}

void Subscribers::RemoveIfEnded(uint64_t id) {
  const auto found = all_.find(id);
  if (found == all_.end() || !found->second.subscription->ended()) return;
  const Interest& interest = found->second.subscription->interest();
  index_.Remove(interest.pattern, &found->second);
  NoteInterests(interests_.Remove(interest));
  all_.erase(found);
}

void Subscribers::EndAll(const CloseReason& reason) {
  for (auto& [id, listed] : all_) listed.subscription->End(reason);
  index_ = {};
  interests_ = {};
  ++interests_version_;
  all_.clear();
}

const Audience<Subscribers::Listed>& Subscribers::Find(std::string_view topic,
                                                       std::string_view type) {
  audience_.Clear();
  index_.ForEachMatch(topic, [&](Listed* listed) {
    const Interest& interest = listed->subscription->interest();
    if (interest.type == type) return audience_.listeners.push_back(listed);
    ++audience_.other_types;
    if (interest.pattern == topic) audience_.conflict_type = interest.type;
  });
  return audience_;
}

const Subscription* Subscribers::Blocker(const Audience<Listed>& audience) {
  for (Listed* listed : audience.listeners) {
    Subscription& subscription = *listed->subscription;
    if (subscription.when_full() != SlowSubscriber::kBlock) continue;
    if (subscription.IsFull() && !subscription.ended()) return &subscription;
  }
  return nullptr;
}

size_t Subscribers::Deliver(const Audience<Listed>& audience, const Publication& publication) {
  size_t delivered = 0;
  for (Listed* listed : audience.listeners) {
    if (listed->subscription->Deliver(publication, interruptions_ - listed->interruptions_before)) {
      ++delivered;
    } else {
      RemoveIfEnded(listed->id);
    }
  }
  return delivered;
}

void Subscribers::LoseAnywhere(uint64_t count) {
  for (auto& [id, listed] : all_) listed.subscription->Lose(count);
}

std::optional<std::vector<Interest>> Subscribers::TakeInterests(bool always) {
  if (!std::exchange(interests_changed_, false) && !always) return std::nullopt;
  return interests_.Announced();
}

void Subscribers::AddTo(TopicStats* stats) const {
  for (const auto& [id, listed] : all_) {
    stats->subscriptions.push_back(listed.subscription->Stats());
  }
}

}  // namespace quern::topic
