// Decodes batch frames message by message, so that a frame never makes us hold more than one
// large decoded message and a few small ones.
//
//   BatchDecoder decoder;
//   CloseReason reason = decoder.Read(FrameType::kUserBatch, body, now, sink);
//
// Knows the message types that the peer has declared on this connection; a message of another type
// is not parsed. No I/O. Used by one owner. Any result but kNone is final.

#ifndef QUERN_REMOTING_SRC_CONNECTION_BATCH_DECODER_H_
#define QUERN_REMOTING_SRC_CONNECTION_BATCH_DECODER_H_

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "connection/envelope.h"
#include "connection/tell_run.h"
#include "frame/frame.h"
#include "quern/remoting/network.h"
#include "quern/wire/v1/wire.pb.h"

namespace quern::remoting {

// Receives the decoded messages.
class BatchSink {
 public:
  virtual ~BatchSink() = default;

  // Called before the first message of a batch.
  virtual void OnBatch(uint64_t view_version) = 0;

  // Called before the first message of a batch that is not a reply. Returns kStaleGeneration if
  // messages have already arrived on a newer connection of this lane: delivering older ones now
  // would break their order. Replies have no order and are accepted on any connection.
  virtual CloseReason OnForward() = 0;

  // Each of these returns false to stop decoding, because the connection was closed. A message or
  // reply is valid during the call, and may be changed. If `refusal` is not OK, the headers of the
  // message break a rule.
  virtual bool OnUser(const Arrival& arrival, UserMessage& message, const Status& refusal) = 0;
  // If TakesGroups(), this replaces OnUser() for tells that differ from `message` only in their bodies.
  virtual bool TakesGroups() const { return false; }
  virtual bool OnTells(const Arrival&, UserMessage& /*message*/, std::span<GroupedTell>) {
    return false;
  }
  // If TakesGroups(), this shows messages before OnUser() gets them.
  virtual bool OnAhead(std::span<const UserMessage* const> /*messages*/) { return true; }
  // Called when the peer no longer wants the reply to an earlier request, which may be unknown.
  virtual bool OnCancel(uint64_t request_id) = 0;
  virtual bool OnReply(const Arrival& arrival, UserReply& reply) = 0;
  virtual bool OnSystem(uint64_t request_id, SystemBody body, Time deadline) = 0;
  virtual bool OnSystemReply(uint64_t request_id, StatusOr<SystemBody> reply) = 0;
};

class BatchDecoder {
 public:
  // Decodes one batch and passes its messages to `sink`.
  //   kMalformedFrame   The frame does not parse.
  //   kUnexpectedFrame  Its sequence number is not the next one.
  //   kLimit            Too many message types or layouts were declared.
  //   any other         The reason returned by the sink.
  CloseReason Read(FrameType type, std::string_view body, Time now, BatchSink& sink);

  // Returns the number of user messages so far, including those that the sink has now.
  uint64_t user_messages() const { return sequences_[0]; }

 private:
  struct Batch;
  struct Ahead;
  struct DeclaredType {
    std::string name;
    std::string layouts;
  };

  CloseReason Begin(Batch* batch);
  CloseReason BeginForward(Batch* batch);
  CloseReason ReadDeclaration(std::string_view bytes);
  CloseReason ReadItem(Batch* batch, std::string_view bytes);
  CloseReason ReadUser(Batch* batch, std::string_view bytes);
  void ReadGroup(Batch* batch, const Arrival& arrival, UserMessage& first);
  // Delivers `first` and the small messages that follow it.
  void ReadAhead(Batch* batch, const Arrival& arrival, UserMessage& first);
  // Decodes the next field into `ahead`. Returns false, and leaves it to Read(), unless it is a small and valid message.
  bool TakeNext(Batch* batch, Ahead& ahead);
  // Gives `headers_` to the message, or returns the rule that they break.
  Status MoveHeaders(UserMessage& message) const;
  // Returns false if the message is malformed. Its headers are left in `headers_`.
  bool Parse(std::string_view bytes, Time now, Arrival* arrival, UserMessage* message);
  CloseReason ReadReply(Batch* batch, std::string_view bytes);
  CloseReason ReadSystem(Batch* batch, std::string_view bytes);

  std::vector<DeclaredType> types_;  // index: type id - 1
  size_t layout_bytes_ = 0;
  std::array<uint64_t, 3> sequences_{};
  // These are reused to avoid allocations. Asks have a message of their own, because a tell would
  // free the strings of the call chain.
  UserMessage tell_;
  UserMessage ask_;
  UserReply reply_;
  ReceivedRun run_;
  std::vector<Header> headers_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_CONNECTION_BATCH_DECODER_H_
