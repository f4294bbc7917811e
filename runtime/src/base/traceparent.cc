#include "base/traceparent.h"

#include <algorithm>
#include <cstdint>
#include <string>

#include <absl/strings/str_cat.h>

#include "quern/runtime/headers.h"
#include "quern/runtime/random.h"

namespace quern {
namespace {

constexpr size_t kTraceparentBytes = 55;  // later versions may append "-" and more

bool IsHex(std::string_view text) {
  return std::ranges::all_of(
      text, [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); });
}

bool IsId(std::string_view text) {
  return IsHex(text) && text.find_first_not_of('0') != std::string_view::npos;
}

// Appends 16 random digits that are not all zero.
void AppendRandomId(Random& random, std::string* out) {
  uint64_t number = 0;
  while (number == 0) number = random.Next();
  absl::StrAppend(out, absl::Hex(number, absl::kZeroPad16));
}

}  // namespace

bool internal::IsTraceparent(std::string_view text) {
  if (text.size() < kTraceparentBytes) return false;
  const std::string_view version = text.substr(0, 2);
  const bool longer = text.size() > kTraceparentBytes;
  if (longer && (version == "00" || text[kTraceparentBytes] != '-')) return false;
  return IsHex(version) && version != "ff" && text[kTraceIdAt - 1] == '-' &&
         IsId(text.substr(kTraceIdAt, kTraceIdDigits)) && text[kSpanIdAt - 1] == '-' &&
         IsId(text.substr(kSpanIdAt, kSpanIdDigits)) && text[kFlagsAt - 1] == '-' &&
         IsHex(text.substr(kFlagsAt, 2));
}

std::string_view internal::TraceIdIn(std::string_view traceparent) {
  return traceparent.empty() ? traceparent : traceparent.substr(kTraceIdAt, kTraceIdDigits);
}

std::string NewSpan(std::string_view parent, Random& random) {
  const bool continues = internal::IsTraceparent(parent);
  std::string span = "00-";
  if (continues) {
    span.append(internal::TraceIdIn(parent));
  } else {
    AppendRandomId(random, &span);
    AppendRandomId(random, &span);
  }
  span.push_back('-');
  AppendRandomId(random, &span);
  // Only the lowest bit of the flags, `sampled`, is defined in version 00.
  const bool sampled =
      !continues ||
      std::string_view("02468ace").find(parent[internal::kFlagsAt + 1]) == std::string_view::npos;
  return span.append(sampled ? "-01" : "-00");
}

}  // namespace quern
