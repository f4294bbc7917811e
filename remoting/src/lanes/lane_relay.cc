#include "lanes/lane_relay.h"

#include <sys/eventfd.h>

#include <utility>

namespace quern::remoting {

LaneRelay::LaneRelay(LaneLoop& loop, std::unique_ptr<Stream> inner, Events events)
    : loop_(loop),
      inner_(std::move(inner)),
      events_(std::move(events)),
      peer_address_(inner_->peer_address()),
      bell_(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) {}

bool LaneRelay::Start() { return closed_ || (bell_.valid() && loop_.Watch(*this, EPOLLIN)); }

// ---- Reading

size_t LaneRelay::OnInnerBytes(std::string_view bytes) {
  if (closed_ || bytes.empty()) return 0;
  // Small pieces are joined, so that the count of bytes also bounds the memory.
  constexpr size_t kJoinedBytes = 4096;
  if (unread_.empty() || unread_.back().size() >= kJoinedBytes) unread_.emplace_back();
  unread_.back().append(bytes);
  SetReadable(true);
  return unread_bytes_ += bytes.size();
}

void LaneRelay::OnInnerEnd(StreamEnd how) {
  end_ = how;
  SetReadable(true);
}

void LaneRelay::SetReadable(bool readable) {
  if (std::exchange(is_readable_, readable) == readable) return;
  eventfd_t count = 1;
  readable ? ::eventfd_write(descriptor(), count) : ::eventfd_read(descriptor(), &count);
}

size_t LaneRelay::Serve(uint32_t /*ready*/, std::span<char> buffer) {
  size_t served = 0;
  while (!closed_ && !unread_.empty() && served < buffer.size()) {
    const std::string bytes = std::move(unread_.front());
    unread_.pop_front();
    unread_bytes_ -= bytes.size();
    served += bytes.size();
    events_.on_bytes(bytes);
  }
  if (closed_ || !unread_.empty()) return served;
  SetReadable(false);
  if (end_.has_value()) {
    Close();
    events_.on_end(*end_);
  }
  return served;
}

// ---- Writing

void LaneRelay::Write(std::string bytes) {
  if (closed_) return;
  unwritten_bytes_ += bytes.size();
  unwritten_.push_back(std::move(bytes));
  PumpSoon();
}

size_t LaneRelay::unsent_bytes() const {
  const size_t bytes = unwritten_bytes_ + inner_unsent_bytes_;
  owes_writable_ = owes_writable_ || bytes != 0;
  return bytes;
}

void LaneRelay::Close() {
  if (std::exchange(closed_, true)) return;
  loop_.Watch(*this, 0);
  unread_.clear();
  PumpSoon();
}

void LaneRelay::PumpSoon() {
  if (!std::exchange(pump_is_due_, true)) events_.wants_pump();
}

// Only the executor sets `end_`, so it reads that without the lock.
void LaneRelay::Pump() {
  if (inner_ == nullptr || end_.has_value()) return;
  std::vector<std::string> writes;
  bool closes = false;
  {
    const ShortLock::Holder lock(loop_.lock());
    writes.swap(unwritten_);
    closes = closed_;
    pump_is_due_ = false;
  }
  size_t written = 0;
  for (std::string& bytes : writes) {
    written += bytes.size();
    inner_->Write(std::move(bytes));
  }
  if (closes) return std::exchange(inner_, nullptr)->Close();
  const size_t unsent = inner_->unsent_bytes();
  const ShortLock::Holder lock(loop_.lock());
  unwritten_bytes_ -= written;
  inner_unsent_bytes_ = unsent;
  if (!closed_ && unsent == 0 && std::exchange(owes_writable_, false)) events_.on_writable();
}

}  // namespace quern::remoting
