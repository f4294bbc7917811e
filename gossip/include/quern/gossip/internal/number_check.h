// NumberCheck finds numbers that did not fit their fields, which nlohmann/json casts without an
// error. Users never include this header.
//
// The conversions of a type hide its fields, so the check converts the value back and compares. Such
// conversions may also sort or scale. So a number counts as cut only if its cast stands in its place,
// and, within an array, if the array has it nowhere else.

#ifndef QUERN_GOSSIP_INTERNAL_NUMBER_CHECK_H_
#define QUERN_GOSSIP_INTERNAL_NUMBER_CHECK_H_

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <type_traits>

#include <nlohmann/json.hpp>

#include "quern/runtime/status.h"

namespace quern::gossip {

class NumberCheck {
 public:
  // DATA_LOSS  `value`, which was converted from `given`, has only a part of one of its numbers.
  template <typename M>
  static Status Run(const nlohmann::json& given, const M& value) {
    if constexpr (std::is_constructible_v<Json, const M&>) {
      if (const std::optional<Cut> cut = Find(given, Json(value), nullptr)) {
        return absl::DataLossError("the number " + cut->number + " does not fit its field" +
                                   (cut->path.empty() ? "" : " " + cut->path));
      }
    }
    return absl::OkStatus();
  }

 private:
  using Json = nlohmann::json;
  using Number = long double;  // holds each integer of 64 bits exactly

  struct Cut {
    std::string number;
    std::string path;
  };
  // The outermost array around a value, and its numbers once they are needed.
  struct Array {
    const Json* kept;
    std::set<Number> numbers;
  };

  static bool IsCastOf(const Json& given, const Json& field) {
    const auto number = given.get<Number>();
    const auto kept = field.get<Number>();
    if (number == kept) return false;
    if (field.is_number_float()) return std::isinf(kept) && std::isfinite(number);
    // The cast of a floating-point number that is out of range has any result.
    if (given.is_number_float() && !(std::fabs(number) < 0x1p31L)) return true;
    return std::fmod(std::trunc(number) - kept, 256) == 0;
  }

  // NOLINTBEGIN(misc-no-recursion): the codecs limit the depth
  static void Collect(const Json& kept, std::set<Number>* numbers) {
    if (kept.is_number() && !std::isnan(kept.get<Number>())) numbers->insert(kept.get<Number>());
    if (!kept.is_structured()) return;
    for (const Json& part : kept) Collect(part, numbers);
  }

  static bool HasMoved(Number number, Array* around) {
    if (around == nullptr || std::isnan(number)) return false;
    if (around->numbers.empty()) Collect(*around->kept, &around->numbers);
    return around->numbers.contains(number);
  }

  static std::optional<Cut> Find(const Json& given, const Json& kept, Array* around) {
    if (given.is_number() && kept.is_number()) {
      if (IsCastOf(given, kept) && !HasMoved(given.get<Number>(), around)) {
        return Cut{given.dump(), ""};
      }
    } else if (given.is_array() && kept.is_array()) {
      Array own{&kept, {}};
      for (size_t i = 0; i < std::min(given.size(), kept.size()); ++i) {
        if (const auto cut = Find(given[i], kept[i], around != nullptr ? around : &own)) {
          return Cut{cut->number, "/" + std::to_string(i) + cut->path};
        }
      }
    } else if (given.is_object() && kept.is_object()) {
      for (const auto& field : kept.items()) {
        const auto found = given.find(field.key());
        if (found == given.end()) continue;
        if (const auto cut = Find(*found, field.value(), around)) {
          return Cut{cut->number, "/" + field.key() + cut->path};
        }
      }
    }
    return std::nullopt;
  }
  // NOLINTEND(misc-no-recursion)
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_INTERNAL_NUMBER_CHECK_H_
