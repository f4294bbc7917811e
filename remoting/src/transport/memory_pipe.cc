#include "transport/memory_pipe.h"

#include <algorithm>
#include <functional>

namespace quern::remoting {

class MemoryPipe::UserStream final : public Stream {
 public:
  UserStream(std::shared_ptr<MemoryPipe> pipe, size_t side) : pipe_(std::move(pipe)), side_(side) {}
  ~UserStream() override { pipe_->Close(side_); }

  void Write(std::string bytes) override { pipe_->Write(side_, std::move(bytes)); }
  size_t unsent_bytes() const override { return pipe_->UnsentBytes(side_); }
  void Close() override { pipe_->Close(side_); }
  std::string peer_address() const override { return pipe_->places_[Other(side_)].address; }
  std::string local_address() const override { return pipe_->places_[side_].address; }

 private:
  const std::shared_ptr<MemoryPipe> pipe_;
  const size_t side_;
};

std::unique_ptr<Stream> MemoryPipe::NewStream(size_t side) {
  return std::make_unique<UserStream>(shared_from_this(), side);
}

void MemoryPipe::Start(size_t side, StreamEvents* events) {
  ends_[side].events = events;
  if (events == nullptr) Close(side);
}

template <typename Event, typename... Arguments>
void MemoryPipe::TellPeer(size_t side, Event event, Arguments... arguments) {
  const size_t peer = Other(side);
  places_[peer].executor->PostUnguarded(
      [pipe = shared_from_this(), peer, event, ... arguments = std::move(arguments)] {
        const End& end = pipe->ends_[peer];
        if (!end.closed && end.events != nullptr) std::invoke(event, *pipe, peer, arguments...);
      });
}

void MemoryPipe::Write(size_t side, std::string bytes) {
  if (ends_[side].closed || bytes.empty()) return;
  ends_[side].in_transit += bytes.size();
  TellPeer(side, &MemoryPipe::OnBytes, std::move(bytes));
}

size_t MemoryPipe::UnsentBytes(size_t side) const {
  return std::max(ends_[side].in_transit, kWindowBytes) - kWindowBytes;
}

void MemoryPipe::Close(size_t side) {
  if (!std::exchange(ends_[side].closed, true)) TellPeer(side, &MemoryPipe::OnFin);
}

void MemoryPipe::OnBytes(size_t side, const std::string& bytes) {
  End& end = ends_[side];
  end.unacknowledged += bytes.size();
  if (end.unacknowledged >= kWindowBytes / 2) {
    TellPeer(side, &MemoryPipe::OnAcknowledged, std::exchange(end.unacknowledged, 0));
  }
  end.events->OnBytes(bytes);
}

void MemoryPipe::OnAcknowledged(size_t side, size_t bytes) {
  const bool was_full = UnsentBytes(side) > 0;
  ends_[side].in_transit -= bytes;
  if (was_full && UnsentBytes(side) == 0) ends_[side].events->OnWritable();
}

void MemoryPipe::OnFin(size_t side) {
  ends_[side].closed = true;
  ends_[side].events->OnEnd(StreamEnd::kFin);
}

}  // namespace quern::remoting
