#include "json/layout_schema.h"

#include <algorithm>
#include <cstdint>
#include <set>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/unknown_field_set.h>

#include "quern/runtime/internal/utf8.h"
#include "quern/runtime/limits.h"

namespace quern::admin {
namespace {

namespace pb = google::protobuf;
using internal::Layout;
using internal::Schema;
using internal::SchemaKind;

// The facts about all values of one field.
struct FieldValues {
  bool is_wide = false;      // an integer needs more than 32 bits
  bool is_binary = false;    // bytes are no text
  bool is_real = false;      // a time has floating-point ticks
  bool repeats_key = false;  // two elements of one container have the same first field
};

bool NeedsMoreThan32Bits(Layout::Type type, uint64_t number) {
  return type == Layout::Type::kSigned ? !std::in_range<int32_t>(static_cast<int64_t>(number))
                                       : !std::in_range<uint32_t>(number);
}

bool HasWideInteger(Layout::Type type, const std::string& packed) {
  pb::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(packed.data()),
                              static_cast<int>(packed.size()));
  for (uint64_t number = 0; in.ReadVarint64(&number);) {
    if (NeedsMoreThan32Bits(type, number)) return true;
  }
  return false;
}

// Returns the first field of a struct as a text, if it can be the key of a map.
std::string KeyOfEntry(const pb::UnknownFieldSet& entry) {
  if (entry.empty()) return "";
  const pb::UnknownField& key = entry.field(0);
  if (key.type() == pb::UnknownField::TYPE_VARINT) return absl::StrCat(key.varint());
  if (key.type() != pb::UnknownField::TYPE_LENGTH_DELIMITED) return "";
  return std::string(key.length_delimited());
}

// `type` has no node.
Schema SchemaOfLeaf(Layout::Type type, const FieldValues& values) {
  static constexpr Schema kWholeTicks = {.kind = SchemaKind::kInt64};
  static constexpr Schema kRealTicks = {.kind = SchemaKind::kDouble};
  const Schema* const ticks = values.is_real ? &kRealTicks : &kWholeTicks;
  switch (type) {
    case Layout::Type::kBool:
      return {.kind = SchemaKind::kBool};
    case Layout::Type::kSigned:
      return {.kind = values.is_wide ? SchemaKind::kInt64 : SchemaKind::kInt32};
    case Layout::Type::kUnsigned:
      return {.kind = values.is_wide ? SchemaKind::kUint64 : SchemaKind::kUint32};
    case Layout::Type::kFloat:
      return {.kind = SchemaKind::kFloat};
    case Layout::Type::kDouble:
      return {.kind = SchemaKind::kDouble};
    case Layout::Type::kDuration:
      return {.kind = SchemaKind::kDuration, .element = ticks};
    case Layout::Type::kTimePoint:
      return {.kind = SchemaKind::kTimePoint, .element = ticks};
    default:
      return {.kind = values.is_binary ? SchemaKind::kBytes : SchemaKind::kString};
  }
}

}  // namespace

bool IsReadableText(std::string_view bytes) {
  return internal::IsUtf8(bytes) && std::ranges::none_of(bytes, [](char c) {
           return absl::ascii_iscntrl(c) && c != '\t' && c != '\n' && c != '\r';
         });
}

// Collects the FieldValues of each field in a layout.
class LayoutSchema::Survey {
 public:
  explicit Survey(const Layout& layout) : layout_(layout) {
    for (const Layout::Node& node : layout.nodes) values_.emplace_back(node.fields.size());
  }

  // Returns false if the value of the node is malformed, or nested too deeply.
  bool Add(size_t node, const pb::UnknownFieldSet& value, int depth) {
    if (depth > kCodecDepthMax) return false;
    const std::vector<Layout::Field>& fields = layout_.nodes[node].fields;
    std::set<std::pair<size_t, std::string>> keys;
    for (int i = 0; i < value.field_count(); ++i) {
      const pb::UnknownField& part = value.field(i);
      const auto index = static_cast<size_t>(part.number()) - 1;
      if (index >= fields.size()) {
        has_unnamed_ = true;
      } else if (!fields[index].has_node()) {
        AddLeaf(fields[index].type, part, values_[node][index]);
      } else {
        pb::UnknownFieldSet inner;
        if (part.type() != pb::UnknownField::TYPE_LENGTH_DELIMITED ||
            !inner.ParseFromString(part.length_delimited()) ||
            !Add(fields[index].node, inner, depth + 1)) {
          return false;
        }
        values_[node][index].repeats_key |= !keys.emplace(index, KeyOfEntry(inner)).second;
      }
    }
    return true;
  }

  const FieldValues& Of(size_t node, size_t field) const { return values_[node][field]; }

  std::vector<std::string> Notes() const {
    std::vector<std::string> notes;
    const auto add = [&](Layout::Type type, const char* sentence) {
      const std::string fields = BinaryFields(type);
      if (!fields.empty()) notes.push_back(absl::StrCat(sentence, fields, "."));
    };
    add(Layout::Type::kText, "These fields are in base64, because they are not UTF-8: ");
    add(Layout::Type::kOwn, "These fields are in base64, because each has its own Codec: ");
    if (has_unnamed_) notes.emplace_back("Fields that the layout does not name are left out.");
    return notes;
  }

 private:
  static void AddLeaf(Layout::Type type, const pb::UnknownField& part, FieldValues& values) {
    if (part.type() == pb::UnknownField::TYPE_VARINT)
      values.is_wide |= NeedsMoreThan32Bits(type, part.varint());
    values.is_real |= part.type() == pb::UnknownField::TYPE_FIXED64;
    if (part.type() != pb::UnknownField::TYPE_LENGTH_DELIMITED) return;
    const std::string bytes(part.length_delimited());
    if (type == Layout::Type::kText) values.is_binary |= !internal::IsUtf8(bytes);
    if (type == Layout::Type::kOwn) values.is_binary |= !IsReadableText(bytes);
    if (type == Layout::Type::kSigned || type == Layout::Type::kUnsigned)
      values.is_wide |= HasWideInteger(type, bytes);
  }

  // Returns a text like "Cart.picture, Cart.total".
  std::string BinaryFields(Layout::Type type) const {
    std::vector<std::string> names;
    for (size_t n = 0; n < layout_.nodes.size(); ++n) {
      const Layout::Node& node = layout_.nodes[n];
      for (size_t i = 0; i < node.fields.size(); ++i) {
        if (node.fields[i].type != type || !Of(n, i).is_binary) continue;
        names.push_back(node.fields[i].name.empty()
                            ? absl::StrCat("part ", i + 1, " of a pair, tuple or variant")
                            : absl::StrCat(node.name, ".", node.fields[i].name));
      }
    }
    return absl::StrJoin(names, ", ");
  }

  const Layout& layout_;
  std::vector<std::vector<FieldValues>> values_;  // by node and field
  bool has_unnamed_ = false;
};

StatusOr<std::unique_ptr<LayoutSchema>> LayoutSchema::For(const internal::DescribedValue& stored) {
  const StatusOr<Layout> layout = Layout::Parse(stored.layout);
  if (!layout.ok()) return layout.status();
  Survey survey(*layout);
  pb::UnknownFieldSet value;
  if (!value.ParseFromString(std::string(stored.value)) || !survey.Add(0, value, /*depth=*/0))
    return absl::DataLossError("the value does not fit its layout");
  return std::unique_ptr<LayoutSchema>(new LayoutSchema(*layout, survey));
}

LayoutSchema::LayoutSchema(const Layout& layout, const Survey& survey)
    : nodes_(layout.nodes.size()), fields_(layout.nodes.size()), notes_(survey.Notes()) {
  for (size_t n = 0; n < nodes_.size(); ++n) {
    nodes_[n].kind = layout.nodes[n].is_variant ? SchemaKind::kVariant : SchemaKind::kMessage;
  }
  for (size_t n = 0; n < nodes_.size(); ++n) {
    const Layout::Node& node = layout.nodes[n];
    http::StructNames names{.name = node.name};
    for (size_t i = 0; i < node.fields.size(); ++i) {
      const Layout::Field& field = node.fields[i];
      const FieldValues& values = survey.Of(n, i);
      const Schema* part = field.has_node()
                               ? &nodes_[field.node]
                               : &parts_.emplace_back(SchemaOfLeaf(field.type, values));
      if (field.enumerators != nullptr)
        names_[part] = {.enumerators = field.enumerators->NearNames()};
      if (field.count != Layout::Count::kOne) {
        // Only a kContainer becomes a map, which would drop all but one value of a key.
        const SchemaKind many = values.repeats_key ? SchemaKind::kVector : SchemaKind::kContainer;
        const SchemaKind kind = field.count == Layout::Count::kMany ? many : SchemaKind::kOptional;
        part = &parts_.emplace_back(Schema{.kind = kind, .element = part});
      }
      fields_[n].push_back({.schema = part, .kind = part->kind});
      names.fields.push_back(field.name);
    }
    nodes_[n].count = static_cast<uint32_t>(fields_[n].size());
    nodes_[n].fields = fields_[n].data();
    if (node.name.empty()) continue;
    nodes_[n].names = "";  // a struct, not a tuple
    names_[&nodes_[n]] = std::move(names);
  }
}

}  // namespace quern::admin
