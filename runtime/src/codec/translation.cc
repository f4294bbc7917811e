#include "codec/translation.h"

#include <algorithm>
#include <map>

#include <absl/strings/str_cat.h>

#include "codec/declared_changes.h"
#include "codec/field_match.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/enum_names.h"
#include "quern/runtime/limits.h"

namespace quern::internal {
namespace {

using LayoutType = Layout::Type;

bool IsWholeNumber(LayoutType type) { return type <= LayoutType::kUnsigned; }

// Returns true if every value of `from` means the same to `to`, provided that a number fits.
bool CanRead(const Layout::Field& from, const Layout::Field& to) {
  if (from.count == Layout::Count::kMany && to.count != Layout::Count::kMany) return false;
  if (from.type == LayoutType::kOwn || to.type == LayoutType::kOwn) {
    return std::min(from.type, to.type) >= LayoutType::kText;
  }
  return from.type == to.type || (IsWholeNumber(from.type) && IsWholeNumber(to.type));
}

std::string FieldText(const Layout& layout, uint32_t node_index, uint32_t number) {
  const Layout::Node& node = layout.nodes[node_index];
  const std::string label =
      number <= node.fields.size() ? LabelOf(layout, node, node.fields[number - 1]) : "";
  return (node.is_variant ? "the alternative " : "the field ") +
         (label.empty() ? std::to_string(number) : label);
}

// A program that can read the value may come, so its sender or store keeps it.
Status CannotTranslate(const std::string& text) {
  return WithCause(absl::DataLossError(text), ErrorCause::kUnknownValue);
}

}  // namespace

StatusOr<Translation> Translation::Between(Layout from, Layout to, const RemovedNames& removed) {
  if (!from.mistake.empty() || !to.mistake.empty())
    return CannotTranslate(to.mistake.empty() ? from.mistake : to.mistake);
  Translation translation(std::move(from), std::move(to));
  std::vector<Pair>& pairs = translation.pairs_;
  std::map<std::pair<uint32_t, uint32_t>, uint32_t> indexes = {{{0, 0}, 0}};
  pairs.emplace_back();
  for (size_t i = 0, fields = 0; i < pairs.size(); ++i) {
    Pair pair = pairs[i];
    const std::vector<Layout::Field>& written = translation.from_.nodes[pair.from].fields;
    const std::vector<Layout::Field>& read = translation.to_.nodes[pair.to].fields;
    fields += 1 + std::max(written.size(), read.size());
    if (fields > kLayoutFieldsMax) {
      return absl::DataLossError("the layout of the value is too unlike that of this program");
    }
    translation.Match(pair);
    for (size_t k = 0; k < written.size(); ++k) {
      Route& route = pair.routes[k];
      if (route.number == 0) continue;
      const Layout::Field& target = read[route.number - 1];
      if (!CanRead(written[k], target)) {
        route.conflict = route.number;
      } else if (written[k].has_node() && target.has_node()) {
        const auto [known, is_new] = indexes.emplace(std::pair(written[k].node, target.node),
                                                     static_cast<uint32_t>(pairs.size()));
        if (is_new) pairs.push_back({.from = written[k].node, .to = target.node});
        route.pair = known->second;
      } else {
        route.values = translation.MatchEnumerators(pair, k, removed);
      }
    }
    pairs[i] = std::move(pair);
  }
  return translation;
}

const EnumMap* Translation::MatchEnumerators(const Pair& pair, size_t index,
                                             const RemovedNames& removed) {
  const Layout::Node& written = from_.nodes[pair.from];
  const auto& from = written.fields[index].enumerators;
  const auto& to = to_.nodes[pair.to].fields[pair.routes[index].number - 1].enumerators;
  if (from == nullptr || to == nullptr || from->names == to->names) return nullptr;
  const auto was_removed = [&](const std::string& name) {
    const auto gone = removed.find(EnumeratorKey(written, name));
    return gone != removed.end() && gone->second;
  };
  return enums_.emplace_back(std::make_unique<const EnumMap>(*from, *to, was_removed)).get();
}

void Translation::Match(Pair& pair) const {
  const FieldMatch match({from_, from_.nodes[pair.from]}, {to_, to_.nodes[pair.to]});
  pair.in_order = match.in_order();
  for (const FieldMatch::Fate& fate : match.fates()) {
    pair.routes.push_back({.number = fate.number,
                           .conflict = fate.may_have_moved ? 1 : fate.rival,
                           .is_declared = fate.is_declared,
                           .may_have_moved = fate.may_have_moved});
  }
}

Translation::Route Translation::RouteOf(const Pair& pair, uint32_t number) const {
  if (number <= pair.routes.size()) return pair.routes[number - 1];
  const bool is_free = pair.in_order && number <= to_.nodes[pair.to].fields.size() &&
                       std::ranges::count(pair.routes, number, &Route::number) == 0;
  return {.number = is_free ? number : 0};
}

Status Translation::ApplyTo(const Pair& pair, std::string_view bytes, int depth, std::string* out,
                            bool* dropped) const {
  if (!to_.nodes[pair.to].is_variant && ++depth > kCodecDepthMax) {
    return absl::DataLossError("malformed value: messages are nested too deep");
  }
  WireField field;
  for (WireInput in(bytes); !in.empty();) {
    if (!in.Field(&field)) {
      return absl::DataLossError("malformed value: the bytes are not in protobuf's format");
    }
    const Route route = RouteOf(pair, field.number);
    if (route.conflict != 0 || route.number == 0) {
      if (Status refused = Refusal(pair, field.number); !refused.ok()) return refused;
    }
    if (route.number == 0) {
      *dropped = true;
      continue;
    }
    if (!Fits(pair, route, field)) {
      return CannotTranslate("cannot read " + NameOf(pair, field.number) +
                             ": the number does not fit the type that it has in this program");
    }
    AppendTag(route.number, field.type, out);
    if (!route.pair.has_value() || field.type != WireType::kLength) {
      if (Status added = AppendValue(pair, field, out, dropped); !added.ok()) return added;
      continue;
    }
    const size_t begin = out->size();
    Status nested = ApplyTo(pairs_[*route.pair], field.body, depth, out, dropped);
    if (!nested.ok()) return nested;
    InsertLength(begin, out);
  }
  return absl::OkStatus();
}

Status Translation::AppendValue(const Pair& pair, const WireField& field, std::string* out,
                                bool* carries) const {
  const EnumMap* const values = RouteOf(pair, field.number).values;
  const bool is_packed = field.type == WireType::kLength;
  if (values == nullptr || values->is_identity() ||
      (!is_packed && field.type != WireType::kVarint)) {
    out->append(field.value);
    return absl::OkStatus();
  }
  const size_t begin = out->size();
  uint64_t bits = 0;
  for (WireInput in(is_packed ? field.body : field.value); !in.empty();) {
    if (!in.Varint(&bits)) return absl::DataLossError("malformed value: an enum is cut off");
    const auto value = static_cast<int64_t>(bits);
    const std::optional<int64_t> own = values->Of(value);
    if (!own.has_value()) return LacksEnumerator(pair, field.number, value);
    if (values->lacked().contains(value)) *carries = true;
    AppendVarint(static_cast<uint64_t>(*own), out);
  }
  if (is_packed) InsertLength(begin, out);
  return absl::OkStatus();
}

Status Translation::Refusal(const Pair& pair, uint32_t number) const {
  const Route route = RouteOf(pair, number);
  if (route.conflict != 0) return Conflict(pair, number);
  if (route.number != 0 || !to_.nodes[pair.to].is_variant) return absl::OkStatus();
  return CannotTranslate("cannot read " + NameOf(pair, number) +
                         ": this program does not have that alternative of the variant");
}

Status Translation::LacksEnumerator(const Pair& pair, uint32_t number, int64_t value) const {
  const std::string what =
      "cannot read " + NameOf(pair, number) + ": this program lacks its value ";
  const auto& all = pair.routes[number - 1].values->lacked();
  const auto found = all.find(value);
  if (found == all.end()) {
    return CannotTranslate(absl::StrCat(
        what, value,
        ", which has no name, in an enum whose numbers have changed. Keep the numbers"));
  }
  const EnumMap::Lacked& lacked = found->second;
  if (lacked.rival.empty())
    return CannotTranslate(what + lacked.name + ". Keep an enumerator with the old name");
  return CannotTranslate(what + lacked.name + ": " +
                         AdviceToDeclare("TheEnum", lacked.name, lacked.rival));
}

std::vector<std::string> Translation::Removals() const {
  std::vector<std::string> keys;
  for (const Pair& pair : pairs_) {
    const Layout::Node& node = from_.nodes[pair.from];
    for (size_t i = 0; i < pair.routes.size(); ++i) {
      const Route& route = pair.routes[i];
      if (route.number == 0 && !LabelOf(from_, node, node.fields[i]).empty())
        keys.push_back(FieldKey(node, LabelOf(from_, node, node.fields[i])));
      if (route.values == nullptr) continue;
      for (const auto& [value, lacked] : route.values->lacked())
        keys.push_back(EnumeratorKey(node, lacked.name));
    }
  }
  return keys;
}

std::vector<Translation::Replacement> Translation::Replacements() const {
  std::vector<Replacement> all;
  for (const Pair& pair : pairs_) {
    const Layout::Node& from = from_.nodes[pair.from];
    const Layout::Node& to = to_.nodes[pair.to];
    for (size_t i = 0; i < pair.routes.size(); ++i) {
      const Route& route = pair.routes[i];
      if (pair.in_order && route.number == 0 && route.conflict == i + 1) {
        all.push_back(
            {&pair, false, LabelOf(from_, from, from.fields[i]), LabelOf(to_, to, to.fields[i])});
      }
      if (route.values == nullptr) continue;
      for (const auto& [value, lacked] : route.values->lacked()) {
        if (lacked.is_in_place) all.push_back({&pair, true, lacked.name, lacked.rival});
      }
    }
  }
  return all;
}

std::optional<Layout> Translation::WithReadersEnumerators(bool only_far) const {
  const auto is_far = [](const auto& named) {
    return named.first < 0 || named.first >= kNamedEnumeratorsMax;
  };
  std::optional<Layout> named;
  for (const Pair& pair : pairs_) {
    for (size_t i = 0; i < pair.routes.size(); ++i) {
      const Route& route = pair.routes[i];
      if (route.number == 0 || route.conflict != 0) continue;
      const auto& written = from_.nodes[pair.from].fields[i].enumerators;
      const auto& read = to_.nodes[pair.to].fields[route.number - 1].enumerators;
      if (read == nullptr || (written != nullptr && written->HasFarNames())) continue;
      Layout::Enum more = written != nullptr ? *written : Layout::Enum();
      const size_t before = more.names.size();
      for (const auto& own : read->names) {
        // A near enumerator may have moved to a far value.
        const auto is_same = [&](const auto& other) { return other.second == own.second; };
        const bool is_missing = is_far(own) || (written == nullptr && !only_far);
        if (is_missing && std::ranges::none_of(more.names, is_same)) more.names.insert(own);
      }
      if (more.names.size() == before) continue;
      if (written == nullptr) more.changes = read->changes;
      if (!named.has_value()) named = from_;
      named->nodes[pair.from].fields[i].enumerators =
          std::make_shared<const Layout::Enum>(std::move(more));
    }
  }
  return named;
}

std::vector<Status> Translation::Refusals(bool with_declared) const {
  std::vector<Status> refusals;
  for (const Pair& pair : pairs_) {
    for (uint32_t number = 1; number <= pair.routes.size(); ++number) {
      const Route& route = pair.routes[number - 1];
      const Status refused = Refusal(pair, number);
      if (!refused.ok() && (with_declared || !route.is_declared)) refusals.push_back(refused);
      if (route.values == nullptr) continue;
      for (const auto& [value, lacked] : route.values->lacked()) {
        if (!lacked.is_carried && (with_declared || !lacked.is_declared))
          refusals.push_back(LacksEnumerator(pair, number, value));
      }
    }
  }
  return refusals;
}

// The reader checks the range of a number itself, but cannot see that its sign was another one.
bool Translation::Fits(const Pair& pair, const Route& route, const WireField& field) const {
  if (field.number > pair.routes.size()) return true;
  const LayoutType from = from_.nodes[pair.from].fields[field.number - 1].type;
  const LayoutType to = to_.nodes[pair.to].fields[route.number - 1].type;
  if (from == to || !IsWholeNumber(from)) return true;
  const uint64_t most = to == LayoutType::kBool ? 1 : INT64_MAX;
  WireInput in(field.type == WireType::kLength ? field.body : field.value);
  for (uint64_t number = 0; in.Varint(&number);) {
    if (number > most) return false;
  }
  return true;
}

std::string Translation::NameOf(const Pair& pair, uint32_t number) const {
  const std::string& name = to_.nodes[pair.to].name;
  return FieldText(from_, pair.from, number) + (name.empty() ? "" : " of " + name);
}

Status Translation::Conflict(const Pair& pair, uint32_t number) const {
  const Route& route = pair.routes[number - 1];
  const std::string what = "cannot read " + NameOf(pair, number);
  constexpr char kMigrate[] = "; a State can also get a higher schema version with a migration";
  if (route.may_have_moved) {
    return CannotTranslate(absl::StrCat(
        what, ": only its position identifies it, and its tuple or variant had ",
        pair.routes.size(), " elements and has ", to_.nodes[pair.to].fields.size(),
        " in this program. If no element has moved, declare that after the type: template <> "
        "inline constexpr std::string_view quern::kChangesOf<TheType> = \"appended\". Otherwise "
        "keep the former type, and add a field",
        kMigrate));
  }
  const std::string other = FieldText(to_, pair.to, route.conflict);
  if (route.number == 0) {
    const Layout::Node& written = from_.nodes[pair.from];
    const Layout::Node& read = to_.nodes[pair.to];
    const std::string former = LabelOf(from_, written, written.fields[number - 1]);
    const std::string later = LabelOf(to_, read, read.fields[route.conflict - 1]);
    if (former.empty() || later.empty())
      return CannotTranslate(what + ": it may have become " + other + ". Keep its position" +
                             kMigrate);
    return CannotTranslate(what + ": " +
                           AdviceToDeclare(read.is_variant ? "TheVariant" : "", former, later));
  }
  return CannotTranslate(what + ": it was written as " +
                         TypeText(from_.nodes[pair.from].fields[number - 1]) + ", and " + other +
                         " of this program is " +
                         TypeText(to_.nodes[pair.to].fields[route.number - 1]) +
                         ". Keep its type, and add a field with another name" + kMigrate);
}

}  // namespace quern::internal
