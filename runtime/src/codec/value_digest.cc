#include "codec/value_digest.h"

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

#include <xxhash.h>

#include "quern/runtime/limits.h"

namespace quern::internal {
namespace {

// The finaliser of SplitMix64 (Steele et al., 2014), over both numbers.
uint64_t MixDigests(uint64_t first, uint64_t second) {
  uint64_t mixed = (first + 1) * 0x9e3779b97f4a7c15 + second;
  mixed = (mixed ^ (mixed >> 30)) * 0xbf58476d1ce4e5b9;
  mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111eb;
  return mixed ^ (mixed >> 31);
}

bool HasSchemaFields(const Schema& schema) {
  return schema.kind == SchemaKind::kMessage || schema.kind == SchemaKind::kVariant;
}

const Schema& SchemaOfValues(const SchemaField& field) {
  return field.kind >= SchemaKind::kOptional ? *field.schema->element : *field.schema;
}

// Reads a number. Both zeros of floating point are equal.
bool TakeNumberBits(WireType type, WireInput& input, uint64_t& bits) {
  if (type == WireType::kVarint) return input.Varint(&bits);
  uint32_t half = 0;
  if (!(type == WireType::kFixed32 ? input.Fixed(&half) : input.Fixed(&bits))) return false;
  if (type == WireType::kFixed32) bits = uint64_t{half} << 32;
  if ((bits << 1) == 0) bits = 0;
  return true;
}

// Returns the initial value of the struct at `path`, by decoding bytes in which that struct is empty.
std::string InitialValueAt(const std::vector<uint32_t>& path,
                           const ValueDigest::Complete& complete) {
  std::string bytes;
  for (const uint32_t number : std::views::reverse(path)) {
    const std::string inner = std::exchange(bytes, {});
    AppendTag(number, WireType::kLength, &bytes);
    AppendBody(inner, &bytes);
  }
  bytes = complete(bytes);
  WireInput input(bytes);
  for (const uint32_t number : path) {
    WireField field;
    while (field.number != number) {
      if (!input.Field(&field)) return "";
    }
    input = WireInput(field.body);
  }
  return std::string(input.rest());
}

// An alternative has the name of its struct. The others, and the parts of a tuple, have none.
std::vector<std::string_view> NamesForDigest(const Schema& schema) {
  std::vector<std::string_view> names = FieldNames(schema);
  names.resize(schema.count);
  for (uint32_t i = 0; schema.kind == SchemaKind::kVariant && i < schema.count; ++i) {
    std::string_view name = StructName(*schema.fields[i].schema);
    name = name.substr(0, name.find('<'));
    names[i] = name.substr(name.rfind(':') + 1);
  }
  return names;
}

// Follows declared renames backwards. The bound ends a circle of them.
std::string_view FirstName(const Layout::Changes& changes, std::string_view name) {
  for (size_t step = 0; step < changes.size() && !name.empty(); ++step) {
    const auto rename = std::ranges::find(changes, name, &Layout::Changes::value_type::second);
    if (rename == changes.end()) break;
    name = rename->first;
  }
  return name;
}

std::map<uint64_t, uint64_t> HashesOfEnumerators(const Layout::Field& field) {
  std::map<uint64_t, uint64_t> hashes;
  if (field.enumerators == nullptr) return hashes;
  for (const auto& [number, name] : field.enumerators->names)
    hashes[static_cast<uint64_t>(number)] =
        DigestOfBytes(FirstName(field.enumerators->changes, name));
  return hashes;
}

// It returns bytes and no digest, so that a field counts the same in a program that does not know it.
std::string SortedProtobuf(const ProtobufType& type, std::string_view bytes, int depth) {
  if (type.descriptor == nullptr || depth > kCodecDepthMax) return std::string(bytes);
  std::vector<std::tuple<uint32_t, size_t, std::string>> fields;  // number, place and bytes
  for (WireInput input(bytes); !input.empty();) {
    WireField field;
    if (!input.Field(&field)) return std::string(bytes);
    auto& [number, place, encoded] = fields.emplace_back(field.number, fields.size(), "");
    AppendTag(number, field.type, &encoded);
    if (field.type != WireType::kLength) {
      encoded.append(field.value);
      continue;
    }
    const ProtobufType inner = type.of_field(type.descriptor, static_cast<int>(number));
    if (inner.is_map_entry) place = 0;
    AppendBody(SortedProtobuf(inner, field.body, depth + 1), &encoded);
  }
  std::ranges::sort(fields);
  std::string sorted;
  for (const auto& field : fields) sorted += std::get<std::string>(field);
  return sorted;
}

}  // namespace

uint64_t DigestOfBytes(std::string_view bytes) { return XXH3_64bits(bytes.data(), bytes.size()); }

uint64_t DigestOfProtobuf(const ProtobufType& type, std::string_view bytes) {
  return DigestOfBytes(SortedProtobuf(type, bytes, 0));
}

ValueDigest::ValueDigest(const Schema& schema, const Layout& layout, const Complete& complete)
    : ValueDigest(schema, nullptr, complete) {
  by_names_.reset(new ValueDigest(schema, &layout, complete));
  timeless_.reset(new ValueDigest(schema, &layout, complete, /*counts_times=*/false));
}

ValueDigest::ValueDigest(const Schema& schema, const Layout* names, const Complete& complete,
                         bool counts_times)
    : schema_(schema), names_(names), counts_times_(counts_times) {
  std::vector<uint32_t> path;
  Learn(schema, 0, path, complete);
}

void ValueDigest::Learn(const Schema& schema, uint32_t node, std::vector<uint32_t>& path,
                        const Complete& complete) {
  if (!HasSchemaFields(schema) || fields_.contains(&schema)) return;
  const Layout::Node* const named = names_ == nullptr ? nullptr : &names_->nodes[node];
  std::vector<Field>& fields = fields_[&schema];
  std::map<std::string_view, uint64_t> uses;
  for (std::string_view name : NamesForDigest(schema)) {
    if (named != nullptr) name = FirstName(named->changes, name);
    fields.push_back({.name = MixDigests(DigestOfBytes(name), uses[name]++)});
    if (named != nullptr)
      fields.back().enumerators = HashesOfEnumerators(named->fields[fields.size() - 1]);
  }
  const std::string initial =
      schema.kind == SchemaKind::kMessage ? InitialValueAt(path, complete) : "";
  WireInput input(initial);
  for (uint32_t i = 0; i < schema.count; ++i) {
    path.push_back(i + 1);
    Learn(SchemaOfValues(schema.fields[i]), named == nullptr ? 0 : named->fields[i].node, path,
          complete);
    path.pop_back();
    fields[i].initial = TakeField(schema, i, input);
  }
}

uint64_t ValueDigest::OfMessage(const Schema& schema, std::string_view bytes) const {
  const auto known = fields_.find(&schema);
  if (known == fields_.end()) return DigestOfBytes(bytes);  // in Learn(), for a recursive type
  uint64_t sum = MixDigests(0, 0);  // a round number could equal the bits of a round time
  WireInput input(bytes);
  for (uint32_t i = 0; i < schema.count; ++i) {
    const Field& field = known->second[i];
    const uint64_t digest = TakeField(schema, i, input);
    if (digest != field.initial) sum += MixDigests(field.name, digest);
  }
  return input.empty() ? sum : sum + DigestOfBytes(input.rest());
}

uint64_t ValueDigest::TakeField(const Schema& message, uint32_t index, WireInput& input) const {
  const Schema& values = SchemaOfValues(message.fields[index]);
  const bool is_unordered = message.fields[index].schema->is_unordered;
  uint64_t digest = 0;
  const auto add = [&](uint64_t value) {
    digest = is_unordered ? digest + MixDigests(0, value) : MixDigests(digest, value);
  };
  WireField field;
  for (WireInput next = input; next.Field(&field) && field.number == index + 1; input = next) {
    if (!counts_times_ && values.kind == SchemaKind::kTimePoint) continue;
    const bool has_body = field.type == WireType::kLength;
    if (has_body && !IsNumber(values.kind)) {
      add(OfBody(values, field.body));
      continue;
    }
    WireInput numbers(has_body ? field.body : field.value);
    const WireType type = has_body ? WireTypeOf(values.kind) : field.type;
    const auto* const names =
        names_ == nullptr ? nullptr : &fields_.at(&message)[index].enumerators;
    for (uint64_t bits = 0; TakeNumberBits(type, numbers, bits);)
      add(names != nullptr && names->contains(bits) ? names->at(bits) : bits);
  }
  return digest;
}

uint64_t ValueDigest::OfBody(const Schema& schema, std::string_view body) const {
  if (HasSchemaFields(schema)) return OfMessage(schema, body);
  return schema.protobuf == nullptr ? DigestOfBytes(body)
                                    : DigestOfProtobuf(schema.protobuf(), body);
}

std::vector<uint64_t> ValueDigest::OfEarlierForms(std::string_view bytes) const {
  std::vector<size_t> begins;
  std::vector<uint32_t> changed;  // the fields that do not have their initial value
  WireInput input(bytes);
  for (uint32_t i = 0; i < schema_.count; ++i) {
    begins.push_back(bytes.size() - input.rest().size());
    if (TakeField(schema_, i, input) != fields_.at(&schema_)[i].initial) changed.push_back(i);
  }
  std::vector<uint64_t> forms;
  for (uint32_t i = 0; i < schema_.count; ++i) {
    if (changed.empty() || i > changed.back())
      forms.push_back(DigestOfBytes(bytes.substr(0, begins[i])));
    const bool is_alone = changed.empty() || (changed.size() == 1 && changed[0] == i);
    WireField field;
    if (is_alone && schema_.fields[i].kind < SchemaKind::kOptional &&
        WireInput(bytes.substr(begins[i])).Field(&field)) {
      std::string alone;
      AppendTag(1, field.type, &alone);
      forms.push_back(DigestOfBytes(alone.append(field.value)));
    }
  }
  return forms;
}

}  // namespace quern::internal
