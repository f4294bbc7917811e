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
#include <span>
#include <utility>
#include <vector>

#include "quern/remoting/limits.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/internal/flat_table.h"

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
  uint64_t Add(Time deadline, Done&& done, uint64_t number = 0) {
    const bool numbered = number != 0 && !Contains(IdOf(number));
    const uint64_t id = numbered ? IdOf(number) : 2 * last_id_++ + 1;
    Request& request = requests_.Add(id);
    request.done = std::move(done);
    request.deadline = deadline;
    if (deadline != kNever) {
      deadlines_.push_back({deadline, id});
      next_deadline_ = std::min(next_deadline_, deadline);
      if (deadlines_.size() >= 2 * requests_.size() + kStaleDeadlinesKept) DropStale();
    }
    return id;
  }

  // `position` counts the messages of the channel from 1; 0 if they are not counted.
  bool MarkSent(uint64_t id, uint64_t channel, uint64_t position = 0) {
    Request* const found = requests_.Find(id);
    if (found == nullptr) return false;
    found->channel = channel;
    found->position = position;
    return true;
  }

  bool Contains(uint64_t id) const { return requests_.Find(id) != nullptr; }

  // Returns the id of a request with a number. Requests without a number have odd ids.
  static uint64_t IdOf(uint64_t number) { return 2 * number; }

  // Ends a request without its callback. Returns the channel that carried it, or 0 if it was not
  // sent or has ended. The callback is destroyed, or moved to `done`.
  uint64_t Forget(uint64_t number, Done* done = nullptr) {
    Request* const found = requests_.Find(IdOf(number));
    if (found == nullptr) return 0;
    Request request = std::move(*found);  // destroyed last: its callback owns objects
    requests_.Erase(IdOf(number));
    if (done != nullptr) *done = std::move(request.done);
    return request.channel;
  }

  // Moves a request that was not sent to another table. Returns its id there; 0 if it has ended.
  uint64_t MoveTo(RequestTable& other, uint64_t id) {
    Request* const found = requests_.Find(id);
    if (found == nullptr) return 0;
    Request moved = std::move(*found);
    requests_.Erase(id);
    return other.Add(moved.deadline, std::move(moved.done), id % 2 == 0 ? id / 2 : 0);
  }

  // Returns the callback for a reply. A reply counts only on the channel that carried the
  // request.
  std::optional<Done> Take(uint64_t id, uint64_t channel) {
    std::optional<Done> done;
    if (Request* const found = requests_.Find(id); found != nullptr && found->channel == channel) {
      done.emplace(std::move(found->done));
      requests_.Erase(id);
    }
    return done;
  }

  // Returns the callback of a request that was not sent.
  std::optional<Done> TakeUnsent(uint64_t id) { return Take(id, 0); }

  std::vector<Ended> TakeExpired(Time now) {
    std::vector<Ended> ended;
    while (heaped_ < deadlines_.size())
      std::ranges::push_heap(std::span(deadlines_).first(++heaped_), Later);
    while (!deadlines_.empty() && deadlines_.front().at <= now) {
      const uint64_t id = deadlines_.front().id;
      std::pop_heap(deadlines_.begin(), deadlines_.end(), Later);
      deadlines_.pop_back();
      --heaped_;
      Request* const found = requests_.Find(id);
      if (found == nullptr) continue;
      ended.push_back({std::move(found->done), found->channel != 0});
      requests_.Erase(id);
    }
    next_deadline_ = deadlines_.empty() ? kNever : deadlines_.front().at;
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
  Time next_deadline() const { return next_deadline_; }

  size_t size() const { return requests_.size(); }
  size_t deadlines() const { return deadlines_.size(); }

 private:
  struct Request {
    Done done{};
    Time deadline = kNever;
    uint64_t channel = 0;  // 0: not sent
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
    std::vector<uint64_t> ids;
    requests_.ForEach([&](uint64_t id, const Request& request) {
      if (predicate(request)) ids.push_back(id);
    });
    std::ranges::sort(ids);
    std::vector<Ended> ended;
    for (const uint64_t id : ids) {
      Request& request = *requests_.Find(id);
      ended.push_back({std::move(request.done), request.channel != 0 && request.position <= read});
      requests_.Erase(id);
    }
    return ended;
  }

  // Removes the deadlines of answered requests, once they make up more than half of all.
  [[gnu::noinline, gnu::flatten]] void DropStale() {
    std::erase_if(deadlines_, [this](const Deadline& d) { return !Contains(d.id); });
    heaped_ = 0;
    next_deadline_ = kNever;
    for (const Deadline& left : deadlines_) next_deadline_ = std::min(next_deadline_, left.at);
  }

  static constexpr size_t kStaleDeadlinesKept = 1024;

  uint64_t last_id_ = 0;
  quern::internal::FlatTable<Request> requests_;
  // The first `heaped_` are a heap with the earliest on top. Most requests end before theirs is needed there.
  std::vector<Deadline> deadlines_;
  size_t heaped_ = 0;
  Time next_deadline_ = kNever;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_REQUEST_TABLE_H_
