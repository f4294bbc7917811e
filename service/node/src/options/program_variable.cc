#include "options/program_variable.h"

#include <optional>
#include <string>
#include <utility>

#include "options/setting_types.h"
#include "options/values.h"

namespace quern::internal {
namespace {

struct VariableType {
  static constexpr SettingType kInteger = {ValueKind::kNumber, "N", "a whole number"};

  SettingType operator()(bool*) const { return setting_types::YesOrNo::kType; }
  SettingType operator()(int*) const { return kInteger; }
  SettingType operator()(int64_t*) const { return kInteger; }
  SettingType operator()(double*) const {
    return {ValueKind::kNumber, "NUMBER", "a number, for example 0.5"};
  }
  SettingType operator()(Duration*) const { return setting_types::Span::kType; }
  SettingType operator()(std::string*) const { return setting_types::Text::kType; }
  SettingType operator()(std::vector<std::string>*) const { return setting_types::List::kType; }
};

struct VariableReader {
  SettingValue operator()(const bool* value) const { return {*value ? "true" : "false"}; }
  SettingValue operator()(const int* value) const { return {std::to_string(*value)}; }
  SettingValue operator()(const int64_t* value) const { return {std::to_string(*value)}; }
  SettingValue operator()(const double* value) const { return {FormatNumber(*value)}; }
  SettingValue operator()(const Duration* value) const { return {FormatDuration(*value)}; }
  SettingValue operator()(const std::string* value) const { return {*value}; }
  SettingValue operator()(const std::vector<std::string>* value) const { return {.items = *value}; }
};

// Each call returns false if the text is invalid.
struct VariableWriter {
  bool operator()(bool* field) const { return setting_types::Assign(*field, ParseYesOrNo(text)); }
  bool operator()(int* field) const {
    const std::optional<int64_t> number = ParseInteger(text);
    return number && std::in_range<int>(*number) && setting_types::Assign(*field, number);
  }
  bool operator()(int64_t* field) const {
    return setting_types::Assign(*field, ParseInteger(text));
  }
  bool operator()(double* field) const { return setting_types::Assign(*field, ParseNumber(text)); }
  bool operator()(Duration* field) const {
    return setting_types::Assign(*field, ParseDuration(text));
  }
  bool operator()(std::string* field) const {
    *field = text;
    return true;
  }
  bool operator()(std::vector<std::string>* field) const {
    *field = SplitList(text);
    return true;
  }

  std::string_view text;
};

}  // namespace

SettingType TypeOfVariable(const ProgramVariable& variable) {
  return std::visit(VariableType(), variable);
}

SettingValue ReadVariable(const ProgramVariable& variable) {
  return std::visit(VariableReader(), variable);
}

std::string_view WriteVariable(const ProgramVariable& variable, const SettingValue& value) {
  if (value.items) {
    auto* const* list = std::get_if<std::vector<std::string>*>(&variable);
    if (list == nullptr) return TypeOfVariable(variable).advice;
    **list = *value.items;
    return {};
  }
  if (std::visit(VariableWriter{value.text}, variable)) return {};
  const bool overflows = std::holds_alternative<int*>(variable) && ParseInteger(value.text);
  return overflows ? "a whole number of at most 32 bits" : TypeOfVariable(variable).advice;
}

}  // namespace quern::internal
