#include "delivery/batch_slots.h"

#include <list>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

namespace quern::delivery {

struct BatchSlots::Lines {
  using Key = std::tuple<std::string, Duration, size_t>;

  absl::Mutex mutex;
  std::map<Key, std::weak_ptr<Line>> by_key ABSL_GUARDED_BY(mutex);
};

struct BatchSlots::Place {
  explicit Place(std::shared_ptr<Line> its_line) : line(std::move(its_line)) {}
  ~Place();
  Place(const Place&) = delete;
  Place& operator=(const Place&) = delete;

  const std::shared_ptr<Line> line;
  std::optional<BatchPace::Trip> trip;  // until the pace has its outcome
  bool is_overdue = false;
};

// The slots of one consumer, and the senders that wait for them. It lives as long as one of its senders.
class BatchSlots::Line : public std::enable_shared_from_this<Line> {
 public:
  Line(std::shared_ptr<Lines> lines, const Lines::Key& key)
      : lines_(std::move(lines)), key_(key), pace_(std::get<Duration>(key), slots_max()) {}

  ~Line() {
    const absl::MutexLock lock(&lines_->mutex);
    const auto found = lines_->by_key.find(key_);
    if (found != lines_->by_key.end() && found->second.expired()) lines_->by_key.erase(found);
  }

  // Without `later` it never waits.
  Slot Take(Later later) {
    const absl::MutexLock lock(&mutex_);
    if (later == nullptr || (HasRoom() && waiting_.empty())) return NewSlot();
    waiting_.push_back(std::move(later));
    return nullptr;
  }

  size_t Begin(Place& place, const BatchPace::Sender& sender, Time now) {
    const absl::MutexLock lock(&mutex_);
    return place.trip.emplace(pace_.Begin(sender, now)).messages_max;
  }

  // The waiting senders share the timeout of a silent consumer. Otherwise they would neither report it
  // nor give up in time.
  void End(Place& place, BatchPace::Sender& sender, size_t messages,
           const StatusOr<Confirmation>& answer, Time now) {
    std::list<Later> failed;
    absl::ReleasableMutexLock lock(&mutex_);
    if (absl::IsDeadlineExceeded(answer.status()) && pace_.IsSilentSince(*place.trip)) {
      failed.swap(waiting_);
    }
    pace_.End(*std::exchange(place.trip, std::nullopt), sender, messages, answer, now);
    lock.Release();
    for (const Later& later : failed) later(answer.status());
  }

  void NoteOverdue(Place& place, BatchPace::Sender& sender, size_t messages, Time now) {
    const absl::MutexLock lock(&mutex_);
    pace_.End(*std::exchange(place.trip, std::nullopt), sender, messages,
              absl::DeadlineExceededError(""), now);
    place.is_overdue = true;
    ++overdue_;
    Serve();
  }

  void Free(const Place& place) {
    const absl::MutexLock lock(&mutex_);
    if (place.trip.has_value()) pace_.Drop(*place.trip);
    if (place.is_overdue) --overdue_;
    --taken_;
    Serve();
  }

 private:
  size_t slots_max() const { return std::get<size_t>(key_); }

  bool HasRoom() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return taken_ - overdue_ < pace_.slots() && taken_ < slots_max();
  }

  Slot NewSlot() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    ++taken_;
    return std::make_shared<Place>(shared_from_this());
  }

  // A waiter that has ended frees its slot at once. One loop serves the line, so that this is no recursion.
  void Serve() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (std::exchange(is_served_, true)) return;
    while (HasRoom() && !waiting_.empty()) {
      Later next = std::move(waiting_.front());
      waiting_.pop_front();
      Slot slot = NewSlot();
      mutex_.Unlock();
      std::exchange(next, nullptr)(std::move(slot));
      mutex_.Lock();
    }
    is_served_ = false;
  }

  const std::shared_ptr<Lines> lines_;
  const Lines::Key key_;
  absl::Mutex mutex_;
  BatchPace pace_ ABSL_GUARDED_BY(mutex_);
  size_t taken_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t overdue_ ABSL_GUARDED_BY(mutex_) = 0;  // of these
  std::list<Later> waiting_ ABSL_GUARDED_BY(mutex_);
  bool is_served_ ABSL_GUARDED_BY(mutex_) = false;
};

BatchSlots::Place::~Place() { line->Free(*this); }

BatchSlots::Slot BatchSlots::Sender::Take(Later later) { return line_->Take(std::move(later)); }

BatchSlots::Slot BatchSlots::Sender::TakeAtOnce() { return line_->Take(nullptr); }

size_t BatchSlots::Sender::Begin(Slot slot, Time now) {
  slot_ = std::move(slot);
  return line_->Begin(*slot_, history_, now);
}

void BatchSlots::Sender::End(size_t messages, const StatusOr<Confirmation>& answer, Time now) {
  const Slot slot = std::exchange(slot_, nullptr);
  if (slot != nullptr && slot->trip.has_value()) line_->End(*slot, history_, messages, answer, now);
}

void BatchSlots::Sender::NoteOverdue(size_t messages, Time now) {
  if (slot_ == nullptr || !slot_->trip.has_value()) return;
  line_->NoteOverdue(*slot_, history_, messages, now);
}

BatchSlots::BatchSlots(System& /*system*/) : lines_(std::make_shared<Lines>()) {}

BatchSlots::Sender BatchSlots::Join(const std::string& consumer, Duration timeout,
                                    size_t slots_max) {
  const Lines::Key key{consumer, timeout, slots_max};
  const absl::MutexLock lock(&lines_->mutex);
  std::weak_ptr<Line>& known = lines_->by_key[key];
  std::shared_ptr<Line> line = known.lock();
  if (line == nullptr) known = line = std::make_shared<Line>(lines_, key);
  return Sender(std::move(line));
}

}  // namespace quern::delivery
