#include "topic/chain.h"

#include <utility>

namespace quern::topic {
namespace {

// Cursors lie far apart in memory, so Append() fetches the one that is this far ahead.
constexpr size_t kFetchAhead = 8;

}  // namespace

Chain::~Chain() {
  for (Cursor* cursor : cursors_) cursor->Leave();
  ChainLink::Release(last_);
}

void Chain::Add(Cursor& cursor) {
  cursor.Join(end());
  cursors_.push_back(&cursor);
  if (cursor.when_full() == SlowSubscriber::kBlock) ++blocking_;
}

void Chain::Remove(size_t index) {
  if (cursors_[index]->when_full() == SlowSubscriber::kBlock) --blocking_;
  cursors_[index]->Leave();
  cursors_[index] = cursors_.back();
  cursors_.pop_back();
}

// The cursor that is woken last tends to have room last, so a publisher that waits for it waits once.
std::optional<size_t> Chain::Blocker() const {
  if (blocking_ == 0) return std::nullopt;
  const ChainPlace place = end();
  for (size_t index = cursors_.size(); index-- > 0;) {
    Cursor& cursor = *cursors_[index];
    if (cursor.when_full() == SlowSubscriber::kBlock && cursor.IsFull(place)) return index;
  }
  return std::nullopt;
}

// The link begins with a reference for each cursor, so that none has to add one. The unused ones
// are given up in one step.
Cursor::Tally Chain::Append(SharedMessage::Ptr message) {
  const size_t count = cursors_.size();
  const ChainPlace begin = end();
  const ChainPlace after{begin.number + 1, begin.bytes + message->bytes()};
  const size_t refs = count + (last_ == nullptr ? 1 : 2);
  auto* const link =
      new ChainLink{.message = std::move(message), .begin = begin, .end = after, .refs = refs};
  if (last_ != nullptr) last_->next.store(link, std::memory_order_seq_cst);  // see cursor.h
  Cursor::Tally tally;
  Cursor* const* const cursors = cursors_.data();
  for (size_t index = 0; index < count; ++index) {
    if (index + kFetchAhead < count) __builtin_prefetch(cursors[index + kFetchAhead]);
    cursors[index]->Offer(*link, &tally);
  }
  if (tally.woken < count) link->refs.fetch_sub(count - tally.woken, std::memory_order_relaxed);
  ChainLink::Release(std::exchange(last_, link));
  return tally;
}

}  // namespace quern::topic
