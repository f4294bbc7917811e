#include "tools/operate/message_body.h"

#include <algorithm>
#include <boost/json/parser.hpp>
#include <iostream>
#include <string_view>

#include "quern/runtime/utf8_text.h"
#include "tools/files.h"

namespace quern::tools {
namespace {

constexpr size_t kDepthMax = 100;  // as in protobuf

StatusOr<std::string> ReadInput() {
  std::string text(kFileBytesMax + 1, '\0');
  std::cin.read(text.data(), static_cast<std::streamsize>(text.size()));
  text.resize(static_cast<size_t>(std::cin.gcount()));
  if (text.size() > kFileBytesMax) return absl::InvalidArgumentError("it is larger than 1 MiB");
  return text;
}

// Returns what is wrong with `text` and where; nothing if it is JSON.
std::string ProblemOf(std::string_view text) {
  if (text.find_first_not_of(" \t\r\n") == std::string_view::npos) return "it is empty; write {}";
  boost::json::parse_options options;
  options.max_depth = kDepthMax;
  boost::json::parser parser({}, options);
  boost::system::error_code error;
  const std::string_view valid = text.substr(0, parser.write(text.data(), text.size(), error));
  if (!error) return "";
  return error.message() + " at line " + std::to_string(std::ranges::count(valid, '\n') + 1) +
         ", column " + std::to_string(valid.size() - valid.rfind('\n'));
}

}  // namespace

StatusOr<std::string> ReadMessageBody(const std::string& argument) {
  if (argument.empty()) return argument;
  const bool from_input = argument == "-" || argument == "@-";
  const bool from_file = !from_input && argument.starts_with('@');
  const StatusOr<std::string> bytes = from_input  ? ReadInput()
                                      : from_file ? ReadFile(argument.substr(1))
                                                  : argument;
  const StatusOr<std::string_view> body = bytes.ok() ? Utf8Text(*bytes) : bytes.status();
  if (!body.ok()) {
    return absl::InvalidArgumentError("cannot read the body: " +
                                      std::string(body.status().message()));
  }
  const std::string problem = ProblemOf(*body);
  if (problem.empty()) return std::string(*body);
  return absl::InvalidArgumentError(
      "the body is not JSON: " + problem +
      (from_input || from_file ? "" : R"(. Quote it as in '{"name": "text"}', or write @FILE)"));
}

}  // namespace quern::tools
