// The bytes of a layout. A text is its length and its bytes, and all numbers are varints:
//
//   layout  1 (the format), then its nodes
//   node    its name, twice the number of its fields (plus 1 for a variant), then the fields
//   field   its name, type + 16 * count + 64 * kept, and for a struct or variant the node's index
//
// Notes follow as nodes without fields. No field leads to them, so a reader ignores those that it does not know.
// Their names are:
//
//   =2,5=kNew,,kPaid                   the places of an enum's fields among those of all nodes, and the names of its
//                                      values from 0 on
//   +2,5=-1:kLost,0:kNew=removed kOld  replaces the former, if the enum has other values or declared changes
//   !3=renamed sum to cents            the changes that the node 3 declares

#include "quern/runtime/internal/layout.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include "codec/declared_changes.h"
#include "codec/wire_input.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/enum_names.h"
#include "quern/runtime/limits.h"

namespace quern::internal {
namespace {

constexpr uint64_t kLayoutFormat = 1;

Layout::Type LayoutTypeOf(SchemaKind kind) {
  using enum Layout::Type;
  if (kind == SchemaKind::kBool) return kBool;
  if (IsInteger(kind)) return kind <= SchemaKind::kInt64 ? kSigned : kUnsigned;
  switch (kind) {
    case SchemaKind::kFloat:
      return kFloat;
    case SchemaKind::kDouble:
      return kDouble;
    case SchemaKind::kString:
    case SchemaKind::kBytes:
      return kText;
    case SchemaKind::kDuration:
      return kDuration;
    case SchemaKind::kTimePoint:
      return kTimePoint;
    case SchemaKind::kMessage:
      return kStruct;
    case SchemaKind::kVariant:
      return kVariant;
    default:
      return kOwn;
  }
}

// Leaves out namespaces and template arguments, which compilers print in different ways.
std::string_view BareTypeName(const Schema& schema) {
  std::string_view name = schema.names != nullptr ? StructName(schema) : LeafTypeName(schema);
  for (int open = 0; !name.empty() && (open != 0 || name.back() == '>'); name.remove_suffix(1)) {
    open += static_cast<int>(name.back() == '>') - static_cast<int>(name.back() == '<');
  }
  return name.substr(name.rfind(':') + 1);
}

// Returns the index of `item`, which is appended if it is new.
template <typename T>
uint32_t IndexOrAppend(std::vector<T>& items, T item) {
  const auto index = static_cast<size_t>(std::ranges::find(items, item) - items.begin());
  if (index == items.size()) items.push_back(item);
  return static_cast<uint32_t>(index);
}

bool ReadLayoutText(WireInput& in, std::string* text) {
  WireInput body;
  if (!in.Body(&body)) return false;
  *text = body.rest();
  return true;
}

bool ReadLayoutField(WireInput& in, Layout::Field* field) {
  uint64_t shape = 0;
  uint64_t node = 0;
  if (!ReadLayoutText(in, &field->name) || !in.Varint(&shape) || shape >= 128) return false;
  field->type = static_cast<Layout::Type>(shape % 16);
  field->count = static_cast<Layout::Count>(shape / 16 % 4);
  field->kept = shape >= 64;
  if (field->has_node() && (!in.Varint(&node) || node >= kLayoutFieldsMax)) return false;
  field->node = static_cast<uint32_t>(node);
  return field->type >= Layout::Type::kBool && field->type <= Layout::Type::kVariant &&
         field->count <= Layout::Count::kMany;
}

bool ReadLayoutNodes(WireInput& in, std::vector<Layout::Node>* nodes) {
  for (size_t room = kLayoutFieldsMax; !in.empty();) {
    Layout::Node& node = nodes->emplace_back();
    uint64_t size = 0;
    if (!ReadLayoutText(in, &node.name) || !in.Varint(&size) || size / 2 >= room) return false;
    room -= size / 2 + 1;
    node.is_variant = size % 2 == 1;
    for (uint64_t i = 0; i < size / 2; ++i) {
      if (!ReadLayoutField(in, &node.fields.emplace_back())) return false;
    }
  }
  const auto leads_to_its_node = [&](const Layout::Field& field) {
    return !field.has_node() ||
           (field.node < nodes->size() &&
            (*nodes)[field.node].is_variant == (field.type == Layout::Type::kVariant));
  };
  return !nodes->empty() && !nodes->front().is_variant &&
         std::ranges::all_of(*nodes, [&](const Layout::Node& node) {
           return std::ranges::all_of(node.fields, leads_to_its_node);
         });
}

// `present` are the names that the type has.
Layout::Changes ChangesIn(const Schema& schema, const std::vector<std::string>& present,
                          std::string& mistake) {
  if (schema.changes == nullptr) return {};
  const std::string declared = "this program declares \"" + std::string(*schema.changes) + "\"";
  const std::optional<Layout::Changes> changes = ParseChanges(*schema.changes);
  if (!changes.has_value()) {
    mistake = declared + ", which is no list like \"renamed sum to cents, removed debt\"";
    return {};
  }
  for (const auto& change : *changes) {
    if (std::ranges::count(present, change.first) == 0) continue;
    mistake = absl::StrCat(declared, ", but its type still has ", change.first,
                           ": do not use a former name again");
  }
  return *changes;
}

std::shared_ptr<const Layout::Enum> EnumeratorsIn(const Schema& schema, std::string& mistake) {
  if (schema.enumerators == nullptr) return nullptr;
  Layout::Enum found;
  std::vector<std::string> present;
  const auto add = [&](const std::vector<std::string_view>& names, const int64_t* values) {
    for (size_t i = 0; i < names.size(); ++i) {
      if (names[i].empty()) continue;
      found.names.emplace(values != nullptr ? values[i] : static_cast<int64_t>(i), names[i]);
      present.emplace_back(names[i]);
    }
  };
  add(EnumeratorNames(schema), nullptr);
  if (const FarEnumerators* far = schema.far_enumerators) add(EnumeratorNames(*far), far->values);
  found.changes = ChangesIn(schema, present, mistake);
  return found.names.empty() ? nullptr : std::make_shared<const Layout::Enum>(std::move(found));
}

// Returns the text of a note that begins with a plus, or "" if the near names say everything.
std::string WholeEnumText(const Layout::Enum& whole) {
  if (whole.changes.empty() && !whole.HasFarNames()) return "";
  return absl::StrJoin(whole.names, ",", absl::PairFormatter(":")) + "=" +
         ChangesText(whole.changes);
}

// Returns null if the text of the note is malformed.
std::shared_ptr<const Layout::Enum> ReadEnumText(const std::string& text, bool is_whole) {
  const std::pair<std::string, std::string> parts = absl::StrSplit(text, absl::MaxSplits('=', 1));
  const std::optional<Layout::Changes> changes = ParseChanges(parts.second);
  const auto count_max = is_whole ? static_cast<int64_t>(kLayoutFieldsMax) : kNamedEnumeratorsMax;
  if (!changes.has_value() || std::ranges::count(parts.first, ',') >= count_max) return nullptr;
  Layout::Enum read{.changes = *changes};
  int64_t value = -1;
  for (absl::string_view name : absl::StrSplit(parts.first, ',')) {
    if (is_whole) {
      if (!absl::SimpleAtoi(name.substr(0, name.find(':')), &value)) return nullptr;
      name.remove_prefix(name.find(':') + 1);
    } else {
      ++value;
    }
    if (!name.empty()) read.names.emplace(value, name);
  }
  return read.names.empty() ? nullptr : std::make_shared<const Layout::Enum>(std::move(read));
}

// Gives the fields and nodes what the last nodes say about them.
bool ReadNotes(std::vector<Layout::Node>& nodes) {
  std::vector<Layout::Field*> fields;
  for (Layout::Node& node : nodes) {
    for (Layout::Field& field : node.fields) fields.push_back(&field);
    if (node.name.find_first_of("=+!") != 0) continue;
    const std::pair<std::string, std::string> parts =
        absl::StrSplit(absl::string_view(node.name).substr(1), absl::MaxSplits('=', 1));
    size_t index = 0;
    if (node.name.front() == '!') {
      std::optional<Layout::Changes> changes = ParseChanges(parts.second);
      if (!changes.has_value() || !absl::SimpleAtoi(parts.first, &index) || index >= nodes.size())
        return false;
      nodes[index].changes = *std::move(changes);
      continue;
    }
    const auto enumerators = ReadEnumText(parts.second, node.name.front() == '+');
    for (const auto place : absl::StrSplit(parts.first, ',')) {
      if (enumerators == nullptr || !absl::SimpleAtoi(place, &index) || index >= fields.size())
        return false;
      fields[index]->enumerators = enumerators;
    }
  }
  return true;
}

void AppendNote(const std::string& text, std::string* out) {
  AppendBody(text, out);
  AppendVarint(0, out);
}

// `places` are those of the fields of each enum.
void AppendEnumNotes(const std::map<const Layout::Enum*, std::vector<size_t>>& places,
                     std::string* out) {
  std::map<std::string, std::set<size_t>> near;
  std::map<std::string, std::set<size_t>> whole;
  for (const auto& [enumerators, own] : places) {
    near[absl::StrJoin(enumerators->NearNames(), ",")].insert(own.begin(), own.end());
    whole[WholeEnumText(*enumerators)].insert(own.begin(), own.end());
  }
  for (const auto& [sign, notes] : {std::pair("=", &near), std::pair("+", &whole)}) {
    for (const auto& [text, own] : *notes) {
      if (!text.empty()) AppendNote(absl::StrCat(sign, absl::StrJoin(own, ","), "=", text), out);
    }
  }
}

}  // namespace

std::vector<std::string> Layout::Enum::NearNames() const {
  std::vector<std::string> near;
  for (auto named = names.lower_bound(0); named != names.lower_bound(kNamedEnumeratorsMax);
       ++named) {
    near.resize(static_cast<size_t>(named->first));
    near.push_back(named->second);
  }
  return near;
}

bool Layout::Enum::HasFarNames() const {
  return !names.empty() &&
         (names.begin()->first < 0 || names.rbegin()->first >= kNamedEnumeratorsMax);
}

Layout Layout::Of(const Schema& schema) {
  Layout layout;
  std::vector<const Schema*> found = {&schema};
  for (size_t i = 0; i < found.size(); ++i) {
    const Schema& own = *found[i];
    const std::vector<std::string_view> names = FieldNames(own);
    Node node{.name = std::string(BareTypeName(own)),
              .is_variant = own.kind == SchemaKind::kVariant};
    std::vector<std::string> labels;
    for (uint32_t k = 0; k < own.count; ++k) {
      Field& field = node.fields.emplace_back();
      if (k < names.size()) field.name = names[k];
      const Schema* value = own.fields[k].schema;
      if (value->kind >= SchemaKind::kOptional) {
        field.count = value->kind == SchemaKind::kOptional ? Count::kOptional : Count::kMany;
        value = value->element;
      }
      field.type = LayoutTypeOf(value->kind);
      field.enumerators = EnumeratorsIn(*value, layout.mistake);
      if (field.has_node()) field.node = IndexOrAppend(found, value);
      labels.emplace_back(node.is_variant ? BareTypeName(*value) : std::string_view(field.name));
      if (!field.has_node()) field.name = labels.back();
    }
    node.changes = ChangesIn(own, labels, layout.mistake);
    layout.nodes.push_back(std::move(node));
  }
  return layout;
}

StatusOr<Layout> Layout::Parse(std::string_view bytes) {
  WireInput in(bytes);
  uint64_t format = 0;
  if (in.Varint(&format) && format > kLayoutFormat) {
    return WithCause(absl::DataLossError("the layout of the value needs a newer version of Quern"),
                     ErrorCause::kUnknownValue);
  }
  Layout layout;
  if (format == kLayoutFormat && ReadLayoutNodes(in, &layout.nodes) && ReadNotes(layout.nodes))
    return layout;
  return absl::DataLossError("the layout of the value is malformed");
}

std::string Layout::Encode() const {
  std::string out;
  AppendVarint(kLayoutFormat, &out);
  std::vector<uint32_t> reached = {0};
  std::map<const Enum*, std::vector<size_t>> places_by_enum;
  for (size_t i = 0, place = 0; i < reached.size(); ++i) {
    const Node& node = nodes[reached[i]];
    AppendBody(node.name, &out);
    AppendVarint(2 * node.fields.size() + (node.is_variant ? 1 : 0), &out);
    for (const Field& field : node.fields) {
      AppendBody(field.name, &out);
      AppendVarint(static_cast<uint64_t>(field.type) + 16 * static_cast<uint64_t>(field.count) +
                       (field.kept ? 64 : 0),
                   &out);
      if (field.has_node()) AppendVarint(IndexOrAppend(reached, field.node), &out);
      if (field.enumerators != nullptr) places_by_enum[field.enumerators.get()].push_back(place);
      ++place;
    }
  }
  AppendEnumNotes(places_by_enum, &out);
  for (size_t i = 0; i < reached.size(); ++i) {
    const Changes& changes = nodes[reached[i]].changes;
    if (!changes.empty()) AppendNote(absl::StrCat("!", i, "=", ChangesText(changes)), &out);
  }
  return out;
}

std::string LabelOf(const Layout& layout, const Layout::Node& node, const Layout::Field& field) {
  if (!node.is_variant || !field.name.empty()) return field.name;
  return field.has_node() ? layout.nodes[field.node].name : TypeText(field);
}

std::string TypeText(const Layout::Field& field) {
  static constexpr std::string_view kNames[] = {"",
                                                "a bool",
                                                "an integer",
                                                "an unsigned integer",
                                                "a float",
                                                "a double",
                                                "a string or bytes",
                                                "a duration",
                                                "a time point",
                                                "a type with its own Codec",
                                                "a struct",
                                                "a variant"};
  const std::string one(kNames[static_cast<size_t>(field.type)]);
  return field.count == Layout::Count::kMany ? "a container of values that are each " + one : one;
}

}  // namespace quern::internal
