#include "grain/request_digest.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include "base/describe_exception.h"
#include "codec/own_layout.h"
#include "codec/value_digest.h"

namespace quern::internal {
namespace {

constexpr uint64_t kDigestInExpiryMask = (uint64_t{1} << 24) - 1;

const ValueDigest& ValueDigestOf(const WireEntry& wire) {
  const Schema& schema = *wire.message_form.schema;
  const auto complete = [&](std::string_view bytes) {
    std::vector<std::max_align_t> message(schema.size / sizeof(std::max_align_t) + 1);
    std::string whole;
    (void)Caught([&] {
      if (wire.decode(bytes, message.data()).ok())
        WriteWithoutCodecs(schema, message.data(), &whole);
    });
    if (wire.signature->destroy_message != nullptr) wire.signature->destroy_message(message.data());
    return whole;
  };
  return MadeOnce<ValueDigest>(OwnLayout::Of(schema).digest_slot(),
                               [&] { return ValueDigest(schema, complete); });
}

// Returns true if the digest of the value would add nothing, even for a later version of the message.
bool IsKnownByItsBytes(const WireForm& form) {
  if (!form.has_layout) return form.protobuf == nullptr;
  if (form.schema->count != 1) return form.schema->count == 0;
  return IsInteger(form.schema->fields[0].kind) ||
         form.schema->fields[0].kind == SchemaKind::kString;
}

Duration TimeToDigest(WallTime from, uint64_t digest) {
  const auto ticks = static_cast<uint64_t>(from.time_since_epoch().count());
  return Duration((digest - ticks) & kDigestInExpiryMask);
}

}  // namespace

uint64_t RequestDigest::OfBytes() const { return DigestOfBytes(bytes_); }

uint64_t RequestDigest::OfValue() const {
  const WireForm& form = wire_->message_form;
  if (form.has_layout) return ValueDigestOf(*wire_).Of(bytes_);
  return form.protobuf == nullptr ? OfBytes() : DigestOfProtobuf(form.protobuf(), bytes_);
}

WallTime RequestDigest::AddTo(WallTime expires) const {
  if (IsKnownByItsBytes(wire_->message_form)) return expires;
  expires = std::min(expires, WallTime::max() - Duration(kDigestInExpiryMask));
  return expires + TimeToDigest(expires, OfValue());
}

bool RequestDigest::Matches(uint64_t of_bytes, WallTime expires) const {
  if (of_bytes == OfBytes() || TimeToDigest(expires, OfValue()) == Duration::zero()) return true;
  return wire_->message_form.has_layout &&
         std::ranges::count(ValueDigestOf(*wire_).OfEarlierForms(bytes_), of_bytes) != 0;
}

}  // namespace quern::internal
