// Receives the streams that peers open to one name on this node (docs/use/streams.md).
//
//   auto stream = listener.Accept();
//   if (!stream.ok()) return stream.status();
//   auto header = stream->Receive<FileHeader>();
//
// As with TCP, a stream is open as soon as it waits in the backlog. Thread-safe. A listener may
// outlive its node.

#ifndef QUERN_REMOTING_STREAM_LISTENER_H_
#define QUERN_REMOTING_STREAM_LISTENER_H_

#include <functional>
#include <memory>
#include <optional>

#include "quern/remoting/byte_stream.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::remoting {

class StreamBacklog;

class StreamListener {
 public:
  explicit StreamListener(std::shared_ptr<StreamBacklog> backlog);  // for Streams
  StreamListener(StreamListener&&) noexcept = default;
  StreamListener& operator=(StreamListener&& other) noexcept;
  ~StreamListener() { Close(); }

  // Returns the oldest stream of the backlog. Suspends a handler; blocks a plain thread.
  //   DEADLINE_EXCEEDED  No stream has come within `timeout`.
  //   CANCELLED          The listener is closed, the node has stopped, or the actor was asked to stop.
  StatusOr<ByteStream> Accept(Duration timeout = Duration::max());

  // Frees the name, aborts the streams of the backlog and ends waiting calls. Accepted streams
  // continue. Idempotent.
  void Close();

  // For event loops, as ByteStream::TryRead() and WhenReadable().
  std::optional<StatusOr<ByteStream>> TryAccept();
  void WhenAcceptable(std::function<void()> wake);

 private:
  std::shared_ptr<StreamBacklog> backlog_;  // shared with the executor
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_STREAM_LISTENER_H_
