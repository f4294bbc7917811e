#include "connection/batch_encoder.h"

#include <bit>
#include <utility>

#include <absl/container/fixed_array.h>

#include "connection/wire_convert.h"
#include "frame/fields.h"

namespace quern::remoting {
namespace {

using wire::v1::Reply;
using wire::v1::UserBatch;
using User = wire::v1::UserMessage;

// Room for the fields that are added to a message here.
using Head = std::array<char, 6 * kFieldBytesMax>;

// The most that a frame has besides one message: its header, those fields, a declaration.
constexpr size_t kOverhead = 128 + limits::kTypeNameBytesMax;

[[gnu::noinline]] Status TooManyTypes(std::string_view type, size_t declared) {
  return absl::ResourceExhaustedError(
      "cannot send " + std::string(type) + ": the connection has reached its limit " +
      (declared >= limits::kTypesMax ? "of " + std::to_string(limits::kTypesMax) + " message types"
                                     : "for the names of fields"));
}

}  // namespace

uint64_t& BatchEncoder::NextSequence(FrameType type) {
  return sequences_[static_cast<size_t>(type) - static_cast<size_t>(FrameType::kUserBatch)];
}

// Begins another frame unless the current one has this type and room for so many bytes. Returns
// false if no frame has.
bool BatchEncoder::MakeRoom(FrameType type, size_t bytes) {
  bytes += kOverhead;
  if (writer_.IsIn(type) && writer_.frame_bytes() + bytes <= frame_bytes_max_) return true;
  if (bytes > frame_bytes_max_) return false;
  Head memory;
  FieldWriter head(memory.data());
  head.Varint(UserBatch::kViewVersionFieldNumber, *view_version_);
  head.Varint(UserBatch::kFirstSequenceFieldNumber, NextSequence(type));
  writer_.Begin(type, compress_);
  writer_.Append(head.written());
  return true;
}

[[gnu::noinline]] Status BatchEncoder::DoesNotFit(size_t bytes) const {
  return WithReason(absl::InvalidArgumentError("a message of " + std::to_string(bytes) +
                                               " bytes does not fit into the peer's frames of " +
                                               std::to_string(frame_bytes_max_) + " bytes"),
                    Reason::kMessageTooLarge);
}

// `fill` writes the fields of the message, and a few numbers around them. The body comes at the end, so that a
// large one need not be copied.
template <typename Fill>
void BatchEncoder::Append(FrameType type, uint32_t field, const EncodedMessage& message,
                          Fill fill) {
  constexpr size_t kShortBodyBytes = 64;
  absl::FixedArray<char, 2048> memory(kFieldBytesMax + sizeof(Head) + message.fields.size() +
                                      kShortBodyBytes);
  char* const contents = memory.data() + kFieldBytesMax;
  FieldWriter out(contents);
  fill(out);
  const size_t bytes = out.written().size() + message.body.size();
  const size_t head_bytes = bytes < 0x80 ? 2 : 2 + (std::bit_width(bytes) - 1) / 7;
  FieldWriter(contents - head_bytes).Length(field, bytes);
  ++NextSequence(type);
  std::string_view last = message.body;
  if (last.size() <= kShortBodyBytes) {
    out.Raw(last);
    last = {contents - head_bytes, head_bytes + bytes};
  } else {
    writer_.Append({contents - head_bytes, head_bytes + out.written().size()});
  }
  writer_.AppendLast(last);
}

// Returns the id of a type, or 0 if it is new.
uint32_t BatchEncoder::TypeOf(const EncodedMessage& message) {
  if (last_type_ != nullptr && last_type_->second.first == message.layouts &&
      IsSameText(last_type_->first, message.type_name)) {
    return last_type_->second.second;
  }
  for (auto [type, end] = types_.equal_range(message.type_name); type != end; ++type) {
    if (type->second.first != message.layouts) continue;
    last_type_ = &*type;
    return type->second.second;
  }
  return 0;
}

// Returns the id of the new type, or 0 if a limit is reached.
[[gnu::noinline]] uint32_t BatchEncoder::Declare(const EncodedMessage& message) {
  const size_t bytes = message.layouts == nullptr ? 0 : message.layouts->size();
  if (types_.size() >= limits::kTypesMax || layout_bytes_ + bytes > limits::kLayoutBytesMax ||
      !MakeRoom(FrameType::kUserBatch, bytes)) {
    return 0;
  }
  layout_bytes_ += bytes;
  const auto id = static_cast<uint32_t>(types_.size() + 1);
  types_.emplace(message.type_name, std::pair(message.layouts, id));
  UserBatch batch;
  wire::v1::TypeDeclaration* declaration = batch.add_types();
  declaration->set_name(std::string(message.type_name));
  declaration->set_id(id);
  if (bytes != 0) declaration->set_layouts(*message.layouts);
  writer_.Append(batch.SerializeAsString());
  return id;
}

Status BatchEncoder::AddUser(const EncodedMessage& message, Time now) {
  const size_t bytes = message.fields.size() + message.body.size();
  if (!MakeRoom(FrameType::kUserBatch, bytes)) return DoesNotFit(bytes);
  uint32_t type = TypeOf(message);
  if (type == 0) [[unlikely]] {
    type = Declare(message);
    // The layouts may have taken the room of the message.
    if (message.layouts != nullptr) MakeRoom(FrameType::kUserBatch, bytes);
  }
  if (type == 0) return TooManyTypes(message.type_name, types_.size());
  last_type_id_ = type;
  Append(FrameType::kUserBatch, UserBatch::kMessagesFieldNumber, message, [&](FieldWriter& out) {
    out.Varint(User::kRequestIdFieldNumber, message.request_id);
    out.Raw(message.fields);
    out.Varint(User::kTypeFieldNumber, type);
    out.Varint(User::kDeadlineRemainingUsFieldNumber, RemainingMicros(message.deadline, now));
    out.Fixed64(User::kFlowFieldNumber, message.flow);
    out.Varint(User::kTransferFieldNumber, message.transfer);
    out.Length(User::kBodyFieldNumber, message.body.size());
  });
  return absl::OkStatus();
}

bool BatchEncoder::AddRepeat(const EncodedMessage& tell) {
  if (!MakeRoom(FrameType::kUserBatch, tell.fields.size() + tell.body.size())) return false;
  Append(FrameType::kUserBatch, UserBatch::kMessagesFieldNumber, tell, [&](FieldWriter& out) {
    out.Raw(tell.fields);
    out.Varint(User::kTypeFieldNumber, last_type_id_);
    out.Fixed64(User::kFlowFieldNumber, tell.flow);
    out.Length(User::kBodyFieldNumber, tell.body.size());
  });
  return true;
}

Status BatchEncoder::AddReply(const EncodedMessage& reply) {
  const size_t bytes = reply.fields.size() + reply.body.size();
  if (!MakeRoom(FrameType::kReplyBatch, bytes)) return DoesNotFit(bytes);
  Append(FrameType::kReplyBatch, wire::v1::ReplyBatch::kRepliesFieldNumber, reply,
         [&](FieldWriter& out) {
           out.Raw(reply.fields);
           out.Varint(Reply::kRequestIdFieldNumber, reply.request_id);
           out.Varint(Reply::kTransferFieldNumber, reply.transfer);
           out.Length(Reply::kBodyFieldNumber, reply.body.size());
         });
  return absl::OkStatus();
}

void BatchEncoder::AddCancel(uint64_t request_id) {
  if (!MakeRoom(FrameType::kUserBatch, 0)) return;
  Head memory;
  FieldWriter out(memory.data());
  out.Varint(UserBatch::kCancelledFieldNumber, request_id);
  writer_.AppendLast(out.written());
}

Status BatchEncoder::Add(const wire::v1::SystemMessage& message) {
  const std::string bytes = message.SerializeAsString();
  if (!MakeRoom(FrameType::kSystemBatch, bytes.size())) return DoesNotFit(bytes.size());
  Append(FrameType::kSystemBatch, wire::v1::SystemBatch::kMessagesFieldNumber, {.body = bytes},
         [](FieldWriter&) {});
  return absl::OkStatus();
}

Status BatchEncoder::AddSystem(uint64_t request_id, SystemBody* body, Time deadline, Time now) {
  wire::v1::SystemMessage message;
  message.set_request_id(request_id);
  message.set_type(std::move(body->type));
  message.set_body(std::move(body->bytes));
  message.set_deadline_remaining_us(RemainingMicros(deadline, now));
  return Add(message);
}

Status BatchEncoder::AddSystemReply(uint64_t request_id, StatusOr<SystemBody>* reply) {
  wire::v1::SystemMessage message;
  message.set_request_id(request_id);
  message.set_is_reply(true);
  if (reply->ok()) {
    message.set_type(std::move((*reply)->type));
    message.set_body(std::move((*reply)->bytes));
  } else {
    ToWire(reply->status(), message.mutable_status());
  }
  return Add(message);
}

}  // namespace quern::remoting
