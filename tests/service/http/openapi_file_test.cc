// The contents of the OpenAPI file. openapi_test.py checks that a real port behaves as the file says.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <absl/strings/str_join.h>
#include <google/protobuf/type.pb.h>
#include <gtest/gtest.h>

#include "every_type.h"
#include "json/boost_json.h"
#include "port/openapi.h"
#include "quern/http.h"

// The port refuses the messages of the namespace quern.
namespace bookshop {

struct Search {
  int32_t shelf = 0;
  std::optional<std::string> text;
  std::vector<int32_t> years;
  every::Line sample;
};
struct Clear {};

}  // namespace bookshop

namespace quern::http::openapi_file_test {

using bookshop::Clear;
using bookshop::Search;
using Json = boost::quern_json::value;

struct ShopApi : Protocol<every::Echo(every::Echo), every::Line(Search), void(Clear),
                          google::protobuf::Field(google::protobuf::Field)> {
  static constexpr std::string_view kKind = "shop";
};

Json FileOf(const std::vector<Exposed>& parts, OpenApiFacts facts = {}) {
  if (facts.options_of == nullptr) facts.options_of = [](const std::string&) { return nullptr; };
  return boost::quern_json::parse(OpenApiOf(ExposedApi::Of(parts).value(), facts));
}

const Json& Operation(const Json& file, const char* path, const char* method) {
  return file.at("paths").at(path).at(method);
}

const Json& Fields(const Json& file, const char* component) {
  return file.at("components").at("schemas").at(component).at("properties");
}

std::string Text(const Json& value) { return boost::quern_json::serialize(value); }

std::string Keys(const Json& object) {
  std::vector<std::string> keys;
  for (const auto& member : object.as_object()) keys.emplace_back(member.key());
  return absl::StrJoin(keys, " ");
}

// Returns "path:key query:text".
std::string Parameters(const Json& operation) {
  std::vector<std::string> names;
  for (const Json& one : operation.at("parameters").as_array()) {
    names.push_back(std::string(one.at("in").as_string()) + ":" +
                    one.at("name").as_string().c_str());
  }
  return absl::StrJoin(names, " ");
}

void CollectReferences(const Json& value, std::vector<std::string>& references) {
  if (const auto* const list = value.if_array()) {
    for (const Json& element : *list) CollectReferences(element, references);
  } else if (const auto* const object = value.if_object()) {
    if (const Json* const target = object->if_contains("$ref"))
      references.emplace_back(target->as_string());
    for (const auto& member : *object) CollectReferences(member.value(), references);
  }
}

TEST(OpenApiFileTest, EachReferenceLeadsToAComponent) {
  for (const bool is_exact : {false, true}) {
    const Json file = FileOf({Expose<ShopApi>(), ExposeTopics<every::Card>("cards.*"),
                              ExposeHistory<ShopApi, every::Line>()},
                             {.title = "shop", .is_exact = is_exact, .options_of = nullptr});
    std::vector<std::string> references;

    CollectReferences(file, references);

    EXPECT_EQ(Keys(file.at("x-topics")), "cards.*");
    EXPECT_EQ(Keys(file.at("x-histories").at("shop")), "Line");
    EXPECT_GT(references.size(), 20u);
    for (const std::string& reference : references)
      EXPECT_NO_THROW(file.at_pointer(reference.substr(1))) << reference;
  }
}

TEST(OpenApiFileTest, AMessageWithoutAReplyAnswers204) {
  const Json file = FileOf({Expose<ShopApi, Clear, Search>()});

  EXPECT_EQ(Keys(file.at("paths")), "/v1/shop/{key}/Clear /v1/shop/{key}/Search");
  EXPECT_EQ(Keys(Operation(file, "/v1/shop/{key}/Clear", "post").at("responses")),
            "204 503 504 default");
  EXPECT_EQ(Keys(Operation(file, "/v1/shop/{key}/Search", "post").at("responses")),
            "200 503 504 default");
}

TEST(OpenApiFileTest, AReplyHasAllFieldsAndARequestMayLeaveThemOut) {
  const Json file = FileOf({Expose<ShopApi, every::Echo>()});
  const Json& schemas = file.at("components").at("schemas");

  EXPECT_EQ(Text(schemas.at("LineReply").at("required")), R"(["item","count"])");
  EXPECT_FALSE(schemas.at("Line").as_object().contains("required"));
  EXPECT_EQ(Text(Fields(file, "EchoReply").at("real")), R"({"type":"number"})");
  EXPECT_EQ(Text(Fields(file, "Echo").at("small")),
            R"({"type":"integer","minimum":-128,"maximum":127})");
}

TEST(OpenApiFileTest, AProtobufMessageIsDescribedByItsFields) {
  const Json file = FileOf({Expose<ShopApi, google::protobuf::Field>()});

  EXPECT_EQ(Text(Fields(file, "Field").at("packed")),
            R"({"anyOf":[{"type":"boolean"},{"type":"null"}]})");
  EXPECT_EQ(Text(Fields(file, "Field").at_pointer("/options/anyOf/0")),
            R"({"type":"array","items":{"$ref":"#/components/schemas/Option"}})");
  EXPECT_EQ(Text(Fields(file, "Field").at_pointer("/kind/anyOf/0/anyOf/0/enum/0")),
            R"("TYPE_UNKNOWN")");
}

TEST(OpenApiFileTest, FieldsThatAreNotInThePathGoToTheQueryOrTheBody) {
  const Json file = FileOf({ExposeRoute<ShopApi, Search>("GET /shops/{key}/{shelf}"),
                            ExposeRoute<ShopApi, Search>("PUT /shops/{key}/{shelf}")});
  const Json& put = Operation(file, "/shops/{key}/{shelf}", "put");

  EXPECT_EQ(Parameters(Operation(file, "/shops/{key}/{shelf}", "get")),
            "path:key path:shelf query:text query:years header:Idempotency-Key");
  EXPECT_EQ(Parameters(put), "path:key path:shelf header:Idempotency-Key");
  EXPECT_EQ(Keys(put.at_pointer("/requestBody/content/application~1json/schema/properties")),
            "text years sample");
}

TEST(OpenApiFileTest, AKindThatKeepsNoRepliesOffersNoIdempotencyKey) {
  const GrainOptions plain;

  const Json file = FileOf({Expose<ShopApi, Clear>()},
                           {.title = "shop", .options_of = [&](const auto&) { return &plain; }});

  EXPECT_EQ(Parameters(Operation(file, "/v1/shop/{key}/Clear", "post")), "path:key");
}

TEST(OpenApiFileTest, OnlyAPublicRouteNeedsNoToken) {
  const RouteFunction nothing = [](const auto&...) { return HttpReply(); };

  const Json file = FileOf({ExposeRoute("POST /login", nothing, {.status = 201, .is_public = true}),
                            ExposeRoute("GET /users/{name}", nothing)},
                           {.title = "shop", .needs_token = true, .options_of = nullptr});

  EXPECT_EQ(Text(file.at("security")), R"([{"token":[]}])");
  EXPECT_EQ(Text(Operation(file, "/login", "post").at("security")), "[]");
  EXPECT_EQ(Keys(Operation(file, "/login", "post").at("responses")), "201 default");
  EXPECT_EQ(Keys(Operation(file, "/users/{name}", "get")), "operationId parameters responses");
}

}  // namespace quern::http::openapi_file_test
