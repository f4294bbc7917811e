#include "stream/stream_link.h"

#include <array>
#include <utility>

namespace quern::remoting {

Status NodeIsDown() { return absl::UnavailableError("this node has stopped or was evicted"); }

StreamLink::StreamLink(std::unique_ptr<Link> link, Executor& executor, Owner& owner)
    : link_(std::move(link)), executor_(executor), owner_(owner) {
  link_->SetEvents(this);
}

StreamLink::~StreamLink() {
  if (pipe_ == nullptr) return;
  const Status why = lost_.ok() ? NodeIsDown() : lost_;
  // UNAVAILABLE promises that no byte has reached the peer.
  const bool open = protocol_.state() == StreamProtocol::State::kOpen;
  pipe_->SetDriver(nullptr);
  pipe_->Fail(absl::IsDataLoss(why) ? why
              : open                ? absl::AbortedError(why.message())
                                    : absl::UnavailableError(why.message()));
  while (lost_.ok() && SendWork(/*with_data=*/true)) {
  }
}

void StreamLink::Open(std::shared_ptr<StreamPipe> pipe, const std::string& name) {
  const StreamOptions& options = pipe->options();
  protocol_.Open({.name = name, .window = options.window_bytes, .compress = options.compress});
  Drive(std::move(pipe));
}

void StreamLink::Pair(std::shared_ptr<StreamPipe> pipe) {
  protocol_.Accept(pipe->options().window_bytes);
  pipe->OnOpened(Ends(), /*peer_window=*/0);
  Drive(std::move(pipe));
}

bool StreamLink::WithdrawOpen() {
  if (protocol_.state() != StreamProtocol::State::kOpening) return false;
  Release();
  return true;
}

CloseReason StreamLink::OnFrame(std::string_view body) {
  const bool was_idle = idle();
  if (const Status valid = protocol_.Receive(body); !valid.ok()) {
    if (pipe_ != nullptr) Release()->Fail(valid);
    return CloseReason::kMalformedFrame;
  }
  if (idle() && !was_idle) owner_.OnIdle(*this);
  return CloseReason::kNone;
}

void StreamLink::OnWritable() {
  if (congested_) Turn();
}

void StreamLink::OnEnd(const Status& why) {
  lost_ = Status(why.code(), "the connection was lost: " + std::string(why.message()));
  owner_.OnLost(*this);
}

void StreamLink::SendFrame(std::string_view head, std::string_view data) {
  using enum Link::Compress;
  if (data.empty()) return link_->Send(std::array{head}, kNo);
  const std::optional<bool> compress = pipe_->compress();
  link_->Send(std::array{head, data}, !compress.has_value() ? kAsMessages : *compress ? kYes : kNo);
}

void StreamLink::OnRequest(const StreamRequest& request) {
  StatusOr<std::shared_ptr<StreamPipe>> pipe = owner_.Admit(request, Ends());
  if (!pipe.ok()) return protocol_.Close(pipe.status());
  protocol_.Accept((*pipe)->options().window_bytes);
  Drive(*std::move(pipe));
}

void StreamLink::Drive(std::shared_ptr<StreamPipe> pipe) {
  pipe_ = std::move(pipe);
  pipe_->SetDriver([this] { executor_.Post(lifetime_.Guard([this] { Turn(); })); });
}

std::shared_ptr<StreamPipe> StreamLink::Release() {
  pipe_->SetDriver(nullptr);
  return std::move(pipe_);
}

void StreamLink::Turn() {
  congested_ = link_->unsent_bytes() >= limits::kStreamUnsentBytesMax;
  SendWork(/*with_data=*/!congested_);
}

bool StreamLink::SendWork(bool with_data) {
  if (pipe_ == nullptr) return false;
  StreamPipe::Work work = pipe_->TakeWork(with_data);
  const bool has_data = !work.data.empty();
  if (work.credit > 0) protocol_.SendCredit(work.credit);
  if (work.drained) protocol_.SendDrained();
  if (has_data) protocol_.SendData(work.data);
  pipe_->buffers().Give(std::move(work.data));
  if (work.fin) protocol_.SendFin();
  if (work.close) {
    protocol_.Close(*work.close);
    Release();
  }
  return has_data;
}

StreamEnds StreamLink::Ends() const {
  return {.peer = link_->peer().node_id,
          .peer_role = link_->peer().client_role,
          .peer_address = link_->peer_address(),
          .local_address = link_->local_address()};
}

}  // namespace quern::remoting
