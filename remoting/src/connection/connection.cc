#include "connection/connection.h"

#include <algorithm>
#include <utility>

#include "quern/remoting/limits.h"
#include "quern/wire/v1/wire.pb.h"

namespace quern::remoting {
namespace {

template <typename Body>
bool Parse(std::string_view bytes, Body* out) {
  return out->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

// Returns true for the beginning of a TLS record: a handshake or an alert (RFC 8446, 5.1). As the
// length of a frame it would be too large for a Hello.
bool LooksLikeTls(std::string_view bytes) {
  return bytes.size() >= 3 && (bytes[0] == 22 || bytes[0] == 21) && bytes[1] == 3 &&
         bytes[2] >= 1 && bytes[2] <= 4;
}

}  // namespace

Connection::Connection(ConnectionOptions options, ConnectionActions& actions, Time now)
    : options_(std::move(options)),
      actions_(actions),
      lane_(options_.hello.lane),
      decoder_(limits::kFrameBytesMax, options_.local->buffers),
      writer_(actions, *options_.local->buffers, lane_),
      encoder_(writer_, options_.local->view_version),
      now_(now),
      began_(now),
      last_tick_(now),
      last_heard_(now),
      last_spoke_(now) {}

void Connection::Start() {
  if (options_.dialler && state_ == State::kHandshake) SendHello();
}

void Connection::MoveTo(const LocalNode& local) {
  options_.local = &local;
  decoder_.set_buffers(local.buffers);
  writer_.set_buffers(*local.buffers);
  encoder_.set_view_version(local.view_version);
}

void Connection::SendHello() {
  OwnHello own = options_.hello;
  own.lane = lane_;  // the acceptor has learned it from the dialler
  hello_sent_ = true;
  SendControl(FrameType::kHello, MakeHello(options_.local->identity, own));
}

void Connection::OnBytes(std::string_view bytes, Time now) {
  if (state_ == State::kClosed) return;
  now_ = now;
  last_heard_ = now;
  ping_outstanding_ = false;
  frames_answered_ = writer_.frames();
  if (!hello_received_ && !decoder_.in_frame() && LooksLikeTls(bytes)) {
    return Close(CloseReason::kTlsMismatch);
  }
  const CloseReason reason = decoder_.Feed(bytes, *this);
  if (reason != CloseReason::kNone) Close(reason);
}

// Checks whether the frame is allowed in the current state. Size limits apply before anything is
// stored.
CloseReason Connection::OnFrameHeader(const FrameHeader& header) {
  if (state_ == State::kClosed) return CloseReason::kUnexpectedFrame;
  if (!hello_received_) {
    if (header.type != FrameType::kHello && header.type != FrameType::kClose) {
      return IsKnownFrameType(header.type) ? CloseReason::kUnexpectedFrame : CloseReason::kBadMagic;
    }
    if (header.type == FrameType::kClose && !options_.dialler) return CloseReason::kUnexpectedFrame;
    if (header.bytes > limits::kHelloBytesMax) return CloseReason::kHandshakeTooLarge;
    return CloseReason::kNone;
  }
  if (header.type == FrameType::kHello || header.lane != lane_) {
    return CloseReason::kUnexpectedFrame;
  }
  const auto [role, fits_lane] = TraitsOf(header.type, lane_);
  if (!fits_lane) return CloseReason::kUnexpectedFrame;
  if (role == FrameRole::kBatch || role == FrameRole::kData) return CloseReason::kNone;
  if (role == FrameRole::kControl && (header.flags & kFlagCompressed) != 0) {
    return CloseReason::kMalformedFrame;
  }
  return header.bytes > limits::kHelloBytesMax ? CloseReason::kFrameTooLarge : CloseReason::kNone;
}

CloseReason Connection::OnFrame(const FrameHeader& header, std::string_view body) {
  if (header.type == FrameType::kHello) return OnHello(body);
  if (header.type == FrameType::kClose) return OnCloseFrame(body);
  if (header.type == FrameType::kPing) return OnPing(body);
  if (header.type == FrameType::kPong) return OnPong(body);
  if ((header.flags & kFlagCompressed) != 0) return OnCompressedFrame(header.type, body);
  return OnData(header.type, body);
}

CloseReason Connection::OnCompressedFrame(FrameType type, std::string_view body) {
  const LocalNode& local = *options_.local;
  std::string original = local.buffers->Take(Compressors::DeclaredBytes(body));
  const CloseReason reason = local.compressors->Unpack(body, &original)
                                 ? OnData(type, original)
                                 : CloseReason::kMalformedFrame;
  local.buffers->Give(std::move(original));
  return reason;
}

CloseReason Connection::OnData(FrameType type, std::string_view body) {
  const CloseReason reason = TraitsOf(type, lane_).role == FrameRole::kBatch
                                 ? batches_.Read(type, body, now_, actions_)
                                 : actions_.OnFrame(type, body);
  return state_ == State::kClosed ? CloseReason::kNone : reason;
}

CloseReason Connection::OnHello(std::string_view body) {
  if (const CloseReason reason = ReadHello(body, &peer_); reason != CloseReason::kNone) {
    return reason;
  }
  CloseReason refusal = CheckHello(peer_, options_.local->identity,
                                   options_.dialler ? options_.hello.expected : ProcessId{});
  if (options_.dialler && refusal == CloseReason::kNone && peer_.lane != lane_) {
    refusal = CloseReason::kMalformedFrame;
  }
  hello_received_ = true;
  // If the peer has another protocol version, only the version of its Hello is meaningful.
  if (!options_.dialler && refusal != CloseReason::kVersion) {
    lane_ = static_cast<uint16_t>(peer_.lane);
    writer_.set_lane(lane_);
  }
  // Send our Hello before refusing, so that a dialler that expected another process learns who we
  // are. A peer that Admit() refuses does not get it.
  if (refusal != CloseReason::kNone && !hello_sent_) SendHello();
  if (refusal == CloseReason::kNone) refusal = actions_.Admit(peer_);
  if (state_ == State::kClosed || refusal != CloseReason::kNone) return refusal;
  if (!hello_sent_) SendHello();

  if (peer_.frame_bytes_max > 0) {
    encoder_.set_frame_bytes_max(std::min(peer_.frame_bytes_max, limits::kFrameBytesMax));
  }
  decoder_.AllowCompressed();
  state_ = State::kOpen;
  actions_.OnOpen(peer_);
  return CloseReason::kNone;
}

CloseReason Connection::OnPing(std::string_view body) {
  wire::v1::Ping ping;
  if (!Parse(body, &ping)) return CloseReason::kMalformedFrame;
  SendPong(ping.token());
  return CloseReason::kNone;
}

CloseReason Connection::OnPong(std::string_view body) {
  if (barrier_ == 0) return CloseReason::kNone;
  wire::v1::Pong pong;
  if (Parse(body, &pong) && pong.token() >= barrier_) barrier_ = 0;
  return CloseReason::kNone;
}

void Connection::SendBarrier() {
  barrier_ = ping_token_ + 1;
  if (state_ == State::kOpen) SendPing();
}

void Connection::SendPing() {
  wire::v1::Ping ping;
  ping.set_token(++ping_token_);
  SendControl(FrameType::kPing, ping);
}

void Connection::SendPong(uint64_t token) {
  wire::v1::Pong pong;
  pong.set_token(token);
  ++frames_answered_;
  SendControl(FrameType::kPong, pong);
}

CloseReason Connection::OnCloseFrame(std::string_view body) {
  wire::v1::Close close;
  const bool parsed = Parse(body, &close);
  const bool known = parsed && close.reason() <= static_cast<uint32_t>(CloseReason::kWrongIdentity);
  if (parsed && close.has_user_messages_read()) read_by_peer_ = close.user_messages_read();
  state_ = State::kClosed;
  actions_.OnClosed(known ? static_cast<CloseReason>(close.reason()) : CloseReason::kNone, true);
  return CloseReason::kNone;
}

template <typename Body>
void Connection::SendControl(FrameType type, const Body& body) {
  writer_.Begin(type, /*compress=*/false);
  writer_.Append(body.SerializeAsString());
  writer_.Flush();
}

void Connection::Flush() {
  if (state_ == State::kOpen) writer_.Flush();
}

[[gnu::noinline]] void Connection::Close(CloseReason reason, std::string_view detail) {
  if (state_ == State::kClosed) return;
  // A peer that has not sent a valid Hello gets no answer.
  if (hello_received_) {
    wire::v1::Close close;
    close.set_reason(static_cast<uint32_t>(reason));
    close.set_detail(std::string(detail.substr(0, limits::kCloseDetailBytesMax)));
    close.set_user_messages_read(batches_.user_messages());
    SendControl(FrameType::kClose, close);
  }
  state_ = State::kClosed;
  actions_.OnClosed(reason, false);
}

void Connection::Tick(Time now, Duration rest) {
  if (state_ == State::kClosed) return;
  const Duration since_tick = now - last_tick_;
  now_ = now;
  last_tick_ = now;
  // If the tick is late, this process was paused. That does not mean that the peer was silent.
  if (since_tick > 2 * options_.local->tick_period) {
    last_heard_ = now;
    frame_began_ = kNever;
  }
  if (state_ == State::kHandshake || lane_ == kProbeLane) {
    if (now - began_ >= options_.local->handshake_timeout) Close(CloseReason::kHandshakeTimeout);
    return;
  }
  TickOpen(now, rest);
}

void Connection::TickOpen(Time now, Duration rest) {
  if (!decoder_.in_frame()) {
    frame_began_ = kNever;
  } else if (frame_began_ == kNever || frames_at_tick_ != decoder_.frames()) {
    frame_began_ = now;
    frames_at_tick_ = decoder_.frames();
  } else if (const Duration age = now - frame_began_; age > limits::kFrameRatePatience) {
    const auto seconds = static_cast<size_t>(age / std::chrono::seconds(1));
    if (decoder_.bytes_in_frame() < seconds * limits::kFrameRateBytesMin) {
      Close(CloseReason::kLimit, "a frame arrived too slowly");
      return;
    }
  }
  KeepAlive(now, rest);
}

void Connection::KeepAlive(Time now, Duration rest) {
  if (std::exchange(frames_spoken_, writer_.frames()) != writer_.frames()) last_spoke_ = now;
  const Duration unheard = now - last_heard_;
  if (unheard < rest && frames_answered_ == writer_.frames()) rested_until_ = now;
  const Duration silence = now - std::max(last_heard_, rested_until_);
  if (silence >= options_.local->idle_timeout) {
    Close(CloseReason::kIdle);
  } else if (silence >= options_.local->idle_ping && !ping_outstanding_) {
    ping_outstanding_ = true;
    SendPing();
  } else if (unheard < options_.local->idle_ping &&
             (now - last_spoke_) / 2 >= options_.local->idle_ping) {
    // The peer sends and hears nothing. On a slow line, its ping waits behind its data.
    SendPong(0);
  }
}

}  // namespace quern::remoting
