#include "stream/stream_protocol.h"

#include <utility>

#include "quern/remoting/stream_options.h"
#include "quern/runtime/check.h"
#include "quern/wire/v1/stream.pb.h"

namespace quern::remoting {
namespace {

using wire::v1::StreamControl;

// The first byte of a frame.
constexpr std::string_view kData = "D";
constexpr std::string_view kControl = "C";

absl::StatusCode RefusalCode(int number) {
  using enum absl::StatusCode;
  const auto code = static_cast<absl::StatusCode>(number);
  const bool known = code == kNotFound || code == kPermissionDenied || code == kResourceExhausted;
  return known ? code : kUnavailable;
}

}  // namespace

Status StreamProtocol::Receive(std::string_view frame) {
  const char* const violation = ReceiveFrame(frame);
  if (violation == nullptr) return absl::OkStatus();
  state_ = State::kBroken;
  return absl::DataLossError(std::string("the peer has sent ") + violation);
}

const char* StreamProtocol::ReceiveFrame(std::string_view frame) {
  if (state_ == State::kBroken) return "a frame after a violation";
  if (frame.size() > kData.size() + limits::kStreamDataBytesMax) return "too large a frame";
  if (frame.starts_with(kData)) return ReceiveData(frame.substr(kData.size()));
  if (!frame.starts_with(kControl)) return "a frame of an unknown type";
  frame.remove_prefix(kControl.size());
  StreamControl control;
  if (!control.ParseFromArray(frame.data(), static_cast<int>(frame.size())))
    return "a malformed frame";
  return ReceiveControl(control);
}

const char* StreamProtocol::ReceiveData(std::string_view data) {
  if (state_ == State::kClosing) return nullptr;
  if (state_ != State::kOpen || in_.fin) return "data outside a stream";
  if (data.empty()) return "an empty data frame";
  if (data.size() > in_.window - in_.outstanding) return "data beyond the window";
  in_.outstanding += data.size();
  actions_.OnData(data);
  return nullptr;
}

const char* StreamProtocol::ReceiveControl(const StreamControl& control) {
  // The peer has sent these frames before it saw our close.
  if (state_ == State::kClosing && !control.has_close() && !control.has_open()) return nullptr;
  switch (control.kind_case()) {
    case StreamControl::kOpen: {
      const StreamControl::Open& open = control.open();
      if (state_ != State::kIdle) return "an open during a stream";
      if (open.window() == 0 || open.name().size() > limits::kStreamNameBytesMax)
        return "an invalid open";
      state_ = State::kRequested;
      out_.window = open.window();
      StreamRequest request{.name = open.name(), .window = open.window()};
      if (open.has_compress()) request.compress = open.compress();
      actions_.OnRequest(request);
      break;
    }
    case StreamControl::kAccept:
      if (state_ != State::kOpening || control.accept() == 0) return "an unexpected accept";
      state_ = State::kOpen;
      out_.window = control.accept();
      actions_.OnAccepted(out_.window);
      break;
    case StreamControl::kCredit:
      if (state_ != State::kOpen || control.credit() > out_.outstanding) return "too much credit";
      out_.outstanding -= control.credit();
      actions_.OnCredit(control.credit());
      break;
    case StreamControl::kFin:
      if (state_ != State::kOpen || std::exchange(in_.fin, true)) return "an unexpected fin";
      actions_.OnFin();
      break;
    case StreamControl::kDrained:
      if (state_ != State::kOpen || !out_.fin || std::exchange(out_.drained, true))
        return "an unexpected drained";
      actions_.OnDrained();
      break;
    case StreamControl::kClose:
      return ReceiveClose(control.close().code(), control.close().reason());
    case StreamControl::KIND_NOT_SET:
      break;
  }
  return nullptr;
}

const char* StreamProtocol::ReceiveClose(int code, std::string_view reason) {
  if (state_ == State::kIdle) return "a close outside a stream";
  const State before = state_;
  if (before != State::kClosing) Close(absl::OkStatus());
  state_ = State::kIdle;
  in_ = out_ = {};
  reason = reason.substr(0, limits::kStreamReasonBytesMax);
  if (before == State::kOpening) actions_.OnRefused(Status(RefusalCode(code), std::string(reason)));
  if (before == State::kOpen) actions_.OnClosed(reason);
  return nullptr;
}

void StreamProtocol::Open(const StreamRequest& request) {
  QUERN_CHECK(state_ == State::kIdle);
  state_ = State::kOpening;
  in_.window = request.window;
  StreamControl control;
  control.mutable_open()->set_name(request.name);
  control.mutable_open()->set_window(static_cast<uint32_t>(request.window));
  if (request.compress) control.mutable_open()->set_compress(*request.compress);
  Send(control);
}

void StreamProtocol::Accept(size_t window) {
  QUERN_CHECK(state_ == State::kRequested || state_ == State::kIdle);
  state_ = state_ == State::kRequested ? State::kOpen : State::kOpening;
  in_.window = window;
  StreamControl control;
  control.set_accept(static_cast<uint32_t>(window));
  Send(control);
}

void StreamProtocol::SendData(std::string_view data) {
  QUERN_CHECK(state_ == State::kOpen && !out_.fin && data.size() <= out_.window - out_.outstanding);
  out_.outstanding += data.size();
  actions_.SendFrame(kData, data);
}

void StreamProtocol::SendCredit(size_t bytes) {
  QUERN_CHECK(state_ == State::kOpen && bytes <= in_.outstanding);
  in_.outstanding -= bytes;
  StreamControl control;
  control.set_credit(static_cast<uint32_t>(bytes));
  Send(control);
}

void StreamProtocol::SendFin() {
  if (std::exchange(out_.fin, true)) return;
  StreamControl control;
  control.set_fin(true);
  Send(control);
}

void StreamProtocol::SendDrained() {
  if (std::exchange(in_.drained, true)) return;
  StreamControl control;
  control.set_drained(true);
  Send(control);
}

void StreamProtocol::Close(const Status& why) {
  state_ = State::kClosing;
  StreamControl control;
  control.mutable_close()->set_code(why.raw_code());
  control.mutable_close()->set_reason(
      std::string(why.message().substr(0, limits::kStreamReasonBytesMax)));
  Send(control);
}

void StreamProtocol::Send(const StreamControl& control) {
  std::string frame(kControl);
  static_cast<void>(control.AppendToString(&frame));
  actions_.SendFrame(frame, {});
}

}  // namespace quern::remoting
