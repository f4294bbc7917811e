// The requests that await a reply. Each ends exactly once: by a reply, its deadline, the end of its
// channel, or because it is forgotten.
//
//   RequestTable<UserReply> table;
//   uint64_t id = table.Add(deadline, done);
//   if (table.MarkSent(id, channel)) ..   // false: it ended while it was queued
//   if (auto done = table.Take(id, channel)) (*done)(reply);
//   for (auto& ended : table.TakeExpired(now)) ..
//
// No I/O. Used by one owner. The table never runs callbacks but returns them, so that a callback
// may use the table again.

#ifndef QUERN_REMOTING_SRC_NETWORK_REQUEST_TABLE_H_
#define QUERN_REMOTING_SRC_NETWORK_REQUEST_TABLE_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "quern/remoting/limits.h"
#include "quern/runtime/clock.h"

namespace quern::remoting {

template <typename Reply, typename Callback = std::function<void(Reply)>>
class RequestTable {
 public:
  using Done = Callback;

  struct Ended {
    Done done;
    bool sent;  // false: guaranteed not sent
  };

  // `number` is chosen by the caller, who may Forget() the request by it; 0: none. Two requests
  // under way should not have the same one: only the first could be forgotten.
  uint64_t Add(Time deadline, Done done, uint64_t number = 0) {
    const bool numbered = number != 0 && !requests_.contains(IdOf(number));
    const uint64_t id = numbered ? IdOf(number) : 2 * last_id_++ + 1;
    requests_.emplace(id, Request{std::move(done), deadline, 0});
    if (deadline != kNever) {
      deadlines_.push_back({deadline, id});
      std::push_heap(deadlines_.begin(), deadlines_.end(), Later);
      DropStale();
    }
    return id;
  }

  // `position` counts the messages of the channel from 1; 0 if they are not counted.
  bool MarkSent(uint64_t id, uint64_t channel, uint64_t position = 0) {
    const auto found = requests_.find(id);
    if (found == requests_.end()) return false;
    found->second.channel = channel;
    found->second.position = position;
    return true;
  }

  bool Contains(uint64_t id) const { return requests_.contains(id); }

  // Returns the id of a request with a number. Requests without a number have odd ids.
  static uint64_t IdOf(uint64_t number) { return 2 * number; }

  // Ends a request without its callback. Returns the channel that carried it, or 0 if it was not
  // sent or has ended. The callback is destroyed, or moved to `done`.
  uint64_t Forget(uint64_t number, Done* done = nullptr) {
    const auto found = requests_.find(IdOf(number));
    if (found == requests_.end()) return 0;
    Request request = std::move(found->second);  // destroyed last: its callback owns objects
    requests_.erase(found);
    if (done != nullptr) *done = std::move(request.done);
    return request.channel;
  }

  // Moves a request that was not sent to another table. Returns its id there; 0 if it has ended.
  uint64_t MoveTo(RequestTable& other, uint64_t id) {
    auto moved = requests_.extract(id);
    if (moved.empty()) return 0;
    return other.Add(moved.mapped().deadline, std::move(moved.mapped().done),
                     id % 2 == 0 ? id / 2 : 0);
  }

  // Returns the callback for a reply. A reply counts only on the channel that carried the
  // request.
  std::optional<Done> Take(uint64_t id, uint64_t channel) {
    const auto found = requests_.find(id);
    if (found == requests_.end() || found->second.channel != channel) return std::nullopt;
    Done done = std::move(found->second.done);
    requests_.erase(found);
    return done;
  }

  // Returns the callback of a request that was not sent.
  std::optional<Done> TakeUnsent(uint64_t id) { return Take(id, 0); }

  std::vector<Ended> TakeExpired(Time now) {
    std::vector<Ended> ended;
    while (!deadlines_.empty() && deadlines_.front().at <= now) {
      const uint64_t id = deadlines_.front().id;
      std::pop_heap(deadlines_.begin(), deadlines_.end(), Later);
      deadlines_.pop_back();
      const auto found = requests_.find(id);
      if (found == requests_.end()) continue;
      ended.push_back({std::move(found->second.done), found->second.channel != 0});
      requests_.erase(found);
    }
    return ended;
  }

  // The requests behind the position `read` count as not sent.
  std::vector<Ended> TakeChannel(uint64_t channel, uint64_t read = UINT64_MAX) {
    return TakeIf([channel](const Request& request) { return request.channel == channel; }, read);
  }

  std::vector<Ended> TakeAll() {
    return TakeIf([](const Request&) { return true; }, UINT64_MAX);
  }

  // Returns when TakeExpired() may next return something; kNever if there are no deadlines.
  Time next_deadline() const { return deadlines_.empty() ? kNever : deadlines_.front().at; }

  size_t size() const { return requests_.size(); }
  size_t deadlines() const { return deadlines_.size(); }

 private:
  struct Request {
    Done done;
    Time deadline;
    uint64_t channel;  // 0: not sent
    uint64_t position = 0;
  };
  struct Deadline {
    Time at;
    uint64_t id;
  };

  static bool Later(const Deadline& a, const Deadline& b) {
    return a.at != b.at ? a.at > b.at : a.id > b.id;
  }

  // Returns them in the order of their requests, so that the order of callbacks does not depend on
  // hashing.
  template <typename Predicate>
  std::vector<Ended> TakeIf(Predicate predicate, uint64_t read) {
    std::vector<std::pair<uint64_t, Ended>> found;
    for (auto it = requests_.begin(); it != requests_.end();) {
      if (!predicate(it->second)) {
        ++it;
        continue;
      }
      const bool sent = it->second.channel != 0 && it->second.position <= read;
      found.emplace_back(it->first, Ended{std::move(it->second.done), sent});
      requests_.erase(it++);
    }
    std::ranges::sort(found, {}, [](const auto& entry) { return entry.first; });
    std::vector<Ended> ended;
    for (auto& [id, end] : found) ended.push_back(std::move(end));
    return ended;
  }

  // Removes the deadlines of answered requests, once they make up more than half of the heap.
  void DropStale() {
    if (deadlines_.size() < 2 * requests_.size() + kStaleDeadlinesKept) return;
    std::erase_if(deadlines_, [this](const Deadline& d) { return !requests_.contains(d.id); });
    std::make_heap(deadlines_.begin(), deadlines_.end(), Later);
  }

  static constexpr size_t kStaleDeadlinesKept = 1024;

  uint64_t last_id_ = 0;
  absl::flat_hash_map<uint64_t, Request> requests_;
  std::vector<Deadline> deadlines_;  // a heap with the earliest deadline first
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_REQUEST_TABLE_H_
