#include "codec/enum_map.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "codec/declared_changes.h"

namespace quern::internal {

EnumMap::EnumMap(const Layout::Enum& written, const Layout::Enum& read,
                 const std::function<bool(const std::string&)>& was_removed) {
  const DeclaredChanges changes(written.changes, read.changes);
  std::map<std::string, int64_t> added;  // the reader's enumerators without a match
  for (const auto& [value, name] : read.names) added.emplace(name, value);
  const auto join = [&](int64_t value, auto same) {
    taken_.insert(same->second);
    if (same->second == value) {
      kept_.insert(value);
    } else {
      moved_.emplace(value, same->second);
    }
    added.erase(same);
  };
  std::map<int64_t, std::string> left;
  for (const auto& [value, name] : written.names) {
    if (const auto same = added.find(name); same != added.end()) {
      join(value, same);
    } else {
      left.emplace(value, name);
    }
  }
  for (const auto& gone : left) {
    const auto same = std::ranges::find_if(
        added, [&](const auto& own) { return changes.IsRenamed(gone.second, own.first); });
    if (same != added.end()) {
      join(gone.first, same);
    } else {
      lacked_.emplace(gone.first, Lacked{gone.second, changes.ReaderHasRemoved(gone.second)});
    }
  }
  // The writer has no name for these, so it can only have carried their numbers.
  for (const auto& [name, value] : added) {
    if (!written.names.contains(value)) kept_.insert(value);
  }
  std::erase_if(added, [&](const auto& own) { return changes.WriterHasRemoved(own.first); });
  for (auto& [value, lacked] : lacked_) {
    if (lacked.is_declared) continue;
    const auto there = read.names.find(value);
    const bool is_replaced = there != read.names.end() && added.contains(there->second);
    if (!added.empty()) lacked.rival = is_replaced ? there->second : added.begin()->first;
    lacked.is_in_place = is_replaced && moved_.empty();
    lacked.is_carried = added.empty() && there == read.names.end() && !was_removed(lacked.name);
  }
  for (const auto& [value, name] : written.names) {
    const auto bit = static_cast<uint64_t>(value);
    if (std::has_single_bit(bit) && Of(value) != value) changed_bits_ |= bit;
  }
}

// A value without a name may be a combination of flags.
std::optional<int64_t> EnumMap::Of(int64_t value) const {
  if (kept_.contains(value)) return value;
  if (const auto moved = moved_.find(value); moved != moved_.end()) return moved->second;
  const auto lacked = lacked_.find(value);
  const bool passes =
      lacked != lacked_.end()
          ? lacked->second.is_carried
          : !taken_.contains(value) && (static_cast<uint64_t>(value) & changed_bits_) == 0;
  return passes ? std::optional(value) : std::nullopt;
}

}  // namespace quern::internal
