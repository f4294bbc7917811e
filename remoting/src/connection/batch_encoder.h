// Encodes messages into batch frames, in the order of the calls.
//
//   BatchEncoder encoder(writer, local.view_version);
//   encoder.AddUser(message, now).IgnoreError();
//   encoder.AddReply(reply).IgnoreError();
//   writer.Flush();   // one write
//
// Numbers the messages of each kind, and declares each message type before its first use. No I/O.
// Used by one owner.

#ifndef QUERN_REMOTING_SRC_CONNECTION_BATCH_ENCODER_H_
#define QUERN_REMOTING_SRC_CONNECTION_BATCH_ENCODER_H_

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "connection/envelope.h"
#include "connection/frame_writer.h"
#include "quern/remoting/network.h"
#include "quern/wire/v1/wire.pb.h"

namespace quern::remoting {

class BatchEncoder {
 public:
  // `view_version` is read whenever a batch begins. Both must outlive the encoder.
  BatchEncoder(FrameWriter& writer, const uint64_t& view_version)
      : writer_(writer), view_version_(&view_version) {}

  void set_view_version(const uint64_t& view_version) { view_version_ = &view_version; }
  void set_frame_bytes_max(uint32_t bytes) { frame_bytes_max_ = bytes; }
  void set_compress(bool compress) { compress_ = compress; }
  bool compress() const { return compress_; }

  // Add a message. The last two move the strings out of it. On failure nothing is added.
  //   INVALID_ARGUMENT    The message is too large for the peer's frames.
  //   RESOURCE_EXHAUSTED  No more message types or layouts can be declared.
  Status AddUser(const EncodedMessage& message, Time now);
  Status AddReply(const EncodedMessage& reply);
  Status AddSystem(uint64_t request_id, SystemBody* body, Time deadline, Time now);
  Status AddSystemReply(uint64_t request_id, StatusOr<SystemBody>* reply);

  // Acts as AddUser() for a tell without a deadline that has the type of the last message. Returns false if it is
  // too large.
  bool AddRepeat(const EncodedMessage& tell);

  // Says that the reply to a request, which was added before, is no longer wanted.
  void AddCancel(uint64_t request_id);

  // Returns the number of user messages that were added.
  uint64_t user_messages() const { return sequences_[0]; }

 private:
  // The name and the layouts of a type, and its id, from 1. A message has other layouts in a protocol
  // where it has another reply.
  using Types = std::multimap<std::string, std::pair<const std::string*, uint32_t>, std::less<>>;

  Status Add(const wire::v1::SystemMessage& message);
  bool MakeRoom(FrameType type, size_t bytes);
  Status DoesNotFit(size_t bytes) const;
  template <typename Fill>
  void Append(FrameType type, uint32_t field, const EncodedMessage& message, Fill fill);
  uint32_t TypeOf(const EncodedMessage& message);
  uint32_t Declare(const EncodedMessage& message);
  uint64_t& NextSequence(FrameType type);

  FrameWriter& writer_;
  const uint64_t* view_version_;
  uint32_t frame_bytes_max_ = limits::kFrameBytesMax;
  bool compress_ = false;
  std::array<uint64_t, 3> sequences_{};
  Types types_;
  const Types::value_type* last_type_ = nullptr;
  uint32_t last_type_id_ = 0;
  size_t layout_bytes_ = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_CONNECTION_BATCH_ENCODER_H_
