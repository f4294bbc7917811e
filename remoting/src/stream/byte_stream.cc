#include "quern/remoting/byte_stream.h"

#include "stream/message_reader.h"
#include "stream/stream_pipe.h"

namespace quern::remoting {

ByteStream::ByteStream(std::shared_ptr<StreamPipe> pipe)
    : pipe_(std::move(pipe)), messages_(std::make_unique<MessageReader>(*pipe_)) {}

ByteStream::ByteStream(ByteStream&&) noexcept = default;

ByteStream& ByteStream::operator=(ByteStream&& other) noexcept {
  ByteStream taken(std::move(other));
  pipe_.swap(taken.pipe_);
  messages_.swap(taken.messages_);
  return *this;
}

ByteStream::~ByteStream() {
  if (pipe_ != nullptr) pipe_->Close(absl::OkStatus());
}

StatusOr<size_t> ByteStream::ReadSome(std::span<char> buffer) {
  if (Status between = messages_->CheckBetweenMessages(); !between.ok()) return between;
  return pipe_->ReadSome(buffer);
}

std::optional<StatusOr<size_t>> ByteStream::TryRead(std::span<char> buffer) {
  if (Status between = messages_->CheckBetweenMessages(); !between.ok()) return between;
  return pipe_->TryRead(buffer);
}

StatusOr<size_t> ByteStream::WriteSome(std::string_view bytes) { return pipe_->WriteSome(bytes); }

std::optional<StatusOr<size_t>> ByteStream::TryWrite(std::string_view bytes) {
  return pipe_->TryWrite(bytes);
}

Status ByteStream::Write(std::string_view bytes) {
  for (size_t written = 0; written < bytes.size();) {
    const StatusOr<size_t> count = WriteSome(bytes.substr(written));
    if (!count.ok()) {
      // After other failures no write can follow, and the peer's last bytes should stay readable.
      const bool could_continue =
          absl::IsDeadlineExceeded(count.status()) || absl::IsCancelled(count.status());
      if (written > 0 && could_continue) Abort("a write was interrupted");
      return count.status();
    }
    written += *count;
  }
  return absl::OkStatus();
}

void ByteStream::CloseWrite() { pipe_->CloseWrite(); }

Status ByteStream::Finish() {
  CloseWrite();
  return pipe_->Await(StreamPipe::kDrained);
}

void ByteStream::Abort(std::string_view reason) {
  pipe_->Close(absl::AbortedError(std::string(reason.empty() ? "no reason was given" : reason)));
}

Status ByteStream::SendEncoded(std::string_view type, std::string body, internal::Sign sign) {
  if (type.empty() || type.size() > limits::kStreamNameBytesMax) {
    return pipe_->Labelled(absl::InvalidArgumentError("the name of a type needs 1 to 255 bytes"));
  }
  if (Status fits = CheckMessageSize(*pipe_, type, body.size()); !fits.ok()) return fits;
  return Write(body.insert(0, MessageHead(TypeInFrame(type, body, sign), body.size())));
}

StatusOr<std::optional<std::string>> ByteStream::ReceiveEncoded(std::string_view type,
                                                                internal::Sign sign) {
  return messages_->Receive(type, sign);
}

StatusOr<std::string> ByteStream::NextType() { return messages_->NextType(); }

void ByteStream::SetReadDeadline(Duration from_now) {
  pipe_->SetDeadline(StreamPipe::kReadable, from_now);
}

void ByteStream::SetCompression(bool on) { pipe_->SetCompression(on); }

void ByteStream::SetWriteDeadline(Duration from_now) {
  pipe_->SetDeadline(StreamPipe::kWritable, from_now);
  pipe_->SetDeadline(StreamPipe::kDrained, from_now);
}

Duration ByteStream::read_time_left() const { return pipe_->TimeLeft(StreamPipe::kReadable); }
Duration ByteStream::write_time_left() const { return pipe_->TimeLeft(StreamPipe::kWritable); }
StreamEnds ByteStream::ends() const { return pipe_->ends(); }

void ByteStream::WhenReadable(std::function<void()> wake) {
  pipe_->When(StreamPipe::kReadable, std::move(wake));
}

void ByteStream::WhenWritable(std::function<void()> wake) {
  pipe_->When(StreamPipe::kWritable, std::move(wake));
}

}  // namespace quern::remoting
