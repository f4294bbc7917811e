// Each save of a State<T> writes all of T. A StoredMap is a sorted map beside the State, of which a save
// writes only the entries that have changed, in the same commit (docs/use/state-stores.md).
//
//   struct Warehouse : quern::Grain<WarehouseApi> {
//     quern::StatusOr<int64_t> On(const Deliver& m) {
//       return totals.Update([&](Totals& changed) {
//         changed.pieces += m.pieces;
//         return shelves.Edit(m.item).pieces += m.pieces;
//       });
//     }
//     quern::State<Totals> totals{this};
//     quern::StoredMap<std::string, Shelf> shelves{this, "shelves"};
//   };
//
// The grain's State or Journal saves it, an Update() that fails restores it, and State::Clear() empties it.
// All entries are read before OnActivate, and stay in memory. Values evolve by the rules of a state's fields.
// A program without a map of that name refuses a grain that has entries in it.
//
// In memory, SQLite and PostgreSQL the entries are rows. Any other store gets them within the record, at each
// save, and they count towards its size.
//
// Owner only. Nothing suspends.

#ifndef QUERN_RUNTIME_STORED_MAP_H_
#define QUERN_RUNTIME_STORED_MAP_H_

#include <charconv>
#include <cstddef>
#include <forward_list>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "quern/runtime/internal/map_part.h"
#include "quern/runtime/state.h"

namespace quern {

// A key of a StoredMap. Beyond these three limits a save fails with INVALID_ARGUMENT.
inline constexpr size_t kStoredMapKeyBytesMax = 1024;
// One encoded value of a StoredMap.
inline constexpr size_t kStoredMapValueBytesMax = 1 << 20;
// All maps of a grain whose store keeps no rows, with 32 bytes per entry. That store may allow less.
inline constexpr size_t kStoredMapsInRecordBytesMax = 16 << 20;
// The latest entries of StoredMap::Edit() that each save compares although no reference to them is known.
inline constexpr size_t kStoredMapRecentEdits = 32;
// Their encoded values. The very latest is compared whatever its size.
inline constexpr size_t kStoredMapRecentBytes = 32 << 10;

template <typename K, typename V>
class StoredMap final : private internal::MapPart {
  static constexpr bool kHasTextKeys = std::is_same_v<K, std::string>;
  static_assert(kHasTextKeys || (std::is_integral_v<K> && !std::is_same_v<K, bool>),
                "the key of a StoredMap is a std::string or an integer");
  static_assert(std::is_copy_constructible_v<V>, "a StoredMap needs values that can be copied");

 public:
  using KeyView = std::conditional_t<kHasTextKeys, std::string_view, K>;

  // `grain` is the grain of which this is a member. `name` is stored, and is unique within that grain: up to
  // 64 printable ASCII characters.
  StoredMap(GrainBase* grain, std::string_view name) : MapPart(grain, name, sizeof(Entry)) {
    internal::CheckStateType<V>();
  }

  // Returns the value, or null. Pointers and iterators last until their entry is erased.
  const V* Find(KeyView key) const {
    const auto found = entries_.find(key);
    return found == entries_.end() ? nullptr : &found->second;
  }

  // As for a const std::map.
  bool contains(KeyView key) const { return entries_.contains(key); }
  size_t size() const { return entries_.size(); }
  bool empty() const { return entries_.empty(); }
  auto begin() const { return entries_.begin(); }
  auto end() const { return entries_.end(); }
  auto lower_bound(KeyView key) const { return entries_.lower_bound(key); }
  auto upper_bound(KeyView key) const { return entries_.upper_bound(key); }

  // Returns the value for a change, and adds V{} if it is missing. Each save compares the entry, and each
  // Update() copies it, for as long as the calling handler or a member of the grain may point to it. A member
  // that leads to other memory, such as a container, may point to any entry that this has ever returned. In such
  // a grain, change a large map with Set().
  V& Edit(KeyView key) {
    Entry& entry = *entries_.try_emplace(NoteChange(key)).first;
    Lend(&entry);
    return entry.second;
  }

  // Unlike Edit(), it costs later saves nothing.
  void Set(KeyView key, V value) { entries_.insert_or_assign(NoteChange(key), std::move(value)); }

  // Returns false if there is no such entry.
  bool Erase(KeyView key) {
    if (!contains(key)) return false;
    const K& noted = NoteChange(key);
    Remove(noted);
    auto unknown = unknown_.extract(noted);
    if (unknown && !undo_.empty()) undo_.front().unknown.insert(std::move(unknown));
    return true;
  }

  // Erases all entries.
  void Clear() {
    while (!empty()) Erase(begin()->first);
  }

 private:
  using Entry = std::pair<const K, V>;
  using Unknown = std::map<K, internal::UnknownFields>;
  struct Undo {
    std::map<K, std::optional<V>> former;
    std::vector<std::pair<K, V>> lent;  // at the beginning, because they change without a call
    Unknown unknown;                    // of the erased entries
  };

  // Returns a copy of the key that lasts until the next save.
  const K& NoteChange(KeyView key) {
    NoteUnsaved();
    const V* const value = Find(key);
    const K& noted = changed_.try_emplace(K(key), value != nullptr).first->first;
    if (!undo_.empty()) {
      const auto [former, is_first] = undo_.front().former.try_emplace(noted);
      if (is_first && value != nullptr) former->second.emplace(*value);
    }
    return noted;
  }

  void Remove(const K& key) {
    const auto found = entries_.find(key);
    if (found == entries_.end()) return;
    loans().erase(&*found);
    entries_.erase(found);
  }

  void BeginUpdate() override {
    Undo& begun = undo_.emplace_front();
    begun.lent.reserve(loans().size());
    for (const auto& loan : loans()) begun.lent.emplace_back(*static_cast<Entry*>(loan.first));
  }
  void EndUpdate(bool undo) override {
    Undo ended = std::move(undo_.front());
    undo_.pop_front();
    if (undo) Restore(ended);
    if (undo_.empty()) return;
    // Even after an undo, because the references of this update may still change their entries.
    undo_.front().former.merge(ended.former);
    undo_.front().unknown.merge(ended.unknown);
  }

  void Restore(Undo& ended) {
    for (const auto& [key, value] : ended.former) {
      value.has_value() ? void(entries_.insert_or_assign(key, *value)) : Remove(key);
    }
    const auto encode = [](const void* value, std::string* out) {
      return internal::EncodeToStore(*static_cast<const V*>(value), out);
    };
    for (auto& [key, value] : ended.lent) {
      // An assignment would invalidate the iterators into an entry that the update has not touched.
      const auto present = entries_.find(key);
      if (present != entries_.end() && Differ(&present->second, &value, encode))
        present->second = std::move(value);
    }
    unknown_.merge(ended.unknown);
  }

  Status Encode(const Entry& entry, std::string* out) {
    const auto unknown = unknown_.find(entry.first);
    return unknown == unknown_.end() ? internal::EncodeToStore(entry.second, out)
                                     : unknown->second.Encode(entry.second, out);
  }

  // Notes the changes that were made through references from before the last save.
  void CompareLoans() {
    std::string bytes;
    for (const auto& [address, loan] : loans()) {
      const Entry& entry = *static_cast<Entry*>(address);
      if (changed_.contains(entry.first)) continue;
      bytes.clear();
      if (!Encode(entry, &bytes).ok() || bytes != loan.saved) changed_.emplace(entry.first, true);
    }
  }

  size_t MemberBytes() const override { return sizeof(*this); }

  bool FindChangedLoans() override {
    bool has_any = false;
    for (auto& [address, loan] : loans()) {
      const Entry& entry = *static_cast<Entry*>(address);
      std::string bytes;
      if (Encode(entry, &bytes).ok() && bytes == loan.saved) continue;
      has_any = true;
      changed_.emplace(entry.first, true);
      loan.saved = std::move(bytes);
    }
    return has_any;
  }

  static std::string TextOf(const K& key) {
    if constexpr (kHasTextKeys) {
      return key;
    } else {
      return std::to_string(key);
    }
  }

  internal::SchemaKind value_kind() const override { return internal::ValueTypeOf<V>().kind; }

  Status LoadEntry(const std::string& text, std::string_view value) override {
    K key{};
    if constexpr (kHasTextKeys) {
      key = text;
    } else {
      std::from_chars(text.data(), text.data() + text.size(), key);
      if (TextOf(key) != text) return absl::DataLossError("the key does not fit its integer type");
    }
    // The stored entry replaces one that the grain's constructor has set, in the same place.
    if (changed_.erase(key) != 0) entries_[key] = std::move(*std::make_unique<V>());
    internal::UnknownFields unknown;
    Status read = unknown.Decode(value, &entries_[key]);
    if (!unknown.empty()) unknown_.emplace(key, std::move(unknown));
    return read;
  }

  std::vector<ChangedEntry> TakeChanges(bool clears) override {
    if (clears) {
      entries_.clear();
      loans().clear();
      changed_.clear();
      unknown_.clear();
    }
    CompareLoans();
    std::vector<ChangedEntry> changes;
    for (const auto& [key, was_stored] : changed_) {
      const auto entry = entries_.find(key);
      if (entry == entries_.end() && !was_stored) continue;
      ChangedEntry& change = changes.emplace_back(ChangedEntry{TextOf(key), was_stored});
      if (entry == entries_.end()) continue;
      change.encoded = Encode(*entry, &change.value.emplace());
      if (const auto loan = loans().find(&*entry); loan != loans().end())
        loan->second.saved = change.value;
    }
    changed_.clear();
    return changes;
  }

  std::map<K, V, std::less<>> entries_;
  std::map<K, bool> changed_;     // since the last save; true if that save had the key
  Unknown unknown_;               // only for entries with stored fields that V lacks
  std::forward_list<Undo> undo_;  // of the running Update(), then of the transaction
};

}  // namespace quern

#endif  // QUERN_RUNTIME_STORED_MAP_H_
