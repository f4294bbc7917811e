#include "messaging/send_queues.h"

#include <utility>

#include <absl/strings/str_cat.h>

namespace quern::gossip {

void SendQueues::Open(size_t letter_bytes_max, std::function<void(const MemberId&)> filled) {
  letter_bytes_max_ = letter_bytes_max;
  filled_ = std::move(filled);
}

void SendQueues::Close(const Status& why) {
  const absl::MutexLock lock(&mutex_);
  closed_.Update(why);
}

Status SendQueues::CheckSize(size_t bytes) const {
  if (bytes <= letter_bytes_max_) return absl::OkStatus();
  return WithReason(absl::InvalidArgumentError(absl::StrCat("the message has ", bytes,
                                                            " bytes, and the limit is ",
                                                            letter_bytes_max_, "; use a stream")),
                    Reason::kMessageTooLarge);
}

Status SendQueues::Push(const MemberId& to, Outgoing message) {
  const size_t bytes = message.letter->size();
  if (Status fits = CheckSize(bytes); !fits.ok()) return fits;
  {
    const absl::MutexLock lock(&mutex_);
    if (!closed_.ok()) return closed_;
    if (!budget_.Take(to, bytes)) {
      return absl::ResourceExhaustedError("earlier messages have not been sent yet; back off");
    }
    std::deque<Outgoing>& queue = queues_[to];
    queue.push_back(std::move(message));
    if (queue.size() > 1) return absl::OkStatus();
  }
  filled_(to);
  return absl::OkStatus();
}

Outgoing* SendQueues::Front(const MemberId& to) {
  const absl::MutexLock lock(&mutex_);
  const auto found = queues_.find(to);
  return found == queues_.end() ? nullptr : &found->second.front();
}

void SendQueues::Pop(const MemberId& to) {
  const absl::MutexLock lock(&mutex_);
  std::deque<Outgoing>& queue = queues_.at(to);
  budget_.Release(to, queue.front().letter->size());
  queue.pop_front();
  if (queue.empty()) queues_.erase(to);
}

std::vector<MemberId> SendQueues::recipients() const {
  const absl::MutexLock lock(&mutex_);
  std::vector<MemberId> ids;
  for (const auto& [id, queue] : queues_) ids.push_back(id);
  return ids;
}

}  // namespace quern::gossip
