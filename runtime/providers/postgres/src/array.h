// Writes parameters in PostgreSQL's binary format. Plain values.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ARRAY_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ARRAY_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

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

// An array of one dimension in the binary format: array_recv() in src/backend/utils/adt/arrayfuncs.c.
class Array {
 public:
  Array(uint32_t type, size_t count) {
    for (const uint64_t word : {size_t{1}, size_t{0}, size_t{type}, count, size_t{1}}) {
      AppendBig(word, 4, bytes_);  // dimensions, has nulls, type, length, first index
    }
  }

  void Add(std::string_view element) {
    AppendBig(element.size(), 4, bytes_);
    bytes_.append(element);
  }
  void Add(uint64_t number) {
    AppendBig(sizeof number, 4, bytes_);
    AppendBig(number, sizeof number, bytes_);
  }
  // The bytes of two epochs compare as the epochs do.
  void Add(const Epoch& epoch) {
    AppendBig(kEpochBytes, 4, bytes_);
    for (const uint64_t part :
         {epoch.home_term, epoch.incarnation, epoch.view_version, epoch.counter}) {
      AppendBig(part, sizeof part, bytes_);
    }
  }

  std::string Take() { return std::move(bytes_); }

 private:
  std::string bytes_;
};

// Returns the array of `element_of` for each of `items`.
template <typename Items, typename F>
std::string ArrayOf(uint32_t type, const Items& items, const F& element_of) {
  Array array(type, items.size());
  for (const auto& item : items) array.Add(element_of(item));
  return array.Take();
}

inline std::string Bigint(uint64_t number) {
  std::string bytes;
  AppendBig(number, sizeof number, bytes);
  return bytes;
}

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ARRAY_H_
