#include "connection/batch_decoder.h"

#include <utility>

#include "connection/wire_convert.h"
#include "frame/fields.h"
#include "quern/runtime/internal/reused_memory.h"

namespace quern::remoting {
namespace {

using wire::v1::UserBatch;

constexpr uint32_t kViewVersionTag = VarintTag(UserBatch::kViewVersionFieldNumber);
constexpr uint32_t kFirstSequenceTag = VarintTag(UserBatch::kFirstSequenceFieldNumber);
constexpr uint32_t kTypesTag = BytesTag(UserBatch::kTypesFieldNumber);
constexpr uint32_t kUserMessagesTag = BytesTag(UserBatch::kMessagesFieldNumber);
constexpr uint32_t kCancelledTag = VarintTag(UserBatch::kCancelledFieldNumber);
constexpr uint32_t kRepliesTag = BytesTag(wire::v1::ReplyBatch::kRepliesFieldNumber);
constexpr char kRequestIdTag = VarintTag(wire::v1::UserMessage::kRequestIdFieldNumber);
constexpr size_t kAheadBytesMax = 2048;

// An unknown field takes two bytes on the wire but many more in a generated class. The fields of a
// message are therefore counted before it is parsed.
bool HasFewFields(std::string_view bytes) {
  constexpr int kFieldsMax = 512;
  FieldReader in(bytes);
  for (int fields = 0; fields <= kFieldsMax; ++fields) {
    if (!in.Next()) return in.ok();
  }
  return false;
}

// Keeps an idle connection from holding the memory of a large body.
void ReleaseIfLarge(std::string* body) {
  if (body->capacity() > 2 * limits::kChunkBytes) std::string().swap(*body);
}

}  // namespace

// Asks have messages of their own, because a tell would free the strings of the call chain.
struct BatchDecoder::Ahead {
  size_t count = 0;
  std::array<UserMessage*, kReadAheadMax> messages{};
  std::array<Arrival, kReadAheadMax> arrivals{};
  std::array<UserMessage, kReadAheadMax> tells{};
  std::array<UserMessage, kReadAheadMax> asks{};
};

struct BatchDecoder::Batch {
  FrameType type;
  Time now;
  BatchSink& sink;
  FieldReader in;
  uint64_t view_version = 0;
  uint64_t first_sequence = 0;
  bool begun = false;
  bool forward = false;  // a message other than a reply has been read
  bool stopped = false;  // the sink has closed the connection
};

[[gnu::flatten]] CloseReason BatchDecoder::Read(FrameType type, std::string_view body, Time now,
                                                BatchSink& sink) {
  Batch batch{.type = type, .now = now, .sink = sink, .in = FieldReader(body)};
  const bool is_user = type == FrameType::kUserBatch;
  const uint32_t item_tag = is_user ? kUserMessagesTag : kRepliesTag;  // or of system messages
  FieldReader& in = batch.in;
  while (in.Next()) {
    const uint64_t tag = in.tag();
    if (tag == kViewVersionTag) batch.view_version = in.number();
    if (tag == kFirstSequenceTag) batch.first_sequence = in.number();
    if (tag != item_tag && (!is_user || (tag != kTypesTag && tag != kCancelledTag))) continue;
    CloseReason reason = batch.begun ? CloseReason::kNone : Begin(&batch);
    if (reason != CloseReason::kNone) return reason;
    if (tag == item_tag) {
      reason = ReadItem(&batch, in.bytes());
    } else if (tag == kTypesTag) {
      reason = ReadDeclaration(in.bytes());
    } else {
      batch.stopped = !sink.OnCancel(in.number());
    }
    if (reason != CloseReason::kNone || batch.stopped) return reason;
  }
  if (!in.ok()) return CloseReason::kMalformedFrame;
  return batch.begun ? CloseReason::kNone : Begin(&batch);
}

CloseReason BatchDecoder::Begin(Batch* batch) {
  batch->begun = true;
  uint64_t& next =
      sequences_[static_cast<size_t>(batch->type) - static_cast<size_t>(FrameType::kUserBatch)];
  if (batch->first_sequence != next) return CloseReason::kUnexpectedFrame;
  batch->sink.OnBatch(batch->view_version);
  return CloseReason::kNone;
}

CloseReason BatchDecoder::BeginForward(Batch* batch) {
  if (batch->forward) return CloseReason::kNone;
  batch->forward = true;
  return batch->sink.OnForward();
}

[[gnu::noinline]] CloseReason BatchDecoder::ReadDeclaration(std::string_view bytes) {
  wire::v1::TypeDeclaration declaration;
  if (!declaration.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
      !IsName(declaration.name(), limits::kTypeNameBytesMax) ||
      declaration.id() != types_.size() + 1) {
    return CloseReason::kMalformedFrame;
  }
  layout_bytes_ += declaration.layouts().size();
  if (types_.size() >= limits::kTypesMax || layout_bytes_ > limits::kLayoutBytesMax) {
    return CloseReason::kLimit;
  }
  types_.push_back(
      {std::move(*declaration.mutable_name()), std::move(*declaration.mutable_layouts())});
  return CloseReason::kNone;
}

CloseReason BatchDecoder::ReadItem(Batch* batch, std::string_view bytes) {
  ++sequences_[static_cast<size_t>(batch->type) - static_cast<size_t>(FrameType::kUserBatch)];
  if (batch->type == FrameType::kUserBatch) return ReadUser(batch, bytes);
  if (batch->type == FrameType::kReplyBatch) return ReadReply(batch, bytes);
  return ReadSystem(batch, bytes);
}

bool BatchDecoder::Parse(std::string_view bytes, Time now, Arrival* arrival, UserMessage* message) {
  if (!ReadEnvelope(bytes, now, arrival, message, &headers_) || arrival->type == 0 ||
      arrival->type > types_.size()) {
    return false;
  }
  Overwrite(types_[arrival->type - 1].name, &message->type_name);
  if (!CheckUserMessage(*message, limits::kFrameBytesMax).ok()) return false;
  if (headers_.empty() && arrival->request_id == 0) run_.Note(bytes, *arrival, *message);
  return true;
}

CloseReason BatchDecoder::ReadUser(Batch* batch, std::string_view bytes) {
  if (const CloseReason reason = BeginForward(batch); reason != CloseReason::kNone) return reason;
  UserMessage& message = bytes.starts_with(kRequestIdTag) ? ask_ : tell_;
  Arrival arrival;
  headers_.clear();
  const bool continues = run_.Read(bytes, &arrival, &message);
  if (!continues && !Parse(bytes, batch->now, &arrival, &message)) {
    return CloseReason::kMalformedFrame;
  }
  if (message.body.size() > limits::kFrameBytesMax) return CloseReason::kMalformedFrame;
  message.peer_layouts = types_[arrival.type - 1].layouts;
  if (continues && batch->sink.TakesGroups()) {
    ReadGroup(batch, arrival, message);
    return CloseReason::kNone;
  }
  const Status refusal = headers_.empty() ? absl::OkStatus() : MoveHeaders(message);
  if (refusal.ok() && !message.grain.kind.empty() && !batch->in.at_end() &&
      batch->sink.TakesGroups()) {
    ReadAhead(batch, arrival, message);
  } else {
    batch->stopped = !batch->sink.OnUser(arrival, message, refusal);
  }
  message.headers = {};
  ReleaseIfLarge(&message.body);
  return CloseReason::kNone;
}

[[gnu::noinline]] Status BatchDecoder::MoveHeaders(UserMessage& message) const {
  StatusOr<Headers> headers = Headers().With(headers_);
  if (!headers.ok()) return headers.status();
  message.headers = *std::move(headers);
  return absl::OkStatus();
}

bool BatchDecoder::TakeNext(Batch* batch, Ahead& ahead) {
  FieldReader next = batch->in;
  if (!next.Next() || next.tag() != kUserMessagesTag) return false;
  const std::string_view bytes = next.bytes();
  if (bytes.size() > kAheadBytesMax || run_.BodyOf(bytes).has_value()) return false;
  UserMessage& message = (bytes.starts_with(kRequestIdTag) ? ahead.asks : ahead.tells)[ahead.count];
  Arrival& arrival = ahead.arrivals[ahead.count] = {};
  if (!Parse(bytes, batch->now, &arrival, &message) || arrival.transfer != 0) return false;
  if (!headers_.empty() && !MoveHeaders(message).ok()) return false;
  message.peer_layouts = types_[arrival.type - 1].layouts;
  ahead.messages[ahead.count++] = &message;
  batch->in = next;
  return true;
}

// The messages have their own copies, because the connection may close, and free the frame, while they are delivered.
[[gnu::noinline, gnu::flatten]] void BatchDecoder::ReadAhead(Batch* batch, const Arrival& arrival,
                                                             UserMessage& first) {
  const quern::internal::Scratch<Ahead> ahead;
  ahead->arrivals[0] = arrival;
  ahead->messages[0] = &first;
  ahead->count = 1;
  while (ahead->count < kReadAheadMax && TakeNext(batch, *ahead)) {
  }
  const auto messages = std::span(ahead->messages).first(ahead->count);
  --sequences_[0];  // a message counts once the sink has it
  bool is_open = messages.size() == 1 || batch->sink.OnAhead(messages);
  for (size_t i = 0; i < messages.size(); ++i) {
    if (is_open) {
      ++sequences_[0];
      is_open = batch->sink.OnUser(ahead->arrivals[i], *messages[i], absl::OkStatus());
    }
    messages[i]->headers = {};
  }
  batch->stopped = !is_open;
}

[[gnu::noinline]] void BatchDecoder::ReadGroup(Batch* batch, const Arrival& arrival,
                                               UserMessage& first) {
  TellGroup group(run_, first.body, batch->in);
  sequences_[0] += group.tells().size() - 1;
  batch->stopped = !batch->sink.OnTells(arrival, first, group.tells());
  ReleaseIfLarge(&first.body);
}

CloseReason BatchDecoder::ReadReply(Batch* batch, std::string_view bytes) {
  Arrival arrival;
  if (!ReadEnvelope(bytes, &arrival, &reply_)) return CloseReason::kMalformedFrame;
  const GrainId& sender = reply_.sender.grain;
  if (!sender.kind.empty() && !sender.Validate().ok()) return CloseReason::kMalformedFrame;
  batch->stopped = !batch->sink.OnReply(arrival, reply_);
  ReleaseIfLarge(&reply_.body);
  return CloseReason::kNone;
}

[[gnu::noinline]] CloseReason BatchDecoder::ReadSystem(Batch* batch, std::string_view bytes) {
  wire::v1::SystemMessage message;
  if (!HasFewFields(bytes) ||
      !message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return CloseReason::kMalformedFrame;
  }
  const uint64_t id = message.request_id();
  if (message.is_reply() && message.has_status()) {
    batch->stopped = !batch->sink.OnSystemReply(id, StatusFromWire(message.status()));
    return CloseReason::kNone;
  }
  SystemBody body;
  body.type = std::move(*message.mutable_type());
  body.bytes.swap(*message.mutable_body());
  if (!CheckSystemBody(body).ok()) return CloseReason::kMalformedFrame;
  if (message.is_reply()) {
    batch->stopped = !batch->sink.OnSystemReply(id, std::move(body));
  } else {
    if (const CloseReason reason = BeginForward(batch); reason != CloseReason::kNone) return reason;
    const Time deadline = DeadlineFromMicros(message.deadline_remaining_us(), batch->now);
    batch->stopped = !batch->sink.OnSystem(id, std::move(body), deadline);
  }
  return CloseReason::kNone;
}

}  // namespace quern::remoting
