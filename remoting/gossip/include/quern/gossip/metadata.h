// Typed values under text keys, which a member publishes about itself. Each key has a version of
// its own, so only changed keys travel.
//
//   quern::gossip::Metadata metadata;
//   quern::Status set = metadata.Set("load", "123.45");
//   std::optional<double> exact = metadata.Get<double>("load");  // empty: the value is text
//   int64_t lenient = metadata.AsInt("load");                    // 123
//
// Plain values. Copies share their entries until one of them is changed, so copying is cheap.

#ifndef QUERN_GOSSIP_METADATA_H_
#define QUERN_GOSSIP_METADATA_H_

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

// Text, a truth value, a number or a point in time.
class MetadataValue {
 public:
  using Variant = std::variant<std::string, bool, int64_t, uint64_t, double, WallTime>;

  MetadataValue() = default;
  MetadataValue(std::string text) : value_(std::move(text)) {}
  MetadataValue(std::string_view text) : value_(std::string(text)) {}
  MetadataValue(const char* text) : value_(std::string(text)) {}
  MetadataValue(WallTime time) : value_(time) {}
  template <typename T>
    requires std::is_arithmetic_v<T>
  MetadataValue(T number) : value_(static_cast<Stored<T>>(number)) {}

  // Returns the value if it is of T's kind: text, bool, integer, floating point or WallTime. An
  // integer must also fit into T.
  template <typename T>
  std::optional<T> Get() const {
    if constexpr (std::integral<T> && !std::same_as<T, bool>) {
      if (const auto* number = std::get_if<int64_t>(&value_)) return Narrow<T>(*number);
      if (const auto* number = std::get_if<uint64_t>(&value_)) return Narrow<T>(*number);
    } else if constexpr (std::floating_point<T>) {
      if (const auto* number = std::get_if<double>(&value_)) return static_cast<T>(*number);
    } else {
      if (const auto* value = std::get_if<T>(&value_)) return *value;
    }
    return std::nullopt;
  }

  // These convert a value of any kind, and return zero if that is impossible. Text is parsed without
  // regard to letter case and surrounding blanks. Fractions are cut off, and numbers beyond the
  // range become its nearest end. A time is RFC 3339 as text, and nanoseconds since 1970 as a number.
  std::string AsText() const;
  bool AsBool() const;  // "true", "yes", "on" and all numbers but 0 are true
  int64_t AsInt() const;
  uint64_t AsUint() const;
  double AsDouble() const;
  WallTime AsTime() const;

  const Variant& variant() const { return value_; }

  friend bool operator==(const MetadataValue&, const MetadataValue&) = default;

 private:
  template <typename T>
  using Stored = std::conditional_t<
      std::same_as<T, bool>, bool,
      std::conditional_t<std::floating_point<T>, double,
                         std::conditional_t<std::is_signed_v<T>, int64_t, uint64_t>>>;

  template <typename T, typename From>
  static std::optional<T> Narrow(From number) {
    return std::in_range<T>(number) ? std::optional<T>(static_cast<T>(number)) : std::nullopt;
  }

  Variant value_;
};

class Metadata {
 public:
  struct Entry {
    std::string key;
    MetadataValue value;
    uint64_t version = 0;  // version() after the last change of this key

    friend bool operator==(const Entry&, const Entry&) = default;
  };

  // Sets a key. Its version becomes `stamp`, or version() + 1 if that is higher. Setting the value
  // that a key already has changes nothing, and neither does a failure.
  //   INVALID_ARGUMENT    The key is empty or longer than limits::kMetadataKeyBytesMax.
  //   RESOURCE_EXHAUSTED  bytes() would exceed limits::kMetadataBytesMax. The message has both.
  Status Set(std::string_view key, MetadataValue value, uint64_t stamp = 0);

  // Removes a key. Returns false if there is none.
  bool Erase(std::string_view key, uint64_t stamp = 0);

  // Returns the value of a key, or null. It is valid until this object is changed.
  const MetadataValue* Find(std::string_view key) const;
  bool Contains(std::string_view key) const { return Find(key) != nullptr; }

  // These read a key as MetadataValue does. A missing key is empty or zero.
  template <typename T>
  std::optional<T> Get(std::string_view key) const {
    return Contains(key) ? Find(key)->Get<T>() : std::nullopt;
  }
  std::string AsText(std::string_view key) const { return OrEmpty(key).AsText(); }
  bool AsBool(std::string_view key) const { return OrEmpty(key).AsBool(); }
  int64_t AsInt(std::string_view key) const { return OrEmpty(key).AsInt(); }
  uint64_t AsUint(std::string_view key) const { return OrEmpty(key).AsUint(); }
  double AsDouble(std::string_view key) const { return OrEmpty(key).AsDouble(); }
  WallTime AsTime(std::string_view key) const { return OrEmpty(key).AsTime(); }

  // Returns the entries in the order of their keys. They are valid until this object is changed.
  std::span<const Entry> entries() const;
  size_t size() const { return entries().size(); }
  bool empty() const { return entries().empty(); }

  // Returns the size of all keys and values, plus limits::kMetadataEntryBytes per entry.
  size_t bytes() const { return data_ ? data_->bytes : 0; }

  // Returns the version of the last change, or 0. In a member's metadata it is a stamp of that
  // member's hybrid logical clock: about nanoseconds since 1970.
  uint64_t version() const { return data_ ? data_->version : 0; }

  // Compares keys and values, and not versions.
  friend bool operator==(const Metadata& a, const Metadata& b);

 private:
  friend class MetadataWire;

  struct Data {
    std::vector<Entry> entries;
    size_t bytes = 0;
    uint64_t version = 0;
    uint64_t erased = 0;  // the version of the last Erase()
  };

  static size_t BytesOf(std::string_view key, const MetadataValue& value);
  const MetadataValue& OrEmpty(std::string_view key) const;
  std::shared_ptr<Data> Copy() const;

  // Immutable, because events hand copies to other threads. Null before the first change.
  std::shared_ptr<const Data> data_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_METADATA_H_
