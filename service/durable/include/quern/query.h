// Query() finds grains by their saved state, without activating them (docs/use/history.md). Their kind is
// hosted with {.keep_json = true}.
//
//   const auto page = quern::Query<WalletApi, Balance>(
//       system, {.where = {{"cents", quern::Is::kAtLeast, 500}}, .order_by = "cents", .page = token});
//
// Thread-safe. It suspends a handler, and blocks a plain thread.

#ifndef QUERN_QUERY_H_
#define QUERN_QUERY_H_

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/sql.h"
#include "quern/runtime/state_store.h"

namespace quern {

class System;

inline constexpr size_t kQueryLimitMax = 1000;
inline constexpr size_t kQueryConditionsMax = 32;

enum class Is : uint8_t { kEqual, kNotEqual, kBelow, kAtMost, kAbove, kAtLeast };

// A number, bool, enumerator, text or time with which a field is compared. std::nullopt stands for an
// empty optional, with kEqual or kNotEqual; an empty optional meets no other condition. NaN in a field counts as one.
struct QueryValue {
  // NOLINTBEGIN(google-explicit-constructor): a condition is written as a plain list
  QueryValue(std::nullopt_t /*none*/ = std::nullopt) {}
  template <typename T>
    requires std::is_arithmetic_v<T> || std::is_enum_v<T>
  QueryValue(T number) {
    if constexpr (std::same_as<T, bool> || std::floating_point<T>) {
      value = number;
    } else if constexpr (std::is_enum_v<T>) {
      value = QueryValue(+static_cast<std::underlying_type_t<T>>(number)).value;
    } else if constexpr (std::unsigned_integral<T>) {
      value = uint64_t{number};
    } else {
      value = static_cast<int64_t>(number);
    }
  }
  template <std::convertible_to<std::string_view> T>
  QueryValue(const T& text) : value(std::string(std::string_view(text))) {}
  template <typename D>
  QueryValue(std::chrono::time_point<WallTime::clock, D> time)
      : value(internal::FarTime::Of(time)) {}
  // NOLINTEND(google-explicit-constructor)

  std::variant<std::monostate, bool, int64_t, uint64_t, float, double, std::string,
               internal::FarTime>
      value;
};

struct Condition {
  std::string field = {};  // its name in the struct; "address.city" for a nested one
  Is is = Is::kEqual;
  QueryValue value = {};  // an enumerator may also be given by its name in JSON
};

struct QueryOptions {
  std::vector<Condition> where = {};  // all must hold; at most kQueryConditionsMax
  // A field, and then the key. Empty: only the key. Texts and the names of enumerators are ordered by
  // their bytes, and an empty optional is the lowest value.
  std::string order_by = {};
  bool descending = false;
  size_t limit = 100;     // 1 to kQueryLimitMax
  std::string page = {};  // `next` of the page before
  Duration timeout = std::chrono::seconds(10);
  std::string kind = {};              // empty: the Api's kKind
  StateStore* state_store = nullptr;  // GrainOptions::state_store of the kind
  // With datacenters: the grains in the stores of other datacenters are not wanted. Without it, a query that
  // could miss them is refused.
  bool local = false;
};

template <typename T>
struct QueryRow {
  std::string key = {};
  T value = {};
};

template <typename T>
struct QueryPage {
  std::vector<QueryRow<T>> rows = {};  // fewer than the limit if they are large
  std::string next = {};               // safe in a URL; empty if no row follows
};

namespace internal {

// Decodes a state, and adds its row to the page if `keeps` returns true for the value.
using AddQueryRow =
    std::function<Status(const std::string& key, uint32_t version, std::string_view bytes,
                         const std::function<bool(const void*)>& keeps)>;

// Returns the token of the next page.
StatusOr<std::string> RunQuery(System& system, std::string_view kind, const Schema& schema,
                               uint32_t migrates_below, const QueryOptions& options,
                               const AddQueryRow& add);

}  // namespace internal

// Returns one page of the states of a kind. T is the value of its State, StateWithOutbox or Journal. If
// its State has a migration, pass that and its schema version, too.
//   INVALID_ARGUMENT     A field is unknown or does not fit its value, or the limit or page is wrong.
//   FAILED_PRECONDITION  The store or the kind keeps no JSON, or other datacenters may store some of its
//                        grains. The message names the setting.
//   UNAVAILABLE          The store does not answer, or JSON that the query needs is still being refreshed.
//   DATA_LOSS            A state does not decode.
template <typename Api, typename T>
StatusOr<QueryPage<T>> Query(System& system, const QueryOptions& options = {},
                             uint32_t schema_version = 1,
                             Status (*migrate)(uint32_t, std::string_view, T*) = nullptr) {
  static_assert(internal::IsReadBySchema<T>, "a query needs a state that is a plain struct");
  QueryPage<T> page;
  StatusOr<std::string> next = internal::RunQuery(
      system, options.kind.empty() ? std::string_view(Api::kKind) : options.kind,
      *internal::LayoutSchema<T>(), migrate != nullptr ? schema_version : 0, options,
      [&](const std::string& key, uint32_t version, std::string_view bytes,
          const std::function<bool(const void*)>& keeps) {
        QueryRow<T>& row = page.rows.emplace_back();
        row.key = key;
        Status read = migrate != nullptr && version < schema_version
                          ? migrate(version, bytes, &row.value)
                          : Codec<T>::Decode(bytes, &row.value);
        if (read.ok() && !keeps(&row.value)) page.rows.pop_back();
        return read;
      });
  if (!next.ok()) return next.status();
  page.next = *std::move(next);
  return page;
}

}  // namespace quern

#endif  // QUERN_QUERY_H_
