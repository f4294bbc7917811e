#include "json/text_fields.h"

#include <algorithm>
#include <map>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/cord.h>
#include <absl/strings/numbers.h>
#include <google/protobuf/descriptor.h>

#include "json/struct_reader.h"
#include "quern/runtime/internal/json_text.h"
#include "quern/runtime/internal/utf8.h"
#include "text/text.h"

namespace quern::http {
namespace {

using TextsByName = std::map<std::string, std::vector<std::string>>;

Status WrongParameter(const std::string& name, const std::string& why) {
  const std::string shown = CleanText(name, 60);
  Status error = absl::InvalidArgumentError(shown + ": " + why);
  error.SetPayload(kFieldPayload, absl::Cord(shown));
  return error;
}

Status CheckUtf8(const std::string& name, const std::vector<std::string>& texts) {
  const auto is_utf8 = [](const std::string& text) { return internal::IsUtf8(text); };
  return std::ranges::all_of(texts, is_utf8) ? absl::OkStatus()
                                             : WrongParameter(name, "the text is not UTF-8");
}

TextsByName GroupByName(TextFields fields) {
  TextsByName groups;
  for (const auto& [name, text] : fields) {
    groups[name.ends_with("[]") ? name.substr(0, name.size() - 2) : name].push_back(text);
  }
  return groups;
}

// A checkbox of a form sends "on". Another word stays, and is refused later.
bool NormalizeBool(std::string& text) {
  bool value = Normalized(text) == "on";
  if (!value && Normalized(text) != "off" && !absl::SimpleAtob(text, &value)) return false;
  text = value ? "true" : "false";
  return true;
}

JsonTree::Type TypeOfTexts(const internal::JsonShape& shape, std::vector<std::string>& texts) {
  using enum internal::JsonShape::Form;
  if (shape.form == kString || shape.form == kBytes) return JsonTree::Type::kString;
  std::erase(texts, "");
  for (std::string& text : texts) {  // a query turns the plus of a zone into a blank
    const size_t blank = text.rfind(' ');
    if (shape.form == kTime && blank != std::string::npos && text.find(':') < blank &&
        absl::ascii_isdigit(text.back()))
      text[blank] = '+';
  }
  if (shape.form == kBool &&
      std::ranges::all_of(texts, [](std::string& text) { return NormalizeBool(text); }))
    return JsonTree::Type::kBool;
  const bool is_number =
      shape.form == kReal || (shape.form == kInteger && shape.enumerators.empty());
  return is_number ? JsonTree::Type::kNumber : JsonTree::Type::kString;
}

// Returns the member that already has the field, or null.
const JsonTree::Node* FindMember(const internal::JsonShape& shape, size_t field,
                                 const JsonTree& json) {
  for (const JsonTree::Node* member = json.root().begin(); member != json.root().end();
       member = member->end()) {
    if (FindField(shape, json.KeyOf(*member)) == field) return member;
  }
  return nullptr;
}

}  // namespace

Status AddTextFields(const internal::JsonShape& shape, TextFields fields, JsonTree& json) {
  using Form = internal::JsonShape::Form;
  if (json.root().type != JsonTree::Type::kObject)
    return absl::OkStatus();  // the reader refuses it
  std::vector<bool> is_added(shape.fields.size());
  for (auto& [name, texts] : GroupByName(fields)) {
    const std::optional<size_t> index = FindField(shape, name);
    if (!index.has_value()) {
      json.AddMember(name, JsonTree::Type::kString, texts);
      continue;
    }
    if (Status valid = CheckUtf8(name, texts); !valid.ok()) return valid;
    if (is_added[*index]) return WrongParameter(name, "the field is there twice");
    is_added[*index] = true;
    const internal::JsonShape& field = *shape.fields[*index].shape;
    const bool is_list = field.form == Form::kList;
    const JsonTree::Type type =
        TypeOfTexts(is_list || field.form == Form::kOptional ? *field.element : field, texts);
    if (texts.empty() || (is_list && texts.size() == 1 && texts.front().empty())) continue;
    const JsonTree::Node* const member = FindMember(shape, *index, json);
    const std::string_view first = member == nullptr ? texts.front() : json.TextOf(*member);
    if (is_list ? member != nullptr : std::ranges::count(texts, first) != std::ssize(texts))
      return WrongParameter(name, "the request gives it different values");
    if (member == nullptr)
      json.AddMember(name, is_list ? JsonTree::Type::kList : type, texts, type);
  }
  return absl::OkStatus();
}

// Protobuf takes numbers in quotes, but no bools (https://protobuf.dev/programming-guides/json/).
StatusOr<std::string> JsonOfTextFields(const google::protobuf::Descriptor& message,
                                       TextFields fields) {
  using FieldType = google::protobuf::FieldDescriptor;
  std::string json = "{";
  for (auto& [name, texts] : GroupByName(fields)) {
    const FieldType* field = message.FindFieldByName(name);
    if (field == nullptr) field = message.FindFieldByCamelcaseName(name);
    if (Status valid = CheckUtf8(name, texts); field != nullptr && !valid.ok()) return valid;
    const bool is_list = field != nullptr && field->is_repeated();
    if (field != nullptr && !is_list &&
        std::ranges::count(texts, texts.front()) != std::ssize(texts))
      return WrongParameter(name, "the request gives it different values");
    if (!is_list) texts.resize(1);
    if (json.size() > 1) json += ',';
    internal::AppendQuoted(name, &json);
    json += is_list ? ":[" : ":";
    for (std::string& text : texts) {
      if (&text != texts.data()) json += ',';
      const bool is_bool =
          field != nullptr && field->type() == FieldType::TYPE_BOOL && NormalizeBool(text);
      is_bool ? static_cast<void>(json += text) : internal::AppendQuoted(text, &json);
    }
    if (is_list) json += ']';
  }
  return json + "}";
}

}  // namespace quern::http
