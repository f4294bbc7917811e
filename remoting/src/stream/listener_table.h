// The listeners of a process by name, and the streams that wait for each of them. Thread-safe.

#ifndef QUERN_REMOTING_SRC_STREAM_LISTENER_TABLE_H_
#define QUERN_REMOTING_SRC_STREAM_LISTENER_TABLE_H_

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/fifo.h"
#include "base/short_lock.h"
#include "stream/stream_pipe.h"
#include "stream/stream_protocol.h"

namespace quern::remoting {

class StreamBacklog {
 public:
  StreamBacklog(std::shared_ptr<StreamContext> context, std::string name, StreamOptions options);

  // Queues a new stream, and returns its pipe.
  //   NOT_FOUND           The listener is closed.
  //   RESOURCE_EXHAUSTED  The backlog is full.
  StatusOr<std::shared_ptr<StreamPipe>> Admit(const StreamRequest& request, const StreamEnds& ends);

  // See StreamListener. Each waiting caller has a `key` of its own.
  StatusOr<ByteStream> Accept(Duration timeout);
  std::optional<StatusOr<ByteStream>> TryAccept();
  void WhenAcceptable(const void* key, StreamContext::Wake wake);
  void Close();
  bool closed() const;

 private:
  void WakeIfAcceptable();

  const std::shared_ptr<StreamContext> context_;
  const std::string name_;
  const StreamOptions options_;
  mutable ShortLock lock_;
  Fifo<std::shared_ptr<StreamPipe>> pipes_ ABSL_GUARDED_BY(lock_);
  std::map<const void*, StreamContext::Wake> waiting_ ABSL_GUARDED_BY(lock_);
  bool closed_ ABSL_GUARDED_BY(lock_) = false;
};

class ListenerTable {
 public:
  // Fails as Streams::Listen().
  Status Add(const std::string& name, std::shared_ptr<StreamBacklog> backlog);

  // Calls StreamBacklog::Admit() of the listener that the request names.
  StatusOr<std::shared_ptr<StreamPipe>> Admit(const StreamRequest& request, const StreamEnds& ends);

  void Close();

 private:
  using Backlogs = std::map<std::string, std::shared_ptr<StreamBacklog>>;

  ShortLock lock_;
  Backlogs backlogs_ ABSL_GUARDED_BY(lock_);  // closed ones stay until the next Add()
  bool closed_ ABSL_GUARDED_BY(lock_) = false;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_STREAM_LISTENER_TABLE_H_
