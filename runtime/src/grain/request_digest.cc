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
// A digest with a sort has this mark, the sort in 4 bits, and the low 32 bits of OfNames().
constexpr uint64_t kMarkOfSort = 0x9d50e7b;

bool HasSortInDigest(uint64_t digest) { return digest >> 36 == kMarkOfSort; }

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
  return MadeOnce<ValueDigest>(OwnLayout::Of(schema).digest_slot(), [&] {
    return ValueDigest(schema, OwnLayout::Of(schema).layout(), complete);
  });
}

Duration TimeToDigest(WallTime from, uint64_t digest) {
  const auto ticks = static_cast<uint64_t>(from.time_since_epoch().count());
  return Duration((digest - ticks) & kDigestInExpiryMask);
}

}  // namespace

uint64_t WithSortOfReply(uint64_t digest, const WireEntry& wire) {
  return kMarkOfSort << 36 | static_cast<uint64_t>(SortOfReply(wire)) << 32 | (digest & UINT32_MAX);
}

WireSort SortOfStoredReply(uint64_t digest, std::string_view bytes) {
  if (!HasSortInDigest(digest)) return SortDeclaredBy(SplitLayout(bytes).layout);
  return SortWithNumber(static_cast<uint8_t>(digest >> 32 & 0xf));
}

uint64_t RequestDigest::OfValue() const {
  const WireForm& form = wire_->message_form;
  if (form.has_layout) return ValueDigestOf(*wire_).Of(bytes_);
  return form.protobuf == nullptr ? DigestOfBytes(bytes_)
                                  : DigestOfProtobuf(form.protobuf(), bytes_);
}

uint64_t RequestDigest::OfNames() const {
  return wire_->message_form.has_layout ? ValueDigestOf(*wire_).OfNames(bytes_) : OfValue();
}

uint64_t RequestDigest::WithoutTimes() const {
  return wire_->message_form.has_layout ? ValueDigestOf(*wire_).WithoutTimes(bytes_) : OfValue();
}

WallTime RequestDigest::AddTo(WallTime expires) const {
  expires = std::min(expires, WallTime::max() - Duration(kDigestInExpiryMask));
  return expires + TimeToDigest(expires, OfValue());
}

bool RequestDigest::Matches(uint64_t stored, WallTime expires) const {
  if (HasSortInDigest(stored)) return ((OfNames() ^ stored) & UINT32_MAX) == 0;
  if (DigestOfBytes(bytes_) == stored || TimeToDigest(expires, OfValue()) == Duration::zero())
    return true;
  return wire_->message_form.has_layout &&
         std::ranges::count(ValueDigestOf(*wire_).OfEarlierForms(bytes_), stored) != 0;
}

}  // namespace quern::internal
