#include "quern/gossip/metadata.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <limits>

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/time/time.h>

#include "quern/gossip/limits.h"

namespace quern::gossip {
namespace {

// Returns the number that a text stands for, in the type that keeps most of it.
MetadataValue ParseNumber(const std::string& text) {
  if (int64_t number = 0; absl::SimpleAtoi(text, &number)) return number;
  if (uint64_t number = 0; absl::SimpleAtoi(text, &number)) return number;
  if (double number = 0; absl::SimpleAtod(text, &number)) return number;
  const std::string word = absl::AsciiStrToLower(absl::StripAsciiWhitespace(text));
  return word == "true" || word == "yes" || word == "on";
}

template <typename To, typename From>
To Saturate(From number) {
  using Range = std::numeric_limits<To>;
  if constexpr (std::floating_point<To> || std::same_as<From, bool>) {
    return static_cast<To>(number);
  } else if constexpr (std::floating_point<From>) {
    if (std::isnan(number)) return 0;
    if (number >= static_cast<From>(Range::max())) return Range::max();
    return number <= static_cast<From>(Range::min()) ? Range::min() : static_cast<To>(number);
  } else {
    if (std::in_range<To>(number)) return static_cast<To>(number);
    return std::cmp_less(number, 0) ? Range::min() : Range::max();
  }
}

template <typename To>
To AsNumber(const MetadataValue& value) {
  return std::visit(
      []<typename From>(const From& from) -> To {
        if constexpr (std::same_as<From, std::string>) {
          return AsNumber<To>(ParseNumber(from));
        } else if constexpr (std::same_as<From, WallTime>) {
          return Saturate<To>(from.time_since_epoch().count());
        } else {
          return Saturate<To>(from);
        }
      },
      value.variant());
}

template <typename Entries>
auto LowerBound(Entries& entries, std::string_view key) {
  return std::partition_point(entries.begin(), entries.end(),
                              [key](const Metadata::Entry& entry) { return entry.key < key; });
}

}  // namespace

std::string MetadataValue::AsText() const {
  return std::visit(
      []<typename From>(const From& from) -> std::string {
        if constexpr (std::same_as<From, std::string>) {
          return from;
        } else if constexpr (std::same_as<From, bool>) {
          return from ? "true" : "false";
        } else if constexpr (std::same_as<From, WallTime>) {
          const absl::Time time = absl::FromUnixNanos(from.time_since_epoch().count());
          return absl::FormatTime("%Y-%m-%dT%H:%M:%E*SZ", time, absl::UTCTimeZone());
        } else {
          std::array<char, 32> digits{};
          char* const first = digits.data();
          return {first, std::to_chars(first, first + digits.size(), from).ptr};
        }
      },
      value_);
}

bool MetadataValue::AsBool() const { return std::abs(AsDouble()) > 0; }
int64_t MetadataValue::AsInt() const { return AsNumber<int64_t>(*this); }
uint64_t MetadataValue::AsUint() const { return AsNumber<uint64_t>(*this); }
double MetadataValue::AsDouble() const { return AsNumber<double>(*this); }

WallTime MetadataValue::AsTime() const {
  const auto* text = std::get_if<std::string>(&value_);
  if (absl::Time time; text && absl::ParseTime(absl::RFC3339_full, *text, &time, nullptr)) {
    return WallTime(Duration(absl::ToUnixNanos(time)));
  }
  return WallTime(Duration(AsInt()));
}

size_t Metadata::BytesOf(std::string_view key, const MetadataValue& value) {
  const auto* text = std::get_if<std::string>(&value.variant());
  return limits::kMetadataEntryBytes + key.size() + (text ? text->size() : sizeof(uint64_t));
}

std::shared_ptr<Metadata::Data> Metadata::Copy() const {
  return data_ ? std::make_shared<Data>(*data_) : std::make_shared<Data>();
}

Status Metadata::Set(std::string_view key, MetadataValue value, uint64_t stamp) {
  if (key.empty() || key.size() > limits::kMetadataKeyBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat("cannot set metadata: the key has ", key.size(),
                                                   " bytes, and must have 1 to ",
                                                   limits::kMetadataKeyBytesMax));
  }
  const MetadataValue* old = Find(key);
  if (old != nullptr && *old == value) return absl::OkStatus();
  const size_t total = bytes() - (old ? BytesOf(key, *old) : 0) + BytesOf(key, value);
  if (total > limits::kMetadataBytesMax) {
    return absl::ResourceExhaustedError(
        absl::StrCat("cannot set metadata \"", std::string(key), "\": the metadata would have ",
                     total, " bytes, and the limit is ", limits::kMetadataBytesMax,
                     "; erase other keys, or send large values as messages"));
  }

  std::shared_ptr<Data> data = Copy();
  data->bytes = total;
  data->version = std::max(stamp, data->version + 1);
  auto place = LowerBound(data->entries, key);
  if (old == nullptr) place = data->entries.emplace(place);
  *place = {std::string(key), std::move(value), data->version};
  data_ = std::move(data);
  return absl::OkStatus();
}

bool Metadata::Erase(std::string_view key, uint64_t stamp) {
  if (!Contains(key)) return false;
  std::shared_ptr<Data> data = Copy();
  const auto place = LowerBound(data->entries, key);
  data->bytes -= BytesOf(key, place->value);
  data->entries.erase(place);
  data->version = data->erased = std::max(stamp, data->version + 1);
  data_ = std::move(data);
  return true;
}

const MetadataValue* Metadata::Find(std::string_view key) const {
  const std::span<const Entry> all = entries();
  const auto place = LowerBound(all, key);
  return place != all.end() && place->key == key ? &place->value : nullptr;
}

const MetadataValue& Metadata::OrEmpty(std::string_view key) const {
  static const MetadataValue kEmpty;
  const MetadataValue* value = Find(key);
  return value ? *value : kEmpty;
}

std::span<const Metadata::Entry> Metadata::entries() const {
  return data_ ? std::span<const Entry>(data_->entries) : std::span<const Entry>();
}

bool operator==(const Metadata& a, const Metadata& b) {
  return std::ranges::equal(a.entries(), b.entries(), [](const auto& x, const auto& y) {
    return x.key == y.key && x.value == y.value;
  });
}

}  // namespace quern::gossip
