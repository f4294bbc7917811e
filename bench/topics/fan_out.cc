// Measures the fan-out of a topic: one publisher of 64-byte messages, and subscribers that lose none.
// All members run in this process and talk over loopback, without encryption.

#include <deque>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "quern/bench/print_run.h"
#include "quern/channel/topics.h"
#include "quern/gossip/gossip.h"
#include "quern/runtime/check.h"

namespace {

using namespace std::chrono_literals;
using quern::gossip::Gossip;

struct Member {
  std::unique_ptr<Gossip> gossip = Gossip::Start().value();
  quern::Topics topics;
  std::vector<quern::Subscriber<std::string>> subscribers;
};

// One thread reads all subscribers of a member.
void Read(const Member& member, int messages) {
  for (int i = 0; i < messages; ++i) {
    for (const auto& subscriber : member.subscribers) QUERN_CHECK(subscriber.Receive(30s).ok());
  }
}

void Measure(size_t peers, size_t subscribers_each, int messages) {
  std::deque<Member> members(1 + peers);
  Member& publisher = members[0];
  publisher.topics.Attach(*publisher.gossip);
  std::vector<std::jthread> readers;
  for (size_t i = 1; i <= peers; ++i) {
    Member& member = members[i];
    QUERN_CHECK(member.gossip->Join({publisher.gossip->address()}).ok());
    member.topics.Attach(*member.gossip);
    while (member.subscribers.size() < subscribers_each) {
      member.subscribers.push_back(*member.topics.Subscribe<std::string>(
          "t.*", {.when_full = quern::SlowSubscriber::kBlock}));
    }
    readers.emplace_back(Read, std::cref(member), messages);
  }
  QUERN_CHECK(publisher.topics.WaitForSubscribers<std::string>("t.x", peers, 30s).ok());

  const std::string value(64, 'x');
  const quern::Time start = quern::SystemClock().Now();
  for (int i = 0; i < messages; ++i) QUERN_CHECK(publisher.topics.Publish("t.x", value).ok());
  readers.clear();
  const std::chrono::duration<double> took = quern::SystemClock().Now() - start;
  quern::bench::PrintRun("subscribing members: " + std::to_string(peers) +
                             "; subscribers on each: " + std::to_string(subscribers_each),
                         {{"rate", messages / took.count()}});
}

}  // namespace

int main() {
  for (int run = 0; run < 5; ++run) {
    Measure(1, 1, 1'000'000);
    Measure(8, 1, 200'000);
    Measure(8, 10, 50'000);
  }
}
