#include "description/stored_signs.h"

#include <string>

#include <absl/strings/str_cat.h>

#include "codec/wire_sort.h"
#include "quern/runtime/internal/cause.h"

namespace quern::internal {
namespace {

// It is stored only as a sign. The other sign is kInteger.
constexpr ValueSort kUnsignedSort{5};
constexpr std::string_view kSignedEvents = "events";  // no part and no version has this name

std::string NameOfSign(std::string_view part) { return std::string("\177").append(part); }
std::string NameOfSign(uint32_t version) { return NameOfSign(std::to_string(version)); }

Status CompareSigns(const KindDescription& kind, const std::string& stored,
                    const KindRelease& release, const std::string& own, const char* way_out) {
  const auto first = kind.map_sorts.find(stored);
  const auto present = release.maps.find(own);
  if (first == kind.map_sorts.end() || present == release.maps.end() ||
      first->second == present->second)
    return absl::OkStatus();
  const std::string why =
      absl::StrCat("is outside the range from 0 to 2^63 - 1, and its type was ",
                   first->second == kUnsignedSort ? "unsigned" : "signed",
                   " in an earlier release, unlike in this program. Keep that sign, or ", way_out);
  return WithCause(absl::DataLossError(why), ErrorCause::kUnknownValue);
}

}  // namespace

void NoteSignOfState(KindRelease& release, bool is_signed) {
  release.maps[NameOfSign(release.schema_version)] =
      is_signed ? ValueSort::kInteger : kUnsignedSort;
}

void NoteSignOfMap(KindRelease& release, std::string_view part, bool is_signed) {
  release.maps[NameOfSign(part)] = is_signed ? ValueSort::kInteger : kUnsignedSort;
}

void NoteSignOfEvents(KindRelease& release, Sign sign) {
  if (sign.has_value()) NoteSignOfMap(release, kSignedEvents, sign == kSignOfSigned);
}

Status CheckSignOfState(const KindDescription& kind, const KindRelease& release, uint32_t version,
                        std::string_view bytes) {
  if (release.sort != ValueSort::kInteger || !DependsOnSign(bytes)) return absl::OkStatus();
  return CompareSigns(kind, NameOfSign(version), release, NameOfSign(release.schema_version),
                      "give the State a higher schema version with a migration");
}

Status CheckSignOfEntry(const KindDescription& kind, const KindRelease& release,
                        std::string_view part, std::string_view bytes) {
  if (!DependsOnSign(bytes)) return absl::OkStatus();
  const std::string name = NameOfSign(part);
  return CompareSigns(kind, name, release, name, "add a map with another name");
}

Status CheckSignOfEvent(const KindDescription& kind, Sign own, std::string_view bytes) {
  if (!SignBeside(own, bytes).has_value()) return absl::OkStatus();
  KindRelease release;
  NoteSignOfEvents(release, own);
  return CheckSignOfEvents(kind, release);
}

Status CheckSignOfEvents(const KindDescription& kind, const KindRelease& release) {
  const std::string name = NameOfSign(kSignedEvents);
  return CompareSigns(kind, name, release, name, "record such numbers in a struct");
}

}  // namespace quern::internal
