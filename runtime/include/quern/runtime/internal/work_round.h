// A WorkRound follows the messages that were open at one moment, until they are finished. Later messages
// do not count, so a round also ends under constant load, and with a grain that tells itself.
//
// It has no clock and does no I/O. One thread uses it at a time. Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_WORK_ROUND_H_
#define QUERN_RUNTIME_INTERNAL_WORK_ROUND_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "quern/runtime/internal/unfinished_work.h"
#include "quern/runtime/limits.h"

namespace quern::internal {

class WorkRound {
 public:
  struct Queue {
    UnfinishedWork first;  // as the round found it
    size_t left;           // of those messages
  };
  using Key = std::tuple<UnfinishedWork::Place, std::string, uint64_t>;

  explicit WorkRound(const std::vector<UnfinishedWork>& work) {
    for (const UnfinishedWork& one : work) queues_.emplace(KeyOf(one), Queue{one, one.open});
  }

  // Takes a later list, which omits empty queues. Returns true if the round has advanced.
  bool Update(const std::vector<UnfinishedWork>& work) {
    std::map<Key, Queue> open;
    bool advanced = false;
    for (const UnfinishedWork& now : work) {
      auto found = queues_.extract(KeyOf(now));
      if (found.empty()) continue;
      Queue& queue = found.mapped();
      const auto done =
          static_cast<size_t>(std::max(static_cast<int32_t>(now.done - queue.first.done), 0));
      const size_t left = std::min(now.open, queue.first.open - std::min(done, queue.first.open));
      // The count of an actor's mailbox has a limit, above which it cannot show progress.
      const bool is_uncounted =
          now.place == UnfinishedWork::Place::kActor && left > kMailboxCountMax;
      advanced = advanced || left < queue.left || is_uncounted;
      queue.left = std::min(queue.left, left);
      if (left != 0) open.insert(std::move(found));
    }
    return !std::exchange(queues_, std::move(open)).empty() || advanced;
  }

  // Returns the queues that have messages of this round left.
  const std::map<Key, Queue>& queues() const { return queues_; }

  static Key KeyOf(const UnfinishedWork& work) { return {work.place, work.name, work.instance}; }

 private:
  std::map<Key, Queue> queues_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_WORK_ROUND_H_
