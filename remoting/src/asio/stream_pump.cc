#include "asio/stream_pump.h"

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

#include "quern/runtime/check.h"

namespace quern::remoting {
namespace {

constexpr size_t kBatchPartsMax = 64;

// Returns the size class of the pool to which `buffer` will return.
size_t PooledCapacityOf(const std::string& buffer) {
  return std::min(std::bit_floor(buffer.capacity()), BufferPool::kBytesMax);
}

}  // namespace

StreamPump::StreamPump(EventLoop& loop, Fd fd, std::shared_ptr<Doorbell> stream_bell)
    : loop_(loop),
      bell_(std::make_shared<Doorbell>(loop)),
      stream_bell_(std::move(stream_bell)),
      outgoing_(loop.pool()),
      incoming_(loop.pool()),
      fd_(std::move(fd)),
      batch_(loop.pool()),
      unfiltered_(loop.pool()) {}

StreamPump::~StreamPump() {
  if (socket_ != nullptr) socket_->Drop();
}

void StreamPump::Start() {
  bell_->Connect([this] { Run(); });
  socket_ = std::make_shared<AsioSocket>(loop_, std::move(fd_));
  socket_->Start(this);
  PaceReading();
}

void StreamPump::AddCipher(std::shared_ptr<StreamCipher> cipher, std::string_view earlier,
                           const std::string& unread) {
  SendEarlier(earlier);
  cipher_ = std::move(cipher);
  Decrypt(unread + incoming_.Recall());
  Run();
}

void StreamPump::AddFilter(std::shared_ptr<StreamFilter> filter, std::string_view earlier) {
  SendEarlier(earlier);
  filter_ = std::move(filter);
  unfiltered_.Append(incoming_.Recall());
  Run();
}

void StreamPump::Close() {
  while (outgoing_.has_writes()) SendBatch();
  if (!end_.has_value()) CloseSocket();
  Drop();
}

void StreamPump::Drop() {
  while (outgoing_.has_writes()) SendBatch();
  bell_->Disconnect();
  std::exchange(socket_, nullptr)->Drop();
}

void StreamPump::CloseSocket() {
  if (cipher_ != nullptr) cipher_->Finish([this](std::string_view last) { socket_->Write(last); });
  socket_->Close();
}

// Does the work of one turn in each direction.
void StreamPump::Run() {
  if (socket_->unsent_bytes() == 0) SendBatch();
  if (socket_->unsent_bytes() == 0) OnWritable();
  if (!unfiltered_.empty()) unfiltered_.Consume(FilterReceived(unfiltered_.Front()));
  PaceReading();
}

void StreamPump::OnWritable() {
  if (outgoing_.NoteSent(std::exchange(taken_bytes_, 0))) stream_bell_->Ring();
  if (outgoing_.has_writes()) Wake();
}

void StreamPump::SendEarlier(std::string_view writes) {
  taken_bytes_ += writes.size();
  Send({&writes, 1});
  outgoing_.Release();
}

void StreamPump::SendBatch() {
  outgoing_.Take(&batch_);
  taken_bytes_ += batch_.bytes();
  if (filter_ != nullptr && !batch_.empty()) return FilterAndSend();
  while (!batch_.empty()) {
    std::array<std::string_view, kBatchPartsMax> room;
    const std::span<const std::string_view> parts = batch_.Peek(room);
    Send(parts);
    for (const std::string_view part : parts) batch_.Consume(part.size());
  }
}

void StreamPump::FilterAndSend() {
  std::string out = loop_.pool().Take(outgoing_capacity_);
  for (; !batch_.empty(); batch_.Consume(batch_.Front().size())) {
    filter_->Outgoing(batch_.Front(), &out);
  }
  outgoing_capacity_ = PooledCapacityOf(out);
  const std::string_view filtered = out;
  Send({&filtered, 1});
  loop_.pool().Give(std::move(out));
}

void StreamPump::Send(std::span<const std::string_view> parts) {
  if (end_.has_value()) return;
  if (cipher_ == nullptr) return socket_->Write(parts);
  cipher_->Encrypt(parts, [this](std::string_view records) { socket_->Write(records); });
}

void StreamPump::OnBytes(std::string_view bytes) {
  if (cipher_ != nullptr) {
    Decrypt(bytes);
  } else {
    Receive(bytes);
  }
  PaceReading();
}

void StreamPump::OnEnd(StreamEnd end) {
  end_ = end;
  PaceReading();
}

void StreamPump::Decrypt(std::string_view bytes) {
  cipher_->Feed(bytes);
  for (std::string_view text; !(text = cipher_->Read()).empty();) Receive(text);
  if (!cipher_->failed()) return;
  CloseSocket();
  end_ = StreamEnd::kLocal;
}

void StreamPump::Receive(std::string_view text) {
  if (filter_ == nullptr) return Deliver(loop_.pool().Copy(text));
  if (unfiltered_.empty()) text.remove_prefix(FilterReceived(text));
  unfiltered_.Append(text);
}

// Filters and delivers as much of `text` as the window and one turn allow. Returns how much.
size_t StreamPump::FilterReceived(std::string_view text) {
  const size_t room = std::min(incoming_.Room(), limits::kTurnBytes);
  if (room == 0) return 0;
  TrimmedPool& pool = loop_.pool();
  std::string out = pool.Take(incoming_capacity_);
  size_t used = 0;
  while (used < text.size() && out.size() < room) {
    const size_t consumed = filter_->Incoming(text.substr(used), &out);
    QUERN_CHECK(consumed > 0 && consumed <= text.size() - used);
    used += consumed;
  }
  incoming_capacity_ = PooledCapacityOf(out);
  // The window counts bytes, so a few of them must not occupy a large buffer.
  if (out.size() >= out.capacity() / 4) {
    Deliver(std::move(out));
  } else {
    if (!out.empty()) Deliver(pool.Copy(std::string_view(out)));
    pool.Give(std::move(out));
  }
  return used;
}

void StreamPump::Deliver(std::string text) {
  incoming_.Push(std::move(text));
  stream_bell_->Ring();
}

// Decides what comes next: the text that waits for the filter, the end, or another read.
void StreamPump::PaceReading() {
  if (!unfiltered_.empty()) {
    socket_->LimitReads(0);
    if (incoming_.Room() > 0) Wake();
  } else if (end_.has_value()) {
    incoming_.PushEnd(*end_);
    stream_bell_->Ring();
  } else {
    socket_->LimitReads(incoming_.Room());
  }
}

}  // namespace quern::remoting
