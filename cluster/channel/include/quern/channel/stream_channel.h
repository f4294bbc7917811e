// A channel of byte streams carries data of any size in bounded memory. The sender begins a stream,
// the channel chooses a receiver that is waiting for one, and the bytes flow on a connection of their
// own, so they do not delay other channels.
//
//   auto writer = files.Begin({.label = "flights.csv", .size = data.size()});
//   if (!writer.ok()) return writer.status();
//   if (quern::Status written = writer->Write(data); !written.ok()) return written;
//   return writer->Finish();
//
// Senders and receivers are thread-safe, and their Gossip must outlive them. A writer or reader has
// one owner. "Waits" means that a call suspends the handler of an actor, and blocks a plain thread.

#ifndef QUERN_CHANNEL_STREAM_CHANNEL_H_
#define QUERN_CHANNEL_STREAM_CHANNEL_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "quern/channel/receiver.h"
#include "quern/channel/sender.h"
#include "quern/remoting/byte_stream.h"

namespace quern {

class Channels;
namespace gossip {
class Gossip;
}

// The description of one stream.
struct StreamHead {
  std::string label{};             // for the program, such as the name of a file
  std::optional<uint64_t> size{};  // in bytes; both ends enforce it
};

namespace channel {

// The value that announces a stream. The receiver fetches the bytes from the member.
struct StreamOffer {
  static constexpr std::string_view kQuernName = "quern.ByteStream";
  std::string member;
  uint64_t number = 0;
  StreamHead head;
};

}  // namespace channel

// The writing end of one stream. If it is destroyed before Finish(), the reader gets ABORTED.
class StreamWriter {
 public:
  // Writes all bytes. Waits while the reader is behind. Fails as remoting::ByteStream, or with:
  //   INVALID_ARGUMENT  The stream would be longer than declared. It is aborted.
  Status Write(std::string_view bytes);

  // Ends the stream, and waits until the reader has read every byte. Fails as Write(), also if the
  // stream is shorter than declared.
  Status Finish();

  // Returns the name of the reader's node.
  const std::string& node() const { return node_; }
  // Returns the stream below, for its deadlines and Abort().
  remoting::ByteStream& stream() { return stream_; }

 private:
  friend class StreamSender;

  StreamWriter(remoting::ByteStream stream, std::optional<uint64_t> size, std::string node)
      : stream_(std::move(stream)), size_(size), node_(std::move(node)) {}
  Status Refuse(uint64_t bytes);

  remoting::ByteStream stream_;
  std::optional<uint64_t> size_;
  std::string node_;
  uint64_t written_ = 0;
};

// The reading end of one stream.
class StreamReader {
 public:
  const StreamHead& head() const { return head_; }

  // Reads at least one byte, and returns the number. Returns 0 at the end of a complete stream, and
  // for an empty buffer. Waits. Fails as remoting::ByteStream, and in particular with:
  //   ABORTED    The stream was cut: its writer has given up, or the connection was lost.
  //   DATA_LOSS  It is longer or shorter than declared.
  StatusOr<size_t> ReadSome(std::span<char> buffer);

  // Returns the stream below, for its deadlines and Abort().
  remoting::ByteStream& stream() { return stream_; }

 private:
  friend class StreamReceiver;

  StreamReader(remoting::ByteStream stream, StreamHead head)
      : stream_(std::move(stream)), head_(std::move(head)) {}

  remoting::ByteStream stream_;
  StreamHead head_;
  uint64_t read_ = 0;
  Status failure_;
};

class StreamSender {
 public:
  // Opens the sending end. `channels` must be attached to `gossip`. Fails as Channels::Send(), or with:
  //   INVALID_ARGUMENT  The options ask for a broadcast, or for more than at most once.
  static StatusOr<StreamSender> Open(Channels& channels, gossip::Gossip& gossip,
                                     std::string_view name, const SendOptions& options = {});

  // Waits until a receiver has taken the stream. Fails as Receipt::status(), or with:
  //   UNAVAILABLE  The receiver has not fetched the stream.
  StatusOr<StreamWriter> Begin(StreamHead head = {}, const SendCall& call = {}) const;

  // Closes this end as Sender::Close() does. Streams that have begun continue.
  Status Close(const Status& reason = {}) const { return offers_.Close(reason); }

 private:
  StreamSender(gossip::Gossip& gossip, Sender<channel::StreamOffer> offers)
      : gossip_(&gossip), offers_(std::move(offers)) {}

  gossip::Gossip* gossip_;
  Sender<channel::StreamOffer> offers_;
};

class StreamReceiver {
 public:
  // Opens a receiving end. `channels` must be attached to `gossip`. Fails as Channels::Receive().
  // There is no buffer: a stream begins when Receive() waits for it.
  static StatusOr<StreamReceiver> Open(Channels& channels, gossip::Gossip& gossip,
                                       std::string_view name, bool stay_open = false);

  // Waits for the next stream. Fails as Receiver::Receive(), or with:
  //   ABORTED  The sender has given up or failed before the stream began. Later streams may come.
  StatusOr<StreamReader> Receive(Duration timeout = Duration::max()) const;

  // Closes this end as Receiver::Close() does. Streams that have begun continue.
  void Close(const Status& reason = {}) const { offers_.Close(reason); }

 private:
  StreamReceiver(gossip::Gossip& gossip, Receiver<channel::StreamOffer> offers)
      : gossip_(&gossip), offers_(std::move(offers)) {}

  gossip::Gossip* gossip_;
  Receiver<channel::StreamOffer> offers_;
};

}  // namespace quern

#endif  // QUERN_CHANNEL_STREAM_CHANNEL_H_
