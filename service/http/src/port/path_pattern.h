// The method and the path of a route, such as "GET /files/{owner}/{name...}". A value type.

#ifndef QUERN_HTTP_SRC_PORT_PATH_PATTERN_H_
#define QUERN_HTTP_SRC_PORT_PATH_PATTERN_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/http/options.h"

namespace quern::http {

class PathPattern {
 public:
  //   INVALID_ARGUMENT  The message says what is wrong with the text.
  static StatusOr<PathPattern> Parse(std::string_view route);

  const std::string& method() const { return method_; }
  std::vector<std::string> parameters() const;
  // Returns the path as OpenAPI writes it.
  std::string Template() const;

  // Returns the parameters if the path fits. It decodes each segment once, after splitting the path. A slash at
  // the end does not count.
  std::optional<HttpCall::Pairs> Match(std::string_view path) const;

  // Returns true if it takes a path that fits both: a word precedes a parameter, from the left.
  bool Precedes(const PathPattern& other) const;
  bool TakesSameRequests(const PathPattern& other) const;

 private:
  struct Segment {
    enum class Kind : uint8_t { kWord, kParameter, kRest };
    Kind kind;
    std::string text;
  };

  std::string method_;
  std::vector<Segment> segments_;
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_PATH_PATTERN_H_
