#include "base/fields.h"

#include <algorithm>
#include <vector>

#include "quern/admin/limits.h"
#include "quern/admin/v1/admin.pb.h"
#include "text/text.h"

namespace quern::admin {
namespace {

using Field = google::protobuf::FieldDescriptor;
using google::protobuf::Message;

const Field* Find(const Message& message, const std::string& name) {
  return message.GetDescriptor()->FindFieldByName(name);
}

std::vector<const Field*> FieldsWithValues(const Message& message) {
  std::vector<const Field*> fields;
  message.GetReflection()->ListFields(message, &fields);
  return fields;
}

}  // namespace

std::string TextField(const Message& message, const std::string& name) {
  const Field* const field = Find(message, name);
  return field == nullptr ? "" : message.GetReflection()->GetString(message, field);
}

uint32_t NumberField(const Message& message, const std::string& name) {
  const Field* const field = Find(message, name);
  return field == nullptr ? 0 : message.GetReflection()->GetUInt32(message, field);
}

void SetTextField(Message& message, const std::string& name, const std::string& value) {
  message.GetReflection()->SetString(&message, Find(message, name), value);
}

void AddUnanswered(Message& response, const std::string& node, const Status& why) {
  constexpr size_t kWhyBytesMax = 300;
  auto& row = static_cast<v1::Unanswered&>(
      *response.GetReflection()->AddMessage(&response, Find(response, "unanswered")));
  row.set_node(http::CleanText(node, kTextBytesMax));
  row.set_why(http::CleanText(std::string(why.message()), kWhyBytesMax));
}

void RaiseCost(Message& response, double cost_ms) {
  const auto& access = *response.GetReflection();
  const Field* const field = Find(response, "cost_ms");
  access.SetDouble(&response, field, std::max(cost_ms, access.GetDouble(response, field)));
}

void MergeResponse(const Message& from, Message& into) {
  const auto& access = *from.GetReflection();
  for (const Field* field : FieldsWithValues(from)) {
    if (field->is_repeated()) {
      for (int i = 0; i < access.FieldSize(from, field); ++i) {
        access.AddMessage(&into, field)->CopyFrom(access.GetRepeatedMessage(from, field, i));
      }
    } else if (field->name() == "cost_ms") {
      RaiseCost(into, access.GetDouble(from, field));
    } else if (field->type() == Field::TYPE_DOUBLE) {
      access.SetDouble(&into, field, access.GetDouble(into, field) + access.GetDouble(from, field));
    } else if (field->type() == Field::TYPE_UINT32) {
      access.SetUInt32(&into, field, access.GetUInt32(into, field) + access.GetUInt32(from, field));
    } else if (field->type() == Field::TYPE_MESSAGE) {
      MergeResponse(access.GetMessage(from, field), *access.MutableMessage(&into, field));
    }
  }
}

void CleanTexts(Message& message) {
  const auto& access = *message.GetReflection();
  for (const Field* field : FieldsWithValues(message)) {
    const bool is_text = field->type() == Field::TYPE_STRING;
    if (!is_text && field->type() != Field::TYPE_MESSAGE) continue;
    // A cut would spoil these, which are parsed or become part of a cursor.
    const std::string_view name = field->name();
    const bool is_whole =
        name == "reply" || name == "example" || name == "definition" || name == "path";
    const size_t bytes_max = name.ends_with("_json") ? kStateJsonBytesMax
                             : is_whole              ? kAnswerBytesMax / 3
                                                     : kTextBytesMax;
    for (int i = 0; field->is_repeated() && i < access.FieldSize(message, field); ++i) {
      if (is_text) {
        access.SetRepeatedString(
            &message, field, i,
            http::CleanText(access.GetRepeatedString(message, field, i), bytes_max));
      } else {
        CleanTexts(*access.MutableRepeatedMessage(&message, field, i));
      }
    }
    if (is_text && !field->is_repeated())
      access.SetString(&message, field,
                       http::CleanText(access.GetString(message, field), bytes_max));
  }
}

}  // namespace quern::admin
