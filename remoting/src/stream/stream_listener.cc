#include "quern/remoting/stream_listener.h"

#include <utility>

#include "stream/listener_table.h"

namespace quern::remoting {

StreamListener::StreamListener(std::shared_ptr<StreamBacklog> backlog)
    : backlog_(std::move(backlog)) {}

StreamListener& StreamListener::operator=(StreamListener&& other) noexcept {
  StreamListener taken(std::move(other));
  backlog_.swap(taken.backlog_);
  return *this;
}

StatusOr<ByteStream> StreamListener::Accept(Duration timeout) { return backlog_->Accept(timeout); }

std::optional<StatusOr<ByteStream>> StreamListener::TryAccept() { return backlog_->TryAccept(); }

void StreamListener::WhenAcceptable(std::function<void()> wake) {
  backlog_->WhenAcceptable(nullptr, std::move(wake));
}

void StreamListener::Close() {
  if (backlog_ != nullptr) backlog_->Close();
}

}  // namespace quern::remoting
