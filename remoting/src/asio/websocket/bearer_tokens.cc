#include "quern/remoting/internal/bearer_tokens.h"

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <system_error>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>

#include "asio/websocket/websocket_limits.h"
#include "quern/runtime/utf8_text.h"

namespace quern::remoting {
namespace {

constexpr absl::string_view kScheme = "Bearer ";

// Removes surrounding blanks and the scheme. Returns false if there is no scheme.
bool ConsumeScheme(absl::string_view* text) {
  *text = absl::StripAsciiWhitespace(*text);
  if (!absl::StartsWithIgnoreCase(*text, kScheme)) return false;
  *text = absl::StripAsciiWhitespace(text->substr(kScheme.size()));
  return true;
}

// Removes "NAME: ". A token may have a colon, but no blank. A header that was pasted whole is no name.
std::string ConsumeName(absl::string_view* text) {
  const size_t end = std::min(text->find(": "), text->find(":\t"));
  if (end == absl::string_view::npos) return "";
  const absl::string_view name = absl::StripAsciiWhitespace(text->substr(0, end));
  if (absl::EqualsIgnoreCase(name, "Authorization")) return "";
  text->remove_prefix(end + 1);
  ConsumeScheme(text);
  return std::string(name);
}

// OpenSSL has CRYPTO_memcmp(), but ws:// works without it. `volatile` prevents an early exit.
bool EqualInConstantTime(absl::string_view offered, const std::string& token) {
  volatile size_t difference = offered.size() ^ token.size();
  for (size_t i = 0; i < offered.size(); ++i) {
    difference = difference | static_cast<unsigned char>(offered[i] ^ token[i % token.size()]);
  }
  return difference == 0;
}

}  // namespace

StatusOr<std::unique_ptr<BearerTokens>> BearerTokens::Load(const std::string& option,
                                                           const std::string& file) {
  auto loaded = std::make_unique<BearerTokens>();
  if (file.empty()) return loaded;
  std::ifstream in(file);
  if (!in) {  // The option may hold the token itself, so its value is not shown.
    const std::string why = std::generic_category().message(errno);
    return absl::InvalidArgumentError(option + " cannot be read (" + why +
                                      "); set it to the path of a file with the token");
  }
  const std::string what = option + " \"" + file + "\"";
  int number = 1;
  for (std::string line; std::getline(in, line); ++number) {
    const StatusOr<std::string_view> text = Utf8Text(line, number);
    if (!text.ok())
      return absl::InvalidArgumentError(what + ": " + std::string(text.status().message()));
    absl::string_view token(text->data(), text->size());
    ConsumeScheme(&token);
    if (token.empty() || token.front() == '#') continue;
    const std::string name = ConsumeName(&token);
    if (token.size() > limits::kTokenBytesMax || !std::ranges::all_of(token, absl::ascii_isgraph)) {
      return absl::InvalidArgumentError(
          what + ", line " + std::to_string(number) + ": a token has at most " +
          std::to_string(limits::kTokenBytesMax) +
          " ASCII characters, and no blanks; to name it, write NAME: TOKEN");
    }
    const auto same = std::ranges::find(loaded->tokens_, std::string(token), &Token::text);
    if (same != loaded->tokens_.end() && same->name != name) {
      return absl::InvalidArgumentError(what + ", line " + std::to_string(number) +
                                        ": an earlier line gives this token another name");
    }
    loaded->tokens_.push_back({std::string(token), name});
  }
  if (loaded->empty()) return absl::InvalidArgumentError(what + " has no token");
  return loaded;
}

std::string BearerTokens::Authorization() const {
  return empty() ? std::string() : std::string(kScheme) + tokens_.front().text;
}

bool BearerTokens::Allow(std::string_view authorization) const {
  return empty() || NameOf(authorization) != nullptr;
}

const std::string* BearerTokens::NameOf(std::string_view authorization) const {
  absl::string_view offered(authorization.data(), authorization.size());
  if (!ConsumeScheme(&offered)) return nullptr;
  const std::string* name = nullptr;
  for (const Token& token : tokens_)
    name = EqualInConstantTime(offered, token.text) ? &token.name : name;
  return name;
}

}  // namespace quern::remoting
