// NumberCheck finds numbers that did not fit their fields, which nlohmann/json casts without an
// error. Users never include this header.
//
// The conversions of a type hide its fields, so the check converts the value back and compares. Such
// conversions may also scale, so a number counts as cut only if its cast has taken its place. Within an
// array they may also sort and drop duplicates. There a number is suspect if it has become rarer and its
// cast has not. If the array still has the number elsewhere, the value is converted once more without
// those other occurrences.

#ifndef QUERN_GOSSIP_INTERNAL_NUMBER_CHECK_H_
#define QUERN_GOSSIP_INTERNAL_NUMBER_CHECK_H_

#include <algorithm>
#include <cfloat>
#include <cmath>
#include <cstddef>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "quern/runtime/status.h"

namespace quern::gossip {

class NumberCheck {
 public:
  // Changes `given` only for the time of the call.
  //   DATA_LOSS  `value`, which was converted from `given`, has only a part of one of its numbers.
  template <typename M>
  static Status Run(nlohmann::json& given, const M& value) {
    if constexpr (std::is_constructible_v<Json, const M&>) {
      const Json kept(value);
      if (IsKept(given, kept)) return absl::OkStatus();
      NumberCheck check;
      if constexpr (std::is_default_constructible_v<M>) {
        check.convert_ = [&given] {
          const auto again = std::make_unique<M>();  // it may be too large for the stack of a fiber
          given.get_to(*again);
          return Json(*again);
        };
      }
      return check.Compare(given, kept);
    } else {
      return absl::OkStatus();
    }
  }

 private:
  using Json = nlohmann::json;
  using Number = long double;  // holds each integer of 64 bits exactly
  using Counts = std::map<Number, size_t>;

  // Each repeated conversion costs the whole value, so these limit their number.
  static constexpr size_t kRepeatsMin = 16;
  static constexpr size_t kRepeatedNumbersMax = 1'000'000;

  struct Given {
    Json* number;
    const Json* in_its_place;  // may be null
    std::string path;
  };
  // The numbers whose paths differ only in the indexes of arrays.
  struct Field {
    std::vector<Given> given = {};
    Counts given_counts = {};
    Counts integers = {};  // that were kept
    Counts reals = {};     // likewise
    size_t given_integers = 0;
    size_t kept_integers = 0;
    size_t kept = 0;
  };
  using Fields = std::map<std::string, Field>;

  struct Suspect {
    int rank;  // the likely ones come first
    const Fields::value_type* field;
    const Given* given;
  };

  static size_t CountIn(const Counts& counts, Number number) {
    const auto found = counts.find(number);
    return found == counts.end() ? 0 : found->second;
  }

  // Returns how often the field has kept the number. Rounding to a float or a double is no loss.
  static size_t TimesKept(const Field& field, Number number) {
    size_t times = CountIn(field.integers, number);
    if (std::isinf(number)) return times + CountIn(field.reals, number);
    const auto wide = static_cast<double>(number);
    times += CountIn(field.reals, wide);
    if (std::fabs(wide) > FLT_MAX) return times;
    const Number narrow = static_cast<float>(wide);
    return narrow == wide ? times : times + CountIn(field.reals, narrow);
  }

  // The cast of such a number to an integer has any result.
  static bool IsLargeReal(const Json& given) {
    return given.is_number_float() && !(std::fabs(given.get<Number>()) < 0x1p31L);
  }

  static bool IsCastOf(const Json& given, const Json& field) {
    if (!field.is_number()) return false;
    const auto number = given.get<Number>();
    const auto kept = field.get<Number>();
    if (number == kept) return false;
    if (field.is_number_float()) return std::isinf(kept) && std::isfinite(number);
    return IsLargeReal(given) || std::fmod(std::trunc(number) - kept, 256) == 0;
  }

  // Returns true if `holds` is true for the cast of the number to a signed or unsigned integer type.
  template <typename Predicate>
  static bool AnyCast(Number number, const Predicate& holds) {
    for (const Number range : {0x1p8L, 0x1p16L, 0x1p32L, 0x1p64L}) {
      const Number rest = std::fmod(std::trunc(number), range);
      if (holds(rest) || holds(rest < 0 ? rest + range : rest - range)) return true;
    }
    return false;
  }

  // Returns true if the field has a cast of the number that its other numbers do not explain.
  static bool HasGainedCastOf(const Field& field, const Json& given) {
    const auto number = given.get<Number>();
    const bool has_shrunk = field.kept < field.given.size();
    const auto has_gained = [&](const Counts& kept, Number cast) {
      return cast != number &&
             CountIn(kept, cast) > (has_shrunk ? 0 : CountIn(field.given_counts, cast));
    };
    if (std::fabs(number) > FLT_MAX && has_gained(field.reals, std::copysign(HUGE_VALL, number)))
      return true;
    if (IsLargeReal(given)) return field.kept_integers > (has_shrunk ? 0 : field.given_integers);
    return AnyCast(number, [&](Number cast) { return has_gained(field.integers, cast); });
  }

  // NOLINTBEGIN(misc-no-recursion): the codecs limit the depth
  // Returns true if each number is in its place, which is the usual case.
  static bool IsKept(const Json& given, const Json& kept) {
    if (given.is_number() && kept.is_number()) {
      return given.get<Number>() == kept.get<Number>();
    }
    if (given.is_array() && kept.is_array()) {
      return std::equal(given.begin(), given.end(), kept.begin(), kept.end(), IsKept);
    }
    if (!given.is_object() || !kept.is_object()) return !given.is_structured();
    for (const auto& field : kept.items()) {
      const auto found = given.find(field.key());
      if (found != given.end() && !IsKept(*found, field.value())) return false;
    }
    return true;
  }

  static void AddKept(const Json& kept, const std::string& name, Fields& fields) {
    if (kept.is_number()) {
      Field& field = fields[name];
      ++field.kept;
      if (!kept.is_number_float()) ++field.kept_integers;
      const auto number = kept.get<Number>();
      if (!std::isnan(number)) ++(kept.is_number_float() ? field.reals : field.integers)[number];
    } else if (kept.is_array()) {
      for (const Json& part : kept) AddKept(part, name, fields);
    } else if (kept.is_object()) {
      for (const auto& part : kept.items()) AddKept(part.value(), name + "/" + part.key(), fields);
    }
  }

  void AddGiven(Json& given, const Json* kept, const std::string& name, const std::string& path) {
    if (given.is_number()) {
      const auto field = fields_.find(name);
      if (field == fields_.end()) return;  // the type ignores it
      field->second.given.push_back({&given, kept, path});
      if (!given.is_number_float()) ++field->second.given_integers;
      if (!std::isnan(given.get<Number>())) ++field->second.given_counts[given.get<Number>()];
    } else if (given.is_array()) {
      const size_t size = kept != nullptr && kept->is_array() ? kept->size() : 0;
      for (size_t i = 0; i < given.size(); ++i) {
        AddGiven(given[i], i < size ? &(*kept)[i] : nullptr, name, path + "/" + std::to_string(i));
      }
    } else if (given.is_object()) {
      for (const auto& part : given.items()) {
        const bool is_there = kept != nullptr && kept->contains(part.key());
        AddGiven(part.value(), is_there ? &kept->at(part.key()) : nullptr, name + "/" + part.key(),
                 path + "/" + part.key());
      }
    }
  }
  // NOLINTEND(misc-no-recursion)

  static Status Refusal(const Given& given) {
    return absl::DataLossError("the number " + given.number->dump() + " does not fit its field" +
                               (given.path.empty() ? "" : " " + given.path));
  }

  Status Compare(Json& given, const Json& kept) {
    AddKept(kept, "", fields_);
    AddGiven(given, &kept, "", "");
    std::vector<Suspect> suspects;
    size_t numbers = 1;
    for (const auto& named : fields_) {
      const Field& field = named.second;
      numbers += field.given.size();
      for (const Given& one : field.given) {
        const bool in_place =
            one.in_its_place != nullptr && IsCastOf(*one.number, *one.in_its_place);
        const auto number = one.number->get<Number>();
        const size_t times = std::isnan(number) ? 0 : TimesKept(field, number);
        const bool is_rarer = !std::isnan(number) && times < CountIn(field.given_counts, number);
        if (!in_place && !(is_rarer && HasGainedCastOf(field, *one.number))) continue;
        if (times == 0) return Refusal(one);
        const auto stands_there = [&](Number cast) {
          return cast == one.in_its_place->get<Number>();
        };
        // A number that is as frequent as before has usually only moved.
        if (!is_rarer && !AnyCast(number, stands_there)) continue;
        suspects.push_back({(is_rarer ? 0 : 2) + (in_place ? 0 : 1), &named, &one});
      }
    }
    std::ranges::stable_sort(suspects, {}, &Suspect::rank);
    const size_t repeats = std::max(kRepeatsMin, kRepeatedNumbersMax / numbers);
    for (size_t i = 0; i < std::min(suspects.size(), repeats); ++i) {
      if (IsLostAlone(suspects[i])) return Refusal(*suspects[i].given);
    }
    return absl::OkStatus();
  }

  // Converts the value again, with 0 in the place of each other number that may turn into the suspect.
  bool IsLostAlone(const Suspect& suspect) const {
    if (convert_ == nullptr) return false;
    const auto& [name, field] = *suspect.field;
    const auto number = suspect.given->number->get<Number>();
    std::vector<std::pair<Json*, Json>> replaced;
    for (const Given& other : field.given) {
      const Number distance = std::trunc(other.number->get<Number>()) - std::trunc(number);
      if (&other == suspect.given || std::fmod(distance, 256) != 0) continue;
      replaced.emplace_back(other.number, std::exchange(*other.number, 0));
    }
    bool is_lost = false;
    try {
      Fields again;
      AddKept(convert_(), "", again);
      is_lost = TimesKept(again[name], number) == 0;
    } catch (const std::exception&) {
      is_lost = false;  // the type refuses the zeros, which says nothing about the suspect
    }
    for (auto& [place, former] : replaced) *place = std::move(former);
    return is_lost;
  }

  std::function<Json()> convert_;  // from the given value to the type and back; may be null
  Fields fields_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_INTERNAL_NUMBER_CHECK_H_
