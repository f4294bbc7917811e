#include "quern/runtime/internal/map_part.h"

#include <algorithm>
#include <iterator>
#include <span>
#include <utility>

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>

#include "base/describe_exception.h"
#include "codec/wire_sort.h"
#include "description/stored_signs.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/stored_map.h"
#include "record/record.h"

namespace quern::internal {

static_assert(kStoredMapKeyBytesMax <= kRowKeyBytesMax);

namespace {

uintptr_t AddressOfEntry(const void* entry) { return reinterpret_cast<uintptr_t>(entry); }

// Returns the words of the program's own members that may lead out of the grain's object, as a conservative
// garbage collector finds its roots. It also reads padding, and atomics that other threads write.
[[gnu::no_sanitize("address", "thread")]] std::vector<uintptr_t> PointersOfMembers(Record& record) {
  constexpr uint64_t kAddressMin = 1 << 16;
  constexpr uint64_t kAddressMax = uint64_t{1} << 48;
  constexpr uint64_t kWithoutTag = (uint64_t{1} << 56) - 1;  // AArch64 ignores the top byte
  const RecordHost& host = *record.host();
  const TypedValue& value = record.value().typed();
  std::vector<std::pair<const void*, size_t>> stored = {{host.grain(), sizeof(GrainBase)},
                                                        {&value, value.MemberBytes()}};
  std::vector<uintptr_t> known = {AddressOfEntry(SystemOf(host.cell()))};
  for (const RecordPart* part : record.parts().all()) {
    known.push_back(AddressOfEntry(part));
    if (part->name().starts_with(kMapPartPrefix))
      stored.emplace_back(part, static_cast<const MapPart*>(part)->MemberBytes());
  }
  const std::span<const std::byte> object = host.object_bytes();
  const uintptr_t begin = AddressOfEntry(object.data());
  std::vector<uintptr_t> pointers;
  for (size_t at = 0; at + sizeof(uintptr_t) <= object.size(); at += sizeof(uintptr_t)) {
    const auto covers = [place = begin + at](const auto& member) {
      return place - AddressOfEntry(member.first) < member.second;
    };
    if (std::ranges::any_of(stored, covers)) continue;
    uintptr_t word = 0;
    __builtin_memcpy(&word, object.data() + at, sizeof word);
    const bool is_address =
        (word & kWithoutTag) >= kAddressMin && (word & kWithoutTag) < kAddressMax;
    if (is_address && word - begin >= object.size() && std::ranges::count(known, word) == 0)
      pointers.push_back(word);
  }
  return pointers;
}

// The check of a release has no host, and compares the signs itself.
Status CheckSignInMap(const RecordHost* host, const MapPart& map, std::string_view bytes) {
  if (!DependsOnSign(bytes) || host == nullptr) return absl::OkStatus();
  return CheckSignOfEntry(host->description(), host->release(), map.name(), bytes);
}

}  // namespace

MapPart::MapPart(GrainBase* grain, std::string_view name, size_t entry_bytes)
    : RecordPart(grain, std::string(kMapPartPrefix).append(name)), entry_bytes_(entry_bytes) {}

void MapPart::Lend(void* entry) {
  Loan& loan = loans_[entry];
  loan.number = ++last_loan_;
  has_borrower_ = true;
  const Turn* const turn = CurrentTurn() != nullptr ? CurrentTurn() : OffloadingTurn();
  const void* const message = turn == nullptr ? nullptr : turn->envelope;  // null in a hook
  if (std::ranges::count(loan.handlers, message) == 0) loan.handlers.push_back(message);
}

void MapPart::OnHandlerEnd(const void* message) {
  if (!std::exchange(has_borrower_, false)) return;
  for (auto& [entry, loan] : loans_) {
    std::erase_if(loan.handlers, [&](const void* one) { return one == message || one == nullptr; });
    has_borrower_ |= !loan.handlers.empty();
  }
}

bool MapPart::Differ(const void* one, const void* other,
                     Status (*encode)(const void*, std::string*)) {
  bool differ = true;
  (void)Caught([&] {
    std::string ones;
    std::string others;
    differ = !encode(one, &ones).ok() || !encode(other, &others).ok() || ones != others;
  });
  return differ;
}

// A save that compared all entries ever edited would cost as much as the map is large. But the memory to which
// a member leads may hold any pointer, and cannot be searched.
void MapPart::EndOldLoans() {
  if (loans_.size() <= 1 || record().host() == nullptr) return;
  std::vector<const void*> in_members;
  for (const uintptr_t pointer : PointersOfMembers(record())) {
    const auto behind =
        loans_.upper_bound(reinterpret_cast<void*>(pointer));  // NOLINT(performance-no-int-to-ptr)
    if (behind == loans_.begin()) return;
    const void* const entry = std::prev(behind)->first;
    if (pointer - AddressOfEntry(entry) >= entry_bytes_) return;
    in_members.push_back(entry);
  }
  std::vector<Loans::iterator> idle;
  for (auto loan = loans_.begin(); loan != loans_.end(); ++loan) {
    if (loan->second.handlers.empty() && std::ranges::count(in_members, loan->first) == 0)
      idle.push_back(loan);
  }
  std::ranges::sort(idle, std::greater(), [](Loans::iterator loan) { return loan->second.number; });
  size_t bytes = 0;
  for (size_t i = 0; i < idle.size(); ++i) {
    const std::optional<std::string>& saved = idle[i]->second.saved;
    bytes += saved.has_value() ? saved->size() : 0;
    if (i >= kStoredMapRecentEdits || (i != 0 && bytes > kStoredMapRecentBytes))
      loans_.erase(idle[i]);
  }
}

std::string MapPart::Describe(std::string_view key) const {
  constexpr size_t kShownBytesMax = 64;
  return absl::StrCat("the entry \"", absl::CHexEscape(std::string(key.substr(0, kShownBytesMax))),
                      "\" of its StoredMap \"", name().substr(kMapPartPrefix.size()), "\"");
}

Status MapPart::Load() {
  if (record().host() != nullptr) record().host()->NoteMaps();  // none in the check of a release
  const StatusOr<std::vector<StoredRow>> rows = ReadAllRows();
  if (!rows.ok()) return rows.status();
  for (const StoredRow& row : *rows) {
    if (const Status sign = CheckSignInMap(record().host(), *this, *row.data); !sign.ok())
      return Reworded(BlameReceiver(sign), absl::StrCat(Describe(row.key), " ", sign.message()));
    const Status read = LoadEntry(row.key, *row.data);
    if (read.ok()) continue;
    return Reworded(BlameReceiver(read),
                    absl::StrCat(Describe(row.key), " does not parse: ", read.message()));
  }
  return absl::OkStatus();
}

Status MapPart::Check(const ChangedEntry& entry) const {
  if (!entry.encoded.ok()) return CannotStore(Describe(entry.key), entry.encoded);
  const auto too_large = [&](const char* what, size_t bytes, size_t bytes_max) {
    return absl::InvalidArgumentError(absl::StrCat(Describe(entry.key), " has a ", what, " of ",
                                                   bytes, " bytes; the limit is ", bytes_max));
  };
  if (entry.key.size() > kStoredMapKeyBytesMax) {
    return too_large("key", entry.key.size(), kStoredMapKeyBytesMax);
  }
  if (entry.value.has_value() && entry.value->size() > kStoredMapValueBytesMax) {
    return too_large("value", entry.value->size(), kStoredMapValueBytesMax);
  }
  if (!entry.value.has_value()) return absl::OkStatus();
  const Status sign = CheckSignInMap(record().host(), *this, *entry.value);
  return sign.ok() ? sign : CannotStore(Describe(entry.key), sign);
}

StatusOr<PartChange> MapPart::Collect(bool clears) {
  std::vector<ChangedEntry> changes = TakeChanges(clears);
  if (clears) return PartChange{[this] { EraseAllRows(); }};
  EndOldLoans();
  if (changes.empty()) return PartChange();
  for (const ChangedEntry& entry : changes) {
    if (Status fits = Check(entry); !fits.ok()) {
      return Reworded(
          fits, absl::StrCat("save ", record().queue().id().ToString(), ": ", fits.message()));
    }
  }
  return PartChange{[this, entries = std::move(changes)]() mutable {
    for (ChangedEntry& entry : entries) {
      if (entry.value.has_value()) {
        PutRow(std::move(entry.key), *std::move(entry.value), /*is_new=*/!entry.was_stored);
      } else {
        EraseRow(std::move(entry.key));
      }
    }
  }};
}

}  // namespace quern::internal
