#include "json/json_tree.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/http/limits.h"
#include "quern/runtime/utf8_text.h"

#define json quern_json  // as in boost_json.h
#include <boost/json/src.hpp>
#undef json

namespace quern::http {

// Takes the events of Boost's parser (https://www.boost.org/doc/libs/1_81_0/libs/json/doc/html/json/ref/boost__json__basic_parser.html),
// which recurses at most kJsonDepthMax times. A text with escapes comes in parts.
class JsonTree::Builder {
 public:
  using Text = boost::quern_json::string_view;
  using Error = boost::system::error_code;

  explicit Builder(JsonTree& tree) : tree_(tree) {}

  // NOLINTBEGIN(readability-identifier-naming, readability-named-parameter)
  static constexpr size_t max_array_size = SIZE_MAX;
  static constexpr size_t max_object_size = SIZE_MAX;
  static constexpr size_t max_string_size = SIZE_MAX;
  static constexpr size_t max_key_size = SIZE_MAX;

  bool on_null(Error&) { return Add(Type::kNull, ""); }
  bool on_bool(bool value, Error&) { return Add(Type::kBool, value ? "true" : "false"); }
  bool on_int64(int64_t, Text text, Error&) { return Add(Type::kNumber, text); }
  bool on_uint64(uint64_t, Text text, Error&) { return Add(Type::kNumber, text); }
  bool on_double(double, Text text, Error&) { return Add(Type::kNumber, text); }
  bool on_string(Text text, size_t, Error&) { return Add(Type::kString, text); }
  bool on_number_part(Text text, Error&) { return Append(text, part_); }
  bool on_string_part(Text text, size_t, Error&) { return Append(text, part_); }
  bool on_key_part(Text text, size_t, Error&) { return Append(text, tree_.texts_); }
  bool on_key(Text text, size_t, Error&) { return Append(text, tree_.texts_); }
  bool on_object_begin(Error&) { return Open(Type::kObject); }
  bool on_array_begin(Error&) { return Open(Type::kList); }
  bool on_object_end(size_t, Error&) { return Close(); }
  bool on_array_end(size_t, Error&) { return Close(); }
  static bool on_document_begin(Error&) { return true; }
  static bool on_document_end(Error&) { return true; }
  static bool on_comment_part(Text, Error&) { return true; }
  static bool on_comment(Text, Error&) { return true; }
  // NOLINTEND(readability-identifier-naming, readability-named-parameter)

 private:
  static bool Append(std::string_view text, std::string& to) {
    to += text;
    return true;
  }

  bool Add(Type type, std::string_view text) {
    tree_.AddNode(type, part_.empty() ? text : part_.append(text));
    part_.clear();
    return true;
  }

  bool Open(Type type) {
    open_.at(depth_++) = static_cast<uint32_t>(tree_.nodes_.size());
    return Add(type, "");
  }

  bool Close() {
    const uint32_t node = open_[--depth_];
    tree_.nodes_[node].size = static_cast<uint32_t>(tree_.nodes_.size() - node);
    return true;
  }

  JsonTree& tree_;
  std::array<uint32_t, kJsonDepthMax> open_{};
  size_t depth_ = 0;
  std::string part_;
};

StatusOr<JsonTree> JsonTree::Parse(std::string_view bytes) {
  namespace library = boost::quern_json;
  if (bytes.size() > INT32_MAX) return absl::InvalidArgumentError("the JSON has 2 GiB or more");
  const StatusOr<std::string_view> text = Utf8Text(bytes);
  if (!text.ok()) return text.status();
  const std::string_view json = *text;
  JsonTree tree;
  tree.nodes_.reserve(16);
  tree.texts_.reserve(json.size());
  library::parse_options options;
  options.max_depth = kJsonDepthMax;
  library::basic_parser<Builder> parser(options, tree);
  boost::system::error_code error;
  const size_t read = parser.write_some(/*more=*/false, json.data(), json.size(), error);
  if (!error && read == json.size()) return tree;
  if (error == library::error::too_deep)
    return absl::InvalidArgumentError(
        absl::StrCat("the JSON is nested deeper than ", kJsonDepthMax, " levels"));
  const std::string_view before = json.substr(0, read);
  return absl::InvalidArgumentError(
      absl::StrCat("the text is no JSON: ", error ? error.message() : "a second value", " at line ",
                   1 + std::ranges::count(before, '\n'), ", column ", read - before.rfind('\n')));
}

}  // namespace quern::http
