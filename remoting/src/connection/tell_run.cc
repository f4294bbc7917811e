#include "connection/tell_run.h"

#include <atomic>
#include <utility>

#include "quern/wire/v1/wire.pb.h"

namespace quern::remoting {
namespace {

constexpr char kBodyTag = BytesTag(wire::v1::UserMessage::kBodyFieldNumber);
constexpr size_t kRunHeadBytesMax = 1024;

void CopyRunFields(const UserMessage& from, UserMessage* to) {
  Overwrite(from.grain.kind, &to->grain.kind);
  Overwrite(from.grain.key, &to->grain.key);
  Overwrite(from.actor_path, &to->actor_path);
  Overwrite(from.type_name, &to->type_name);
  Overwrite(from.sender.grain.kind, &to->sender.grain.kind);
  Overwrite(from.sender.grain.key, &to->sender.grain.key);
  to->sender.epoch = from.sender.epoch;
  to->sender.actor_id = from.sender.actor_id;
  to->target_epoch = from.target_epoch;
}

bool HasOnlyRunFields(const UserMessage& message) {
  return message.headers.empty() && message.call_chain.empty();
}

}  // namespace

const PreparedFields* SentRun::Find(const UserMessage& message) const {
  const SenderStamp& sender = message.sender;
  const bool continues = sender.actor_id == first_.sender.actor_id &&
                         IsSameBytes(message.target_epoch, first_.target_epoch) &&
                         IsSameText(message.actor_path, first_.actor_path) &&
                         IsSameText(message.grain.key, first_.grain.key) &&
                         IsSameText(message.grain.kind, first_.grain.kind) &&
                         IsSameText(message.type_name, first_.type_name) &&
                         IsSameBytes(sender.epoch, first_.sender.epoch) &&
                         IsSameText(sender.grain.key, first_.sender.grain.key) &&
                         IsSameText(sender.grain.kind, first_.sender.grain.kind);
  return continues && !bytes_.empty() && HasOnlyRunFields(message) ? &fields_ : nullptr;
}

[[gnu::noinline]] void SentRun::Note(const UserMessage& message, const PreparedFields& fields) {
  if (std::exchange(last_pair_, fields.pair) != fields.pair || !HasOnlyRunFields(message)) return;
  CopyRunFields(message, &first_);
  Overwrite(fields.bytes, &bytes_);
  fields_ = {bytes_, fields.receiver, fields.pair, NextRun()};
}

// Threads take their numbers in ranges, so that short runs do not contend for the counter.
uint64_t SentRun::NextRun() const {
  constexpr uint64_t kRange = 1U << 16;
  static std::atomic<uint64_t> taken = 0;
  return 1 + (fields_.run % kRange != 0 ? fields_.run
                                        : taken.fetch_add(kRange, std::memory_order_relaxed));
}

std::optional<std::string_view> ReceivedRun::BodyOf(std::string_view bytes) const {
  if (head_.empty() || !IsSameText(bytes.substr(0, head_.size()), head_)) return std::nullopt;
  bytes.remove_prefix(head_.size() - 1);
  FieldReader body(bytes);
  if (!body.Next() || !body.at_end()) return std::nullopt;
  return body.bytes();
}

bool ReceivedRun::Read(std::string_view bytes, Arrival* arrival, UserMessage* out) const {
  const std::optional<std::string_view> body = BodyOf(bytes);
  if (!body.has_value()) return false;
  *arrival = arrival_;
  CopyRunFields(first_, out);  // a handler may have changed them
  Overwrite(*body, &out->body);
  out->deadline = kNever;
  out->call_chain.clear();
  return true;
}

[[gnu::noinline]] void ReceivedRun::Note(std::string_view bytes, const Arrival& arrival,
                                         const UserMessage& message) {
  if (std::exchange(last_flow_, arrival.flow) != arrival.flow || !arrival.ends_with_body ||
      arrival.request_id != 0 || arrival.transfer != 0 || message.deadline != kNever ||
      !HasOnlyRunFields(message)) {
    return;
  }
  // The length of the body is a varint. Only its last byte, and that of the tag, are below 0x80.
  bytes.remove_suffix(message.body.size() + 1);
  while ((bytes.back() & 0x80) != 0) bytes.remove_suffix(1);
  if (bytes.back() != kBodyTag || bytes.size() > kRunHeadBytesMax) return;
  Overwrite(bytes, &head_);
  arrival_ = arrival;
  CopyRunFields(message, &first_);
}

[[gnu::flatten]] TellGroup::TellGroup(const ReceivedRun& run, std::string_view first,
                                      FieldReader& in) {
  tells_.emplace_back().body = first;
  size_t used = 0;
  for (FieldReader next = in; tells_.size() < kTellsMax && next.Next() && next.tag() == in.tag();
       in = next) {
    const std::optional<std::string_view> body = run.BodyOf(next.bytes());
    if (!body.has_value() || body->size() > bodies_.size() - used) return;
    tells_.emplace_back().body = {bodies_.data() + used, body->size()};
    CopyText(*body, bodies_.data() + used);
    used += body->size();
  }
}

}  // namespace quern::remoting
