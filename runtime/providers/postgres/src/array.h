// Writes parameters in PostgreSQL's binary format. Plain values.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ARRAY_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ARRAY_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/epoch.h"

namespace quern::postgres {

// The ids of the types: src/include/catalog/pg_type.dat.
inline constexpr uint32_t kBytea = 17;
inline constexpr uint32_t kBigint = 20;
inline constexpr uint32_t kText = 25;

inline constexpr size_t kEpochBytes = 32;

inline void AppendBig(uint64_t number, int bytes, std::string& out) {
  char digits[sizeof number];
  for (int i = 0; i < bytes; ++i) digits[i] = static_cast<char>(number >> (8 * (bytes - 1 - i)));
  out.append(digits, static_cast<size_t>(bytes));
}

inline uint64_t NanosOf(WallTime time) {
  return static_cast<uint64_t>(time.time_since_epoch().count());
}

// An array of one dimension in the binary format: array_recv() in src/backend/utils/adt/arrayfuncs.c.
class Array {
 public:
  explicit Array(uint32_t type) : type_(type) {}

  void Add(std::string_view element) {
    BeginElement(element.size());
    bytes_.append(element);
  }
  void Add(const std::string* element) {
    has_nulls_ |= element == nullptr;
    element != nullptr ? Add(*element) : BeginElement(kNullLength);
  }
  void Add(uint64_t number) {
    BeginElement(sizeof number);
    AppendBig(number, sizeof number, bytes_);
  }
  void Add(const std::optional<WallTime>& time) {
    has_nulls_ |= !time.has_value();
    time.has_value() ? Add(NanosOf(*time)) : BeginElement(kNullLength);
  }
  // The bytes of two epochs compare as the epochs do.
  void Add(const Epoch& epoch) {
    BeginElement(kEpochBytes);
    for (const uint64_t part :
         {epoch.home_term, epoch.incarnation, epoch.view_version, epoch.counter}) {
      AppendBig(part, sizeof part, bytes_);
    }
  }

  bool empty() const { return count_ == 0; }

  std::string Take() {
    std::string head;
    for (const uint32_t word : {1U, uint32_t{has_nulls_}, type_, count_, 1U}) {
      AppendBig(word, 4, head);  // dimensions, has nulls, type, length, first index
    }
    return std::move(bytes_.replace(0, kHeadBytes, head));
  }

 private:
  static constexpr size_t kHeadBytes = 20;
  static constexpr size_t kNullLength = UINT32_MAX;

  void BeginElement(size_t length) {
    if (count_++ == 0) bytes_.resize(kHeadBytes);
    AppendBig(length, 4, bytes_);
  }

  uint32_t type_;
  uint32_t count_ = 0;
  bool has_nulls_ = false;
  std::string bytes_;
};

// The arguments of a function. An absent one is null.
using Arguments = std::vector<std::optional<std::string>>;

// A list that is passed as one array per column, or as nulls if it is empty.
template <uint32_t... kTypes>
class Columns {
 public:
  template <typename... Fields>
  void Add(const Fields&... fields) {
    static_assert(sizeof...(Fields) == sizeof...(kTypes));
    size_t column = 0;
    (arrays_[column++].Add(fields), ...);
  }

  bool empty() const { return arrays_.front().empty(); }

  void MoveTo(Arguments& arguments) {
    for (Array& array : arrays_) {
      array.empty() ? arguments.emplace_back() : arguments.emplace_back(array.Take());
    }
  }

 private:
  std::array<Array, sizeof...(kTypes)> arrays_ = {Array(kTypes)...};
};

// Returns the array of `element_of` for each of `items`.
template <typename Items, typename F>
std::string ArrayOf(uint32_t type, const Items& items, const F& element_of) {
  Array array(type);
  for (const auto& item : items) array.Add(element_of(item));
  return array.Take();
}

inline std::string Boolean(bool value) { return {value ? '\1' : '\0'}; }

inline std::string Bigint(uint64_t number) {
  std::string bytes;
  AppendBig(number, sizeof number, bytes);
  return bytes;
}

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ARRAY_H_
