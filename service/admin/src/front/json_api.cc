#include "front/json_api.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/strip.h>
#include <google/protobuf/util/json_util.h>

#include "base/fields.h"
#include "json/protobuf_versions.h"
#include "json/typed_body.h"
#include "quern/runtime/internal/utf8.h"
#include "quern/runtime/utf8_text.h"
#include "server/http_rules.h"
#include "text/text.h"

namespace quern::admin {
namespace {

namespace pb = google::protobuf;
using Field = pb::FieldDescriptor;

std::vector<std::string> FieldNames(const Message& message) {
  std::vector<std::string> names;
  for (int i = 0; i < message.GetDescriptor()->field_count(); ++i)
    names.emplace_back(message.GetDescriptor()->field(i)->name());
  return names;
}

Status SetParameter(Message& request, const std::string& name, const std::string& value) {
  const Field* field = request.GetDescriptor()->FindFieldByName(name);
  if (field == nullptr) field = request.GetDescriptor()->FindFieldByCamelcaseName(name);
  if (field == nullptr)
    return absl::InvalidArgumentError("unknown parameter \"" + name +
                                      "\": " + http::Choices(name, FieldNames(request)));
  const pb::Reflection& access = *request.GetReflection();
  uint32_t number = 0;
  bool flag = true;
  if (field->type() == Field::TYPE_STRING && internal::IsUtf8(value)) {
    access.SetString(&request, field, value);
  } else if (field->type() == Field::TYPE_UINT32 &&
             (value.empty() || absl::SimpleAtoi(value, &number))) {
    access.SetUInt32(&request, field, number);
  } else if (field->type() == Field::TYPE_BOOL &&
             (value.empty() || absl::SimpleAtob(value, &flag))) {
    access.SetBool(&request, field, flag);
  } else {
    return absl::InvalidArgumentError(
        absl::StrCat(name, " is \"", value, "\": write ",
                     field->type() == Field::TYPE_STRING   ? "it in UTF-8"
                     : field->type() == Field::TYPE_UINT32 ? "a whole number"
                     : field->type() == Field::TYPE_BOOL   ? "true or false"
                                                           : "it in the body"));
  }
  return absl::OkStatus();
}

// Keeps the first `count` rows, and sets `next` if there were more.
void CutRows(const Method& method, const Field& rows, int count, Message& response) {
  const pb::Reflection& access = *response.GetReflection();
  if (access.FieldSize(response, &rows) <= count) return;
  while (access.FieldSize(response, &rows) > count) access.RemoveLast(&response, &rows);
  if (method.cursor != nullptr)
    SetTextField(response, "next",
                 method.cursor(access.GetRepeatedMessage(response, &rows, count - 1)));
}

void CutUnanswered(Message& response) {
  constexpr int kNamedMax = 100;
  const pb::Reflection& access = *response.GetReflection();
  const Field* const field = response.GetDescriptor()->FindFieldByName("unanswered");
  const int count = access.FieldSize(response, field);
  if (count <= kNamedMax) return;
  while (access.FieldSize(response, field) > kNamedMax) access.RemoveLast(&response, field);
  AddUnanswered(response, "...",
                absl::UnavailableError(absl::StrCat(count - kNamedMax, " more have not answered")));
}

}  // namespace

StatusOr<std::unique_ptr<Message>> ParseRequest(const Method& method,
                                                const http::HttpRequest& http) {
  std::unique_ptr<Message> request = method.NewRequest();
  const StatusOr<std::string_view> text = Utf8Text(http.body);
  if (!text.ok()) return text.status();
  const std::string body(*text);
  if (http::HasUnknownEscape(body)) {
    return absl::InvalidArgumentError("the JSON has an unknown escape; write a backslash twice");
  }
  if (!http::Normalized(body).empty()) {
    if (const auto parsed = pb::util::JsonStringToMessage(body, request.get()); !parsed.ok()) {
      const std::string why = http::JsonErrorText(parsed);
      if (http::SaysNoString(why, "body")) {
        return absl::InvalidArgumentError(
            R"(write the JSON of the body as a string: "body": "{\"n\": 5}")");
      }
      return absl::InvalidArgumentError(
          "the JSON is no " + std::string(request->GetDescriptor()->name()) + " (" + why +
          "); for its fields " + http::Choices("", FieldNames(*request)));
    }
  }
  const auto parameters = http::ParseQuery(http.query);
  if (!parameters.ok()) return parameters.status();
  for (const auto& [name, value] : *parameters) {
    if (Status set = SetParameter(*request, name, value); !set.ok()) return set;
  }
  return request;
}

http::HttpResponse PageResponse(const Method& method, const Message& request, Message& response) {
  CutUnanswered(response);
  const Field* const rows = response.GetDescriptor()->FindFieldByName(std::string(method.rows));
  const bool has_limit = request.GetDescriptor()->FindFieldByName("limit") != nullptr;
  auto count = static_cast<int>(has_limit ? PageRows(NumberField(request, "limit")) : kRowsMax);
  for (;;) {
    if (rows != nullptr) CutRows(method, *rows, count, response);
    http::HttpResponse page = JsonResponse(200, response);
    if (page.body.size() <= kAnswerBytesMax) return page;
    count = rows == nullptr ? 0 : response.GetReflection()->FieldSize(response, rows) * 2 / 3;
    if (count == 0)
      return ErrorResponse(absl::ResourceExhaustedError(
          absl::StrCat("the answer exceeds ", kAnswerBytesMax, " bytes")));
  }
}

http::HttpResponse JsonResponse(unsigned status, const Message& message) {
  http::HttpResponse response{.status = status, .content_type = "application/json"};
  if (!pb::util::MessageToJsonString(message, &response.body, http::FullJsonOptions()).ok())
    return {.status = 500, .body = "the answer has no JSON\n"};
  response.body += '\n';
  return response;
}

http::HttpResponse ErrorResponse(const Status& error, const char* needs) {
  v1::Error body;
  body.set_code(absl::StatusCodeToString(error.code()));
  body.set_message(http::CleanText(std::string(error.message()), kTextBytesMax));
  if (needs != nullptr && absl::IsUnauthenticated(error)) body.set_needs(needs);
  http::HttpResponse response = JsonResponse(http::HttpStatusOf(error.code()), body);
  if (response.status == 401) response.headers.emplace_back("WWW-Authenticate", "Bearer");
  return response;
}

}  // namespace quern::admin
