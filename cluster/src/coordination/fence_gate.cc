#include "quern/fence_gate.h"

#include <ostream>

#include <absl/strings/str_format.h>

#include "quern/support/whole_number.h"

namespace quern {
namespace {

constexpr size_t kSortableDigits = 16;  // per field

}  // namespace

std::string FencingToken::ToString() const {
  return absl::StrFormat("%d.%d", incarnation, revision);
}

std::string FencingToken::ToSortable() const {
  return absl::StrFormat("%016x%016x", incarnation, revision);
}

StatusOr<FencingToken> FencingToken::Parse(std::string_view text) {
  const size_t dot = text.find('.');
  const bool sortable = dot == std::string_view::npos;
  if (!sortable || text.size() == 2 * kSortableDigits) {
    const size_t end = sortable ? kSortableDigits : dot;
    const int base = sortable ? 16 : 10;
    const auto first = support::WholeNumber<uint64_t>(text.substr(0, end), base);
    const auto second = support::WholeNumber<uint64_t>(text.substr(sortable ? end : end + 1), base);
    if (first && second) return FencingToken{.incarnation = *first, .revision = *second};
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
