#include "connection/envelope.h"

#include <string>

#include "connection/status_limits.h"
#include "connection/wire_convert.h"
#include "frame/fields.h"
#include "quern/support/cause.h"

namespace quern::remoting {
namespace {

using User = wire::v1::UserMessage;
using wire::v1::GrainIdentity;
using wire::v1::Reply;
using Stamp = wire::v1::SenderStamp;
using WireEpoch = wire::v1::Epoch;
using WireHeader = wire::v1::Header;

constexpr std::string_view kTraceparent = "traceparent";
constexpr size_t kSingleFieldsMax = 24;   // the fields that are not repeated, nested ones included
constexpr size_t kHeaderFieldsMax = 512;  // far above what Headers allows

size_t BytesOf(const GrainId& id) { return id.kind.size() + id.key.size(); }

size_t UpperBound(const UserMessage& message) {
  size_t bytes = kSingleFieldsMax * kFieldBytesMax + BytesOf(message.grain) +
                 message.actor_path.size() + BytesOf(message.sender.grain);
  for (const std::string& path : message.call_chain) bytes += kFieldBytesMax + path.size();
  if (message.headers.empty()) return bytes;
  for (const Header& header : message.headers) {
    bytes += 3 * kFieldBytesMax + header.name.size() + header.value.size();
  }
  return bytes;
}

size_t UpperBound(const UserReply& reply) {
  const size_t bytes = kSingleFieldsMax * kFieldBytesMax + BytesOf(reply.sender.grain);
  if (reply.status.ok()) return bytes;
  return bytes + limits::kStatusMessageBytesMax + ReasonName(ReasonOf(reply.status)).size() +
         (limits::kStatusPayloadsMax + 1) * 3 * kFieldBytesMax + limits::kStatusPayloadBytesMax +
         sizeof(quern::internal::kCausePayload) + support::kWireCausesBytesMax;
}

void Put(FieldWriter& out, uint32_t field, const GrainId& id) {
  if (id.kind.empty()) return;
  out.Message(field, [&] {
    out.Bytes(GrainIdentity::kKindFieldNumber, id.kind);
    out.Bytes(GrainIdentity::kKeyFieldNumber, id.key);
  });
}

void Put(FieldWriter& out, uint32_t field, const Epoch& epoch) {
  if (epoch.IsZero()) return;
  out.Message(field, [&] {
    out.Varint(WireEpoch::kHomeTermFieldNumber, epoch.home_term);
    out.Varint(WireEpoch::kIncarnationFieldNumber, epoch.incarnation);
    out.Varint(WireEpoch::kViewVersionFieldNumber, epoch.view_version);
    out.Varint(WireEpoch::kCounterFieldNumber, epoch.counter);
  });
}

void Put(FieldWriter& out, uint32_t field, const SenderStamp& sender) {
  if (sender.actor_id == 0 && sender.grain.kind.empty() && sender.epoch.IsZero()) return;
  out.Message(field, [&] {
    Put(out, Stamp::kGrainFieldNumber, sender.grain);
    Put(out, Stamp::kEpochFieldNumber, sender.epoch);
    out.Varint(Stamp::kActorIdFieldNumber, sender.actor_id);
  });
}

void Put(FieldWriter& out, const Header& header) {
  if (header.name == kTraceparent) return out.Bytes(User::kTraceparentFieldNumber, header.value);
  out.Message(User::kHeadersFieldNumber, [&] {
    out.Bytes(WireHeader::kNameFieldNumber, header.name);
    out.Bytes(WireHeader::kValueFieldNumber, header.value);
  });
}

// The texts of an envelope are collected first. Its strings then mostly keep their sizes.
struct GrainText {
  void CopyTo(GrainId* id) const {
    if (kind.empty() && id->kind.empty() && id->key.empty()) return;
    Overwrite(kind, &id->kind);
    Overwrite(key, &id->key);
  }

  std::string_view kind;
  std::string_view key;
};

// An empty kind means "not a grain" in this process, so a peer must not send one.
[[gnu::noinline, gnu::flatten]] bool Read(std::string_view bytes, GrainText* out) {
  constexpr uint8_t kKind = BytesTag(GrainIdentity::kKindFieldNumber);
  constexpr uint8_t kKey = BytesTag(GrainIdentity::kKeyFieldNumber);
  FieldReader in(bytes);
  const auto read = [&](uint64_t tag) {
    if (tag == kKind) out->kind = in.bytes();
    if (tag == kKey) out->key = in.bytes();
    return true;
  };
  return in.ReadAll<kKind, kKey>(read) && !out->kind.empty();
}

[[gnu::noinline, gnu::flatten]] bool Read(std::string_view bytes, Epoch* out) {
  constexpr uint8_t kTerm = VarintTag(WireEpoch::kHomeTermFieldNumber);
  constexpr uint8_t kIncarnation = VarintTag(WireEpoch::kIncarnationFieldNumber);
  constexpr uint8_t kView = VarintTag(WireEpoch::kViewVersionFieldNumber);
  constexpr uint8_t kCounter = VarintTag(WireEpoch::kCounterFieldNumber);
  FieldReader in(bytes);
  return in.ReadAll<kTerm, kIncarnation, kView, kCounter>([&](uint64_t tag) {
    if (tag == kTerm) out->home_term = in.number();
    if (tag == kIncarnation) out->incarnation = in.number();
    if (tag == kView) out->view_version = in.number();
    if (tag == kCounter) out->counter = in.number();
    return true;
  });
}

[[gnu::noinline, gnu::flatten]] bool Read(std::string_view bytes, GrainText* grain,
                                          SenderStamp* out) {
  constexpr uint8_t kGrain = BytesTag(Stamp::kGrainFieldNumber);
  constexpr uint8_t kEpoch = BytesTag(Stamp::kEpochFieldNumber);
  constexpr uint8_t kActor = VarintTag(Stamp::kActorIdFieldNumber);
  FieldReader in(bytes);
  return in.ReadAll<kGrain, kEpoch, kActor>([&](uint64_t tag) {
    if (tag == kGrain) return Read(in.bytes(), grain);
    if (tag == kEpoch) return Read(in.bytes(), &out->epoch);
    if (tag == kActor) out->actor_id = in.number();
    return true;
  });
}

bool Read(std::string_view bytes, Header* out) {
  FieldReader in(bytes);
  while (in.Next()) {
    if (in.tag() == BytesTag(WireHeader::kNameFieldNumber)) out->name = in.bytes();
    if (in.tag() == BytesTag(WireHeader::kValueFieldNumber)) out->value = in.bytes();
  }
  return in.ok();
}

[[gnu::noinline]] bool Read(std::string_view bytes, Status* out) {
  wire::v1::WireStatus status;
  if (!status.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return false;
  *out = StatusFromWire(status);
  return true;
}

[[gnu::noinline]] bool ReadHeader(uint64_t tag, std::string_view bytes,
                                  std::vector<Header>* headers) {
  if (headers->size() >= kHeaderFieldsMax) return false;
  if (tag == BytesTag(User::kHeadersFieldNumber)) return Read(bytes, &headers->emplace_back());
  headers->insert(headers->begin(), {kTraceparent, bytes});
  return true;
}

[[gnu::noinline]] void Resize(std::vector<std::string>* askers, size_t size) {
  askers->resize(size);
}

[[gnu::noinline]] std::string Encoded(const Status& status) {
  wire::v1::WireStatus wire;
  ToWire(status, &wire);
  return wire.SerializeAsString();
}

// Reads the fields of one UserMessage.
struct UserFields {
  bool Take(uint64_t tag) {
    switch (tag) {
      case VarintTag(User::kRequestIdFieldNumber):
        arrival.request_id = in.number();
        return true;
      case VarintTag(User::kTypeFieldNumber):
        arrival.type = in.number();
        return true;
      case Fixed64Tag(User::kFlowFieldNumber):
        arrival.flow = in.number();
        return true;
      case VarintTag(User::kTransferFieldNumber):
        arrival.transfer = in.number();
        return true;
      case BytesTag(User::kGrainFieldNumber):
        return Read(in.bytes(), &grain);
      case BytesTag(User::kActorPathFieldNumber):
        actor_path = in.bytes();
        return true;
      case BytesTag(User::kBodyFieldNumber):
        body = in.bytes();
        arrival.ends_with_body = in.at_end();
        return true;
      case VarintTag(User::kDeadlineRemainingUsFieldNumber):
        remaining_us = in.number();
        return true;
      case BytesTag(User::kSenderFieldNumber):
        return Read(in.bytes(), &sender, &out.sender);
      case BytesTag(User::kTargetEpochFieldNumber):
        return Read(in.bytes(), &out.target_epoch);
      case BytesTag(User::kCallChainFieldNumber):
        if (askers == out.call_chain.size()) Resize(&out.call_chain, askers + 1);
        Overwrite(in.bytes(), &out.call_chain[askers++]);
        return askers <= limits::kCallChainMax;
      case BytesTag(User::kTraceparentFieldNumber):
      case BytesTag(User::kHeadersFieldNumber):
        return ReadHeader(tag, in.bytes(), &headers);
      case VarintTag(User::kCompressionFieldNumber):
      case VarintTag(User::kUncompressedBytesFieldNumber):
        return in.number() == 0;
      default:
        return true;
    }
  }

  FieldReader in;
  Arrival& arrival;
  UserMessage& out;
  std::vector<Header>& headers;
  GrainText& grain;  // these two lie outside, so that all other fields can stay in registers
  GrainText& sender;
  std::string_view actor_path{};
  std::string_view body{};
  uint64_t remaining_us = 0;
  size_t askers = 0;
};

}  // namespace

[[gnu::noinline, gnu::flatten]] EnvelopeFields::EnvelopeFields(const UserMessage& message)
    : memory_(UpperBound(message)) {
  FieldWriter out(memory_.data());
  if (message.grain.kind.empty()) out.Bytes(User::kActorPathFieldNumber, message.actor_path);
  Put(out, User::kGrainFieldNumber, message.grain);
  Put(out, User::kSenderFieldNumber, message.sender);
  Put(out, User::kTargetEpochFieldNumber, message.target_epoch);
  for (const std::string& path : message.call_chain) out.Bytes(User::kCallChainFieldNumber, path);
  if (!message.headers.empty()) {
    for (const Header& header : message.headers) Put(out, header);
  }
  bytes_ = out.written();
}

[[gnu::noinline, gnu::flatten]] EnvelopeFields::EnvelopeFields(const UserReply& reply)
    : memory_(UpperBound(reply)) {
  FieldWriter out(memory_.data());
  if (!reply.status.ok()) out.Bytes(Reply::kStatusFieldNumber, Encoded(reply.status));
  Put(out, Reply::kSenderFieldNumber, reply.sender);
  bytes_ = out.written();
}

[[gnu::noinline, gnu::flatten]] bool ReadEnvelope(std::string_view bytes, Time now,
                                                  Arrival* arrival, UserMessage* out,
                                                  std::vector<Header>* headers) {
  out->target_epoch = {};
  out->sender.epoch = {};
  out->sender.actor_id = 0;
  headers->clear();
  GrainText grain;
  GrainText sender;
  UserFields fields{FieldReader(bytes), *arrival, *out, *headers, grain, sender};
  const bool ok =
      fields.in.ReadAll<VarintTag(User::kRequestIdFieldNumber),
                        BytesTag(User::kActorPathFieldNumber), BytesTag(User::kGrainFieldNumber),
                        BytesTag(User::kSenderFieldNumber), BytesTag(User::kTargetEpochFieldNumber),
                        BytesTag(User::kCallChainFieldNumber), VarintTag(User::kTypeFieldNumber),
                        VarintTag(User::kDeadlineRemainingUsFieldNumber),
                        Fixed64Tag(User::kFlowFieldNumber), BytesTag(User::kBodyFieldNumber)>(
          [&fields](uint64_t tag) { return fields.Take(tag); });
  if (!ok) return false;
  grain.CopyTo(&out->grain);
  sender.CopyTo(&out->sender.grain);
  Overwrite(fields.actor_path, &out->actor_path);
  Overwrite(fields.body, &out->body);
  out->deadline = DeadlineFromMicros(fields.remaining_us, now);
  if (out->call_chain.size() != fields.askers) Resize(&out->call_chain, fields.askers);
  return grain.kind.empty() || fields.actor_path.empty();
}

[[gnu::flatten]] bool ReadEnvelope(std::string_view bytes, Arrival* arrival, UserReply* out) {
  constexpr uint8_t kSender = BytesTag(Reply::kSenderFieldNumber);
  constexpr uint8_t kRequest = VarintTag(Reply::kRequestIdFieldNumber);
  constexpr uint8_t kBody = BytesTag(Reply::kBodyFieldNumber);
  out->sender.epoch = {};
  out->sender.actor_id = 0;
  out->status = absl::OkStatus();
  out->from_peer = true;
  GrainText sender;
  std::string_view body;
  FieldReader in(bytes);
  const bool ok = in.ReadAll<kSender, kRequest, kBody>([&](uint64_t tag) {
    if (tag == kSender) return Read(in.bytes(), &sender, &out->sender);
    if (tag == BytesTag(Reply::kStatusFieldNumber)) return Read(in.bytes(), &out->status);
    if (tag == kRequest) arrival->request_id = in.number();
    if (tag == kBody) body = in.bytes();
    if (tag == VarintTag(Reply::kTransferFieldNumber)) arrival->transfer = in.number();
    const bool must_be_zero = tag == VarintTag(Reply::kCompressionFieldNumber) ||
                              tag == VarintTag(Reply::kUncompressedBytesFieldNumber);
    return !must_be_zero || in.number() == 0;
  });
  sender.CopyTo(&out->sender.grain);
  Overwrite(body, &out->body);
  return ok;
}

}  // namespace quern::remoting
