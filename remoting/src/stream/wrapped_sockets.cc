#include "stream/wrapped_sockets.h"

#include <utility>

namespace quern::remoting {

void WrappedSockets::Wrap(Fd socket, const std::shared_ptr<StreamPipe>& pipe) {
  auto link = std::make_unique<SocketLink>(compressors_);
  StatusOr<std::unique_ptr<Stream>> adopted = transport_.Adopt(socket.get(), link.get());
  if (!adopted.ok()) return pipe->Fail(adopted.status());
  socket.release();
  link->Start(*std::move(adopted));
  links_.emplace_back(std::move(link), executor_, static_cast<Owner&>(*this)).Pair(pipe);
}

void WrappedSockets::OnLost(StreamLink& link) {
  links_.remove_if([&](const StreamLink& each) { return &each == &link; });
}

}  // namespace quern::remoting
