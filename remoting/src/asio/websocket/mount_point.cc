#include "asio/websocket/mount_point.h"

#include <sys/socket.h>

#include <cerrno>
#include <utility>

namespace quern::remoting {

bool MountPoint::Attach(Receiver receiver) {
  const absl::MutexLock lock(&mutex_);
  if (receiver_) return false;
  receiver_ = std::move(receiver);
  return true;
}

void MountPoint::Detach() {
  const absl::MutexLock lock(&mutex_);
  receiver_ = nullptr;
}

Status MountPoint::Pass(HandedSocket handed) {
  SocketAddress peer;
  if (::getpeername(handed.fd.get(), peer.get(), &peer.bytes) != 0) {
    return absl::InvalidArgumentError("cannot take the socket: " + ErrorText(errno));
  }
  const absl::MutexLock lock(&mutex_);
  if (receiver_) return receiver_(std::move(handed));
  return absl::UnavailableError("cannot take the socket: no node listens on this mount");
}

WebSocketMount::WebSocketMount() : point_(std::make_unique<MountPoint>()) {}

WebSocketMount::~WebSocketMount() = default;

Status WebSocketMount::Upgrade(int descriptor, std::string received) {
  return point_->Pass({.fd = Fd(descriptor), .state = std::move(received)});
}

Status WebSocketMount::TakeOver(int descriptor, Upgraded upgraded) {
  return point_->Pass({.fd = Fd(descriptor), .state = std::move(upgraded)});
}

}  // namespace quern::remoting
