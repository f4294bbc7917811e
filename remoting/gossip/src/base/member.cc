#include "quern/gossip/member.h"

#include <algorithm>
#include <cstring>
#include <ostream>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/hex.h"

namespace quern::gossip {

MemberId MemberId::Generate(Random& random) {
  const std::array<uint64_t, 2> words = {random.Next(), random.Next() | 1};  // never all zeros
  MemberId id;
  std::memcpy(id.bytes.data(), words.data(), id.bytes.size());
  return id;
}

StatusOr<MemberId> MemberId::Parse(std::string_view text) {
  std::string digits(text);
  absl::StripAsciiWhitespace(&digits);
  std::erase(digits, '-');
  if (digits.size() == 32 && std::ranges::all_of(digits, absl::ascii_isxdigit)) {
    if (const auto id = FromBytes(quern::internal::BytesOfHex(digits))) return *id;
  }
  return absl::InvalidArgumentError(
      absl::StrCat("\"", absl::CHexEscape(std::string(text.substr(0, 64))),
                   "\" is not a member id: write a UUID or 32 hexadecimal digits, not all 0"));
}

std::optional<MemberId> MemberId::FromBytes(std::string_view raw) {
  MemberId id;
  if (raw.size() != id.bytes.size()) return std::nullopt;
  std::memcpy(id.bytes.data(), raw.data(), raw.size());
  return id.empty() ? std::nullopt : std::optional(id);
}

std::string MemberId::ToString() const {
  std::string text = absl::BytesToHexString(std::string(view()));
  for (const size_t position : {20, 16, 12, 8}) text.insert(position, 1, '-');
  return text;
}

bool Member::HasTag(std::string_view tag) const {
  return std::ranges::find(tags, tag) != tags.end();
}

std::string Member::ToString() const {
  return absl::StrCat(name.empty() ? id.ToString() : name, " (", address, ")");
}

std::string_view MemberStateName(MemberState state) {
  constexpr std::array<std::string_view, 4> kNames = {"alive", "suspect", "failed", "left"};
  return kNames[static_cast<size_t>(state)];
}

std::string_view MemberChangeName(MemberChange change) {
  constexpr std::array<std::string_view, 7> kNames = {"joined", "updated", "suspect", "alive",
                                                      "failed", "left",    "removed"};
  return kNames[static_cast<size_t>(change)];
}

std::ostream& operator<<(std::ostream& out, const MemberId& id) { return out << id.ToString(); }

std::ostream& operator<<(std::ostream& out, MemberState state) {
  return out << MemberStateName(state);
}

std::ostream& operator<<(std::ostream& out, MemberChange change) {
  return out << MemberChangeName(change);
}

}  // namespace quern::gossip
