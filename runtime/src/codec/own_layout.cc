// A layout stands in front of its value as the field kLayoutFieldNumber, which holds a checksum of
// the value and then the layout. A program that keeps unknown fields while it changes the value
// makes the checksum wrong.

#include "codec/own_layout.h"

#include <cstring>

#include <xxhash.h>

#include "codec/wire_input.h"

namespace quern::internal {

LayoutChecksum ChecksumOfValue(std::string_view value) {
  return static_cast<LayoutChecksum>(XXH3_64bits(value.data(), value.size()));
}

namespace {

LayoutPlace AppendLayoutField(std::string_view layout, std::string* out) {
  constexpr size_t kRoomForSmallValue = 48;  // which then needs no second allocation
  out->reserve(out->size() + kLayoutTag.size() + layout.size() + kRoomForSmallValue);
  out->append(kLayoutTag);
  AppendVarint(sizeof(LayoutChecksum) + layout.size(), out);
  const size_t checksum = out->size();
  out->append(sizeof(LayoutChecksum), '\0').append(layout);
  return {.checksum = checksum, .value = out->size()};
}

}  // namespace

const OwnLayout& OwnLayout::Of(const Schema& schema) {
  return MadeOnce<OwnLayout>(*schema.layout, [&] { return Layout::Of(schema); });
}

StatusOr<TranslationPtr> OwnLayout::Find(std::string_view other, bool from_other) const {
  size_t free = 0;
  for (; free < known_.size(); ++free) {
    // Acquire and release make an entry visible together with its address.
    const Known* const known = known_[free].load(std::memory_order_acquire);
    if (known == nullptr) break;
    if (known->from_other == from_other && known->other == other) return known->translation;
  }
  StatusOr<Layout> parsed = Layout::Parse(other);
  if (!parsed.ok()) return parsed.status();
  StatusOr<Translation> made = from_other ? Translation::Between(*std::move(parsed), layout_)
                                          : Translation::Between(layout_, *std::move(parsed));
  if (!made.ok()) return made.status();
  auto translation = std::make_shared<const Translation>(*std::move(made));
  if (free < known_.size()) {
    const Known* const entry = new Known{std::string(other), from_other, translation};
    const Known* empty = nullptr;
    if (!known_[free].compare_exchange_strong(empty, entry, std::memory_order_acq_rel)) {
      delete entry;
    }
  }
  return translation;
}

std::string OwnLayout::WithEnumerators(std::string_view other) const {
  const StatusOr<TranslationPtr> translation =
      other == bytes_ ? StatusOr<TranslationPtr>(TranslationPtr()) : From(other);
  if (!translation.ok() || *translation == nullptr) return "";
  const std::optional<Layout> named = (*translation)->WithReadersEnumerators(/*only_far=*/false);
  return named.has_value() ? named->Encode() : "";
}

LayoutPlace BeginLayout(const Schema& schema, std::string* out) {
  return AppendLayoutField(OwnLayout::Of(schema).bytes(), out);
}

void EndLayout(LayoutPlace place, std::string* out) {
  const LayoutChecksum checksum = ChecksumOfValue(std::string_view(*out).substr(place.value));
  std::memcpy(out->data() + place.checksum, &checksum, sizeof checksum);
}

DescribedValue SplitLayout(std::string_view bytes) {
  if (!bytes.starts_with(kLayoutTag)) return {.layout = {}, .value = bytes};
  WireInput in(bytes.substr(kLayoutTag.size()));
  WireInput field;
  LayoutChecksum checksum = 0;
  if (!in.Body(&field) || !field.Fixed(&checksum)) return {.layout = {}, .value = bytes};
  const bool belongs = checksum == ChecksumOfValue(in.rest());
  return {.layout = belongs ? field.rest() : std::string_view(), .value = in.rest()};
}

std::string JoinLayout(const DescribedValue& described) {
  std::string bytes;
  const LayoutPlace place = AppendLayoutField(described.layout, &bytes);
  bytes.append(described.value);
  EndLayout(place, &bytes);
  return bytes;
}

}  // namespace quern::internal
