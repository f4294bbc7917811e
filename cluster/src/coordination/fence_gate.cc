#include "quern/fence_gate.h"

#include <charconv>
#include <ostream>

#include <absl/strings/str_format.h>

namespace quern {
namespace {

constexpr size_t kSortableDigits = 16;  // per field

bool ParseWhole(std::string_view text, int base, uint64_t* out) {
  const char* const end = text.data() + text.size();
  const std::from_chars_result parsed = std::from_chars(text.data(), end, *out, base);
  return parsed.ec == std::errc() && parsed.ptr == end;
}

}  // namespace

std::string FencingToken::ToString() const {
  return absl::StrFormat("%d.%d", incarnation, revision);
}

std::string FencingToken::ToSortable() const {
  return absl::StrFormat("%016x%016x", incarnation, revision);
}

StatusOr<FencingToken> FencingToken::Parse(std::string_view text) {
  FencingToken token;
  const auto parse = [&](size_t first_end, size_t second_begin, int base) {
    return ParseWhole(text.substr(0, first_end), base, &token.incarnation) &&
           ParseWhole(text.substr(second_begin), base, &token.revision);
  };
  if (const size_t dot = text.find('.'); dot != std::string_view::npos) {
    if (parse(dot, dot + 1, 10)) return token;
  } else if (text.size() == 2 * kSortableDigits && parse(kSortableDigits, kSortableDigits, 16)) {
    return token;
  }
  return absl::InvalidArgumentError(
      "a fencing token is two numbers with a dot between them, or 32 hexadecimal digits");
}

std::ostream& operator<<(std::ostream& out, const FencingToken& token) {
  return out << token.ToString();
}

Status FenceGate::Admit(const FencingToken& token) {
  if (token.revision == 0) {
    return absl::InvalidArgumentError("the fencing token is empty: pass LockGuard::token()");
  }
  if (token < highest) {
    return WithReason(absl::AbortedError("the fencing token " + token.ToString() +
                                         " is stale: " + highest.ToString() + " has been admitted"),
                      Reason::kStaleEpoch);
  }
  highest = token;
  return absl::OkStatus();
}

}  // namespace quern
