#include "asio/stream_queues.h"

#include <algorithm>
#include <utility>

namespace quern::remoting {

bool OutgoingQueue::Push(std::string write) {
  const ShortLock::Holder lock(lock_);
  const bool was_empty = writes_.empty();
  unsent_ += write.size();
  // Every write is unsent for a moment. Reporting the end of that would wake the executor per
  // write, so it is reported only if the writer has seen it or can count on it.
  watched_ |= unsent_ > limits::kTurnBytes;
  writes_.Push(std::move(write));
  return was_empty;
}

size_t OutgoingQueue::WatchUnsent() {
  const ShortLock::Holder lock(lock_);
  watched_ |= unsent_ > 0;
  return unsent_;
}

bool OutgoingQueue::TakeWritable() {
  const ShortLock::Holder lock(lock_);
  return unsent_ == 0 && std::exchange(watched_, false);
}

std::string OutgoingQueue::Hold() {
  const ShortLock::Holder lock(lock_);
  ++holds_;
  return writes_.PopAll();
}

void OutgoingQueue::Release() {
  const ShortLock::Holder lock(lock_);
  --holds_;
}

void OutgoingQueue::Take(ByteQueue* batch) {
  const ShortLock::Holder lock(lock_);
  while (holds_ == 0 && !writes_.empty()) {
    if (!batch->empty() && batch->bytes() + writes_.Front().size() > limits::kTurnBytes) return;
    batch->Push(writes_.Pop());
  }
}

bool OutgoingQueue::NoteSent(size_t bytes) {
  const ShortLock::Holder lock(lock_);
  unsent_ -= bytes;
  return unsent_ == 0 && watched_;
}

bool OutgoingQueue::has_writes() {
  const ShortLock::Holder lock(lock_);
  return holds_ == 0 && !writes_.empty();
}

IncomingQueue::Next IncomingQueue::Take() {
  const ShortLock::Holder lock(lock_);
  if (holds_ > 0) return {};
  if (bytes_.empty()) return {.end = end_};
  Next next{.bytes = bytes_.Pop()};
  window_ = std::min(window_ + next.bytes.size(), limits::kReadAheadBytesMax);
  next.more = !bytes_.empty() || end_.has_value();
  next.resume = bytes_.bytes() <= window_ / 2 && std::exchange(paused_, false);
  return next;
}

void IncomingQueue::Hold() {
  const ShortLock::Holder lock(lock_);
  ++holds_;
}

void IncomingQueue::Push(std::string bytes) {
  const ShortLock::Holder lock(lock_);
  bytes_.Push(std::move(bytes));
}

void IncomingQueue::PushEnd(StreamEnd end) {
  const ShortLock::Holder lock(lock_);
  end_ = end;
}

size_t IncomingQueue::Room() {
  const ShortLock::Holder lock(lock_);
  paused_ = bytes_.bytes() >= window_;
  return paused_ ? 0 : window_ - bytes_.bytes();
}

std::string IncomingQueue::Recall() {
  const ShortLock::Holder lock(lock_);
  --holds_;
  end_.reset();
  return bytes_.PopAll();
}

}  // namespace quern::remoting
