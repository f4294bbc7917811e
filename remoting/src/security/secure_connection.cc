#include "security/secure_connection.h"

#include "quern/remoting/limits.h"
#include "security/client_hello.h"

namespace quern::remoting {
namespace {

// A fatal alert "unexpected_message" (RFC 8446, 6). A peer without TLS recognises it, and can then
// say what is wrong.
constexpr std::string_view kAlert("\x15\x03\x03\x00\x02\x02\x0a", 7);

}  // namespace

void SecureConnection::Accept(std::unique_ptr<Stream> stream) {
  stream_ = std::move(stream);
  peer_address_ = stream_->peer_address();
}

void SecureConnection::Dial(std::unique_ptr<Stream> stream,
                            std::shared_ptr<const TlsContext> context) {
  stream_ = std::move(stream);
  peer_address_ = stream_->peer_address();
  session_ = std::make_shared<TlsSession>(std::move(context), TlsSession::Side::kDialler);
  Flush();
  if (session_->refusal().has_value()) EndHandshake(session_->refusal());
}

void SecureConnection::Abandon() {
  handshake_ = {};
  Drop();
}

void SecureConnection::Start(StreamEvents* events) {
  if (stream_ == nullptr) return;  // its user has dropped it
  events_ = events;
  if (!offloaded_) Deliver();
}

void SecureConnection::Write(std::span<const std::string_view> parts) {
  if (stream_ == nullptr) return;
  if (offloaded_) return stream_->WriteGathered(parts);
  session_->Encrypt(parts, [this](std::string_view records) { Send(records); });
}

bool SecureConnection::Offload(const std::shared_ptr<StreamFilter>& filter) {
  // The filter needs plain text, which the stream has only together with the session.
  return offloaded_ && stream_ != nullptr && stream_->Offload(filter);
}

void SecureConnection::Close() {
  events_ = nullptr;
  if (stream_ == nullptr) return;
  if (!offloaded_) session_->Finish([this](std::string_view last) { Send(last); });
  stream_->Close();
  stream_.reset();
}

void SecureConnection::Drop() {
  events_ = nullptr;
  stream_.reset();
}

std::optional<DetachedSocket> SecureConnection::Detach() {
  if (offloaded_ || session_->failed()) return std::nullopt;
  std::optional<DetachedSocket> socket = remoting::Detach(stream_.get());
  if (!socket.has_value()) return std::nullopt;
  socket->cipher = session_;
  socket->unread = session_->unread();
  Drop();
  return socket;
}

void SecureConnection::OnBytes(std::string_view bytes) {
  const auto self = shared_from_this();  // a callback may release the last other reference
  if (session_ == nullptr) {
    ReadHello(bytes);
  } else if (!offloaded_) {
    Continue(bytes);
  } else if (events_ != nullptr) {
    events_->OnBytes(bytes);
  }
}

void SecureConnection::ReadHello(std::string_view bytes) {
  // An incomplete ClientHello is within this limit, so a stranger never makes the buffer grow.
  if (hello_.empty()) hello_.reserve(limits::kClientHelloBytesMax);
  hello_.append(bytes);
  switch (ExamineClientHello(hello_)) {
    case ClientHello::kIncomplete:
      return;
    case ClientHello::kComplete:
      break;
    case ClientHello::kTooLarge:
      return EndHandshake(
          TlsRefusal{CloseReason::kHandshakeTooLarge, "its first message is too large"});
    case ClientHello::kNotTls:
      stream_->Write(std::string(kAlert));
      return EndHandshake(TlsRefusal{CloseReason::kTlsMismatch,
                                     "the peer does not use TLS; if it is a node, give it the "
                                     "cluster's key_file or certificates"});
  }
  std::shared_ptr<const TlsContext> context = handshake_.on_hello();
  session_ = std::make_shared<TlsSession>(std::move(context), TlsSession::Side::kAcceptor);
  const std::string hello = std::exchange(hello_, {});
  Continue(hello);
}

void SecureConnection::Continue(std::string_view bytes) {
  session_->Feed(bytes);
  if (handshake_.on_end) {
    const bool complete = session_->Handshake();
    Flush();
    if (complete) return OnAuthenticated();
    if (session_->refusal().has_value()) EndHandshake(session_->refusal());
    return;
  }
  Deliver();
}

void SecureConnection::OnAuthenticated() {
  peer_ = session_->peer();
  grounds_ = session_->Grounds();  // before another thread gets the session
  local_address_ = stream_->local_address();
  auto* const socket = dynamic_cast<SocketStream*>(stream_.get());
  offloaded_ = socket != nullptr && socket->OffloadCipher(session_, session_->unread());
  EndHandshake(std::nullopt);
}

void SecureConnection::Deliver() {
  while (events_ != nullptr) {
    const std::string_view text = session_->Read();
    if (text.empty()) break;
    events_->OnBytes(text);
  }
  Flush();
  if (events_ == nullptr || !session_->refusal().has_value()) return;
  stream_->Close();
  stream_.reset();
  End(StreamEnd::kLocal);
}

void SecureConnection::End(StreamEnd end) {
  StreamEvents* const events = std::exchange(events_, nullptr);
  if (events == nullptr) return;
  if (session_->failed()) {
    end_reason_ = session_->refusal()->text;
    on_late_refusal_(*session_->refusal());
  }
  events->OnEnd(end);
}

void SecureConnection::Flush() {
  if (stream_ != nullptr && session_->has_output()) stream_->Write(session_->TakeOutput());
}

void SecureConnection::OnWritable() {
  const auto self = shared_from_this();
  if (events_ != nullptr) events_->OnWritable();
}

void SecureConnection::OnEnd(StreamEnd end) {
  const auto self = shared_from_this();
  if (handshake_.on_end) {
    return EndHandshake(TlsRefusal{CloseReason::kNone,
                                   "the connection ended during the TLS handshake; has the peer "
                                   "a key_file or certificates?"});
  }
  End(end);
}

void SecureConnection::EndHandshake(std::optional<TlsRefusal> refusal) {
  const Handshake handshake = std::exchange(handshake_, {});
  if (refusal.has_value() && stream_ != nullptr) {
    stream_->Close();  // sends the alert first
    stream_.reset();
  }
  handshake.on_end(std::move(refusal));
}

}  // namespace quern::remoting
