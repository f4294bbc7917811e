#include "cluster/peer_server.h"

#include <array>
#include <chrono>
#include <utility>

namespace quern::admin {
namespace {

constexpr size_t kIdleStreamsMax = 128;  // they count towards the node's limit of streams
constexpr Duration kPeerPatience = std::chrono::seconds(2);

// Returns false if the stream has failed, or the message is too large or malformed.
bool ReadRequest(remoting::ByteStream& stream, v1::PeerRequest& request) {
  std::string bytes;
  std::array<char, 4096> buffer;
  stream.SetReadDeadline(kPeerPatience);
  while (bytes.size() < 2 * kBodyBytesMax) {
    const StatusOr<size_t> read = stream.ReadSome(buffer);
    if (!read.ok() || *read == 0) return read.ok() && request.ParseFromString(bytes);
    bytes.append(buffer.data(), *read);
  }
  return false;
}

}  // namespace

PeerServer::PeerServer(remoting::StreamListener listener, ClusterApi& api)
    : listener_(std::move(listener)),
      api_(api),
      threads_(std::make_shared<http::ThreadPool>(http::ThreadPool::Options{
          .name = "quern-admin-p", .threads_max = kCallsMax, .waiting_max = 2 * kIdleStreamsMax})) {
  AwaitStream();
}

PeerServer::~PeerServer() {
  threads_->Stop();
  listener_.Close();
}

void PeerServer::AwaitStream() {
  listener_.WhenAcceptable(
      [this, threads = threads_] { threads->Post([this] { Accept(); }, /*always=*/true); });
}

void PeerServer::Accept() {
  while (std::optional<StatusOr<remoting::ByteStream>> stream = listener_.TryAccept()) {
    if (!stream->ok()) return;  // the node is leaving
    const absl::MutexLock lock(&mutex_);
    if (idle_.size() == kIdleStreamsMax) idle_.erase(idle_.begin());
    const uint64_t number = accepted_++;
    idle_.emplace(number, **std::move(stream))
        .first->second.WhenReadable([this, number, threads = threads_] {
          threads->Post([this, number] { Serve(number); });
        });
  }
  AwaitStream();
}

void PeerServer::Serve(uint64_t number) {
  absl::ReleasableMutexLock lock(&mutex_);
  const auto taken = idle_.extract(number);
  lock.Release();
  if (!taken) return;
  remoting::ByteStream& stream = taken.mapped();
  v1::PeerRequest request;
  if (!ReadRequest(stream, request)) return;
  const std::string response = api_.AnswerPeer(request).SerializeAsString();
  stream.SetWriteDeadline(kPeerPatience);
  if (stream.Write(response).ok()) stream.CloseWrite();
}

}  // namespace quern::admin
