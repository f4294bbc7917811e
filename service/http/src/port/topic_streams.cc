#include "port/topic_streams.h"

#include <utility>

namespace quern::http {

struct TopicStreams::Member {
  struct Place {
    Audience* audience;
    decltype(Audience::members)::iterator topic;
    std::list<Member*>::iterator member;
  };

  ~Member() {
    for (const auto& [audience, topic, member] : places) {
      topic->second.erase(member);
      if (topic->second.empty()) audience->members.erase(topic);
      --audience->count;
    }
  }

  HttpStream* stream = nullptr;
  std::shared_ptr<std::vector<Audience>> audiences;
  std::vector<Place> places;
  uint64_t last_sent = 0;  // so that it gets an event once, even if it names both topic and pattern
};

TopicStreams::TopicStreams(HttpLoop& loop, const ExposedApi& api)
    : api_(api),
      audiences_(std::make_shared<std::vector<Audience>>(api.topics().size())),
      inbox_(loop, [this](const Event& event) { Send(event); }) {}

std::shared_ptr<void> TopicStreams::Join(HttpStream& stream,
                                         const std::vector<Route::Topic>& topics) {
  auto member = std::make_shared<Member>();
  member->stream = &stream;
  member->audiences = audiences_;
  for (const auto& [name, pattern] : topics) {
    Audience& audience = (*audiences_)[pattern];
    const auto topic = audience.members.try_emplace(name).first;
    member->places.push_back(
        {&audience, topic, topic->second.insert(topic->second.end(), member.get())});
    ++audience.count;
  }
  return member;
}

void TopicStreams::Send(const Event& event) {
  const auto& members = (*audiences_)[event.pattern].members;
  const auto send = [&, number = ++sent_](const auto& topic) {
    if (topic == members.end()) return;
    for (Member* member : topic->second) {
      if (std::exchange(member->last_sent, number) != number) member->stream->Send(event.text);
    }
  };
  if (event.topic.empty()) {
    for (auto topic = members.begin(); topic != members.end(); ++topic) send(topic);
    return;
  }
  send(members.find(event.topic));
  send(members.find(api_.topics()[event.pattern]->name));
}

}  // namespace quern::http
