#include "asio/threaded_stream.h"

#include <string>
#include <utility>

namespace quern::remoting {

ThreadedStream::ThreadedStream(EventLoop& executor, Fd fd, EventLoop& socket_loop)
    : AsioStream(fd),
      socket_loop_(socket_loop),
      bell_(std::make_shared<Doorbell>(executor)),
      pump_(std::make_shared<StreamPump>(socket_loop, std::move(fd), bell_)) {
  socket_loop_.Post([pump = pump_] { pump->Start(); });
}

ThreadedStream::~ThreadedStream() { ReleasePump(&StreamPump::Drop); }

void ThreadedStream::Close() { ReleasePump(&StreamPump::Close); }

void ThreadedStream::ReleasePump(void (StreamPump::*last_call)()) {
  if (pump_ == nullptr) return;
  bell_->Disconnect();
  socket_loop_.Post([pump = std::move(pump_), last_call] { (*pump.*last_call)(); });
}

void ThreadedStream::Start(StreamEvents* events) {
  if (pump_ != nullptr && events != nullptr) bell_->Connect([this, events] { Deliver(*events); });
}

void ThreadedStream::WriteGathered(std::span<const std::string_view> parts) {
  if (pump_ != nullptr && pump_->outgoing().Push(socket_loop_.pool().Copy(parts))) pump_->Wake();
}

size_t ThreadedStream::unsent_bytes() const {
  return pump_ == nullptr ? 0 : pump_->outgoing().WatchUnsent();
}

// The pump may have read ahead, so the queues are held until it has the new stage and has passed
// those bytes through it.
bool ThreadedStream::Offload(const std::shared_ptr<StreamFilter>& filter) {
  if (pump_ == nullptr) return false;
  pump_->incoming().Hold();
  socket_loop_.Post([pump = pump_, filter, earlier = pump_->outgoing().Hold()] {
    pump->AddFilter(filter, earlier);
  });
  return true;
}

bool ThreadedStream::OffloadCipher(const std::shared_ptr<StreamCipher>& cipher,
                                   std::string_view unread) {
  if (pump_ == nullptr) return false;
  pump_->incoming().Hold();
  socket_loop_.Post([pump = pump_, cipher, earlier = pump_->outgoing().Hold(),
                     rest = std::string(unread)] { pump->AddCipher(cipher, earlier, rest); });
  return true;
}

// Delivers one buffer per turn. Each event may destroy this object, but not the bell and the pool.
void ThreadedStream::Deliver(StreamEvents& events) {
  Doorbell& bell = *bell_;
  TrimmedPool& pool = socket_loop_.pool();
  if (pump_->outgoing().TakeWritable()) events.OnWritable();
  if (!bell.connected()) return;
  IncomingQueue::Next next = pump_->incoming().Take();
  if (next.resume) pump_->Wake();
  if (next.end.has_value()) {
    ReleasePump(&StreamPump::Drop);
    return events.OnEnd(*next.end);
  }
  if (next.bytes.empty()) return;
  events.OnBytes(next.bytes);
  pool.Give(std::move(next.bytes));
  if (next.more) bell.Ring();
}

}  // namespace quern::remoting
