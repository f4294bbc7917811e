#include "quern/runtime/internal/kind_description.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <xxhash.h>

#include "codec/own_layout.h"
#include "codec/wire_sort.h"
#include "description/former_names.h"
#include "description/stored_signs.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/wire_table.h"

namespace quern::internal {
namespace {

constexpr size_t kReleasesKept = 16;

uint64_t HashOfText(std::string_view text) { return XXH3_64bits(text.data(), text.size()); }

const char* SortText(ValueSort sort) {
  switch (sort) {
    case ValueSort::kInteger:
      return "an integer";
    case ValueSort::kReal:
      return "a floating-point number";
    case ValueSort::kString:
      return "a string";
    default:
      return "a struct";
  }
}

// A Codec of the program's own is responsible for all bytes.
bool CanReadSort(ValueSort written, ValueSort read) {
  return written == read || written == ValueSort::kOwnCodec || read == ValueSort::kOwnCodec;
}

Status CheckSorts(ValueSort written, ValueSort read) {
  if (CanReadSort(written, read)) return absl::OkStatus();
  const std::string why =
      absl::StrCat("it was written as ", SortText(written), ", and the State of this program is ",
                   SortText(read),
                   ". Keep its type, or give the State a higher schema version with a migration");
  return WithCause(absl::DataLossError(why), ErrorCause::kUnknownValue);
}

std::vector<std::string> KeysIn(const KindRelease& release) {
  std::vector<std::string> keys;
  for (const auto& [type, bytes] : LayoutsIn(release)) {
    const Layout layout = Layout::Parse(bytes).value_or(Layout());
    for (const Layout::Node& node : layout.nodes) {
      for (const Layout::Field& field : node.fields) {
        keys.push_back(FieldKey(node, LabelOf(layout, node, field)));
        if (field.enumerators == nullptr) continue;
        for (const auto& [value, name] : field.enumerators->names)
          keys.push_back(EnumeratorKey(node, name));
      }
    }
  }
  return keys;
}

std::vector<std::string> RemovalsBetween(const KindRelease& before, const KindRelease& after,
                                         const KindDescription& description) {
  std::vector<std::string> keys;
  std::map<std::string, std::string> later = LayoutsIn(after);
  for (const auto& [type, layout] : LayoutsIn(before)) {
    const std::optional<Translation> translation =
        TranslationIn(description, type, layout, later[type]);
    if (!translation.has_value()) continue;
    for (std::string& key : translation->Removals()) keys.push_back(std::move(key));
  }
  return keys;
}

// Adds a text for each refusal of the translation, if there is one.
void AddRefusals(const std::optional<Translation>& translation, const std::string& what,
                 bool with_declared, std::set<std::string>& texts) {
  if (!translation.has_value()) return;
  for (const Status& why : translation->Refusals(with_declared))
    texts.insert(absl::StrCat(what, ": ", why.message()));
}

}  // namespace

std::string LayoutBytesOf(const Schema* schema) {
  return schema == nullptr ? "" : std::string(OwnLayout::Of(*schema).bytes());
}

std::map<std::string, std::string> MessageLayoutsOf(const WireTable* wire) {
  std::map<std::string, std::string> layouts;
  const auto add = [&](const std::string& what, const WireForm& form) {
    const Schema* const schema = form.has_layout ? form.schema : form.carried;
    if (schema != nullptr && schema->count != 0) layouts.emplace(what, LayoutBytesOf(schema));
  };
  for (size_t i = 0; wire != nullptr && i < wire->count; ++i) {
    const std::string name(wire->entries[i].type_name());
    add("the message " + name, wire->entries[i].message_form);
    add("the reply to " + name, wire->entries[i].reply_form);
    layouts.try_emplace("the reply to " + name, SortInPlaceOfLayout(SortOfReply(wire->entries[i])));
  }
  return layouts;
}

uint64_t JsonForm::Id() const { return HashOfText(absl::StrCat(schema_version, " ", layout)); }

uint64_t KindRelease::Id() const {
  KindRelease own = *this;
  own.maps.clear();
  std::string bytes;
  DerivedCodec<KindRelease>::Encode(own, &bytes);
  return HashOfText(bytes);
}

JsonForm KindRelease::json_form() const {
  return keeps_json ? JsonForm{schema_version, layout} : JsonForm();
}

void ProjectionVersions::Add(const std::vector<std::string>& listed,
                             const std::vector<std::string>& left_out, bool replaces) {
  std::set<std::string> own(listed.begin(), listed.end());
  ever_listed.insert(own.begin(), own.end());
  const uint64_t id =
      HashOfText(absl::StrCat(absl::StrJoin(own, " "), "\n", absl::StrJoin(left_out, " ")));
  if (seen.insert(id).second || replaces) types = std::move(own);
}

Status KindDescription::Admits(const KindRelease& release) const {
  for (const auto& [name, read] : release.maps) {
    const auto written = map_sorts.find(name);
    if (written == map_sorts.end() || IsNameOfSign(name) || CanReadSort(written->second, read))
      continue;
    const std::string why =
        absl::StrCat("each value of its StoredMap \"", name, "\" was written as ",
                     SortText(written->second), ", and is ", SortText(read),
                     " in this program. Keep its type, and add a map with another name");
    return WithCause(absl::DataLossError(why), ErrorCause::kUnknownValue);
  }
  const auto known = sorts.find(release.schema_version);
  return known == sorts.end() ? absl::OkStatus() : CheckSorts(known->second, release.sort);
}

// An old node that restarts during a rolling upgrade must not bring back what a new release has removed.
void KindDescription::Add(const KindRelease& release, WallTime now) {
  if (!renames.has_value()) renames = FormerRenamesIn(*this);
  for (const auto& [type, layout] : LayoutsIn(release)) {
    if (HasFarEnumerators(layout)) first_far_layouts.emplace(type, layout);
  }
  // A release without a layout, as with protobuf, writes values that only its successor can name.
  const auto note_first = [this](const KindRelease& one) {
    first_layouts.try_emplace(one.schema_version, one.layout);
    if (one.layout.empty()) first_layouts.erase(one.schema_version);
  };
  if (first_layouts.empty()) std::ranges::for_each(releases, note_first);
  note_first(release);
  const uint64_t id = release.Id();
  const bool is_new = std::ranges::count(releases, id, &KindRelease::Id) == 0;
  const auto last = std::ranges::find(releases, last_started, &KindRelease::Id);
  if (last != releases.end()) {
    for (const std::string& key : RemovalsBetween(*last, release, *this)) removed[key] |= is_new;
  }
  for (const std::string& key : KeysIn(release)) {
    const auto gone = removed.find(key);
    if (gone != removed.end() && (is_new || !gone->second)) removed.erase(gone);
  }
  if (release.is_journal && last != releases.end() && !last->is_journal && !last->events.empty())
    journal_since = now;
  if (is_new && releases.size() == kReleasesKept) releases.erase(releases.begin());
  if (is_new) releases.push_back(release);
  last_started = id;
  ValueSort& sort = sorts.try_emplace(release.schema_version, release.sort).first->second;
  if (sort != release.sort) sort = ValueSort::kOwnCodec;
  for (const auto& [name, own] : release.maps) {
    ValueSort& known = map_sorts.try_emplace(name, own).first->second;
    if (known != own && !IsNameOfSign(name)) known = ValueSort::kOwnCodec;
  }
  Announce(release.json_form());
}

std::string_view KindDescription::FirstLayoutOf(uint32_t version) const {
  const auto first = first_layouts.lower_bound(version);
  return first == first_layouts.end() ? std::string_view() : first->second;
}

// A migration knows the format of its bytes, which need not be that of a later struct.
void KindDescription::AddFirstLayout(uint32_t version, bool is_migrated, std::string& bytes) const {
  const auto sort = sorts.find(version);
  if (is_migrated && (sort == sorts.end() || sort->second != ValueSort::kStruct)) return;
  const DescribedValue stored = SplitLayout(bytes);
  const std::string_view first = FirstLayoutOf(version);
  if (stored.layout.empty() && !stored.value.empty() && !first.empty())
    bytes = JoinLayout({.layout = first, .value = stored.value});
}

Status KindDescription::RestateValue(const KindRelease& reader, const Schema* schema,
                                     uint32_t version, std::string& bytes) const {
  const bool is_migrated = reader.migrates && version < reader.schema_version;
  if (const Status sign = CheckSignOfState(*this, reader, version, bytes);
      !sign.ok() && !is_migrated)
    return Reworded(sign, absl::StrCat("it ", sign.message()));
  if (schema != nullptr || is_migrated) AddFirstLayout(version, is_migrated, bytes);
  if (version < reader.schema_version) {
    if (reader.migrates) return Restate("", nullptr, bytes);
    const auto known = sorts.find(version);
    if (Status same = known == sorts.end() ? Status() : CheckSorts(known->second, reader.sort);
        !same.ok())
      return same;
  }
  return Restate("", schema, bytes);
}

Status KindDescription::Restate(const std::string& type, const Schema* schema,
                                std::string& bytes) const {
  if (!restates()) return absl::OkStatus();
  const DescribedValue stored = SplitLayout(bytes);
  const std::string_view own = schema == nullptr ? "" : OwnLayout::Of(*schema).bytes();
  if (stored.layout == own) return absl::OkStatus();
  const std::optional<Layout> complete = CompleteLayout(*this, type, stored.layout);
  if (!complete.has_value()) return absl::OkStatus();
  if (StatusOr<Layout> read = Layout::Parse(own); read.ok() && !removed.empty()) {
    const StatusOr<Translation> translation =
        Translation::Between(*complete, *std::move(read), removed);
    std::string ignored;
    bool dropped = false;
    Status applied =
        translation.ok() ? translation->Apply(stored.value, &ignored, &dropped) : Status();
    if (!applied.ok()) return applied;
  }
  const std::string layout = complete->Encode();
  if (layout != stored.layout) bytes = JoinLayout({.layout = layout, .value = stored.value});
  return absl::OkStatus();
}

// Events are not read, so even a declared removal counts for them.
std::vector<std::string> KindDescription::RefusalsOf(const KindRelease& release) const {
  KindDescription after = *this;
  after.Add(release, WallTime());
  std::set<std::string> texts;
  if (const Status admitted = Admits(release); !admitted.ok())
    texts.insert(absl::StrCat("its state: ", admitted.message()));
  if (const Status sign = CheckSignOfEvents(*this, release); !sign.ok())
    texts.insert(absl::StrCat("the event int64, if one ", sign.message()));
  for (const KindRelease& other : releases) {
    const bool is_migrated = release.migrates && other.schema_version < release.schema_version;
    const bool is_rebuilt = release.is_journal && other.schema_version < release.schema_version;
    if (other.Id() == last_started && !is_migrated && !is_rebuilt)
      AddRefusals(TranslationIn(after, "", other.layout, release.layout),
                  "a state of the last release", /*with_declared=*/false, texts);
    for (const auto& [type, layout] : other.events) {
      if (release.events.contains(type)) {
        AddRefusals(TranslationIn(after, type, layout, release.events.at(type)),
                    "the event " + type + ", if one with this value is stored",
                    /*with_declared=*/true, texts);
      } else if (!release.events.empty()) {
        texts.insert("the event " + type +
                     ": this program does not list it. Keep that type, or give a renamed one its "
                     "former kQuernName");
      }
    }
  }
  return {texts.begin(), texts.end()};
}

std::vector<std::string> KindDescription::RefusalsOf(
    const std::map<std::string, std::string>& own) const {
  std::set<std::string> texts;
  for (const auto& [what, layout] : messages) {
    const auto read = own.find(what);
    if (read == own.end()) continue;
    AddRefusals(TranslationIn({}, "", layout, read->second), what, /*with_declared=*/false, texts);
    // During an upgrade, each release answers the other.
    Status same = CheckWireSorts(SortDeclaredBy(layout), SortDeclaredBy(read->second));
    same.Update(CheckWireSorts(SortDeclaredBy(read->second), SortDeclaredBy(layout)));
    if (!same.ok()) texts.insert(absl::StrCat(what, " ", same.message()));
  }
  return {texts.begin(), texts.end()};
}

void KindDescription::Announce(const JsonForm& form) {
  const auto known = std::ranges::find(json_forms, form.Id(), &JsonForm::Id);
  if (known != json_forms.end() && !known->is_closing) return;
  if (known == json_forms.end()) json_forms.push_back(form);
  for (JsonForm& other : json_forms) other.is_closing = false;
  refresh = {};
}

bool KindDescription::NeedsRefresh(const JsonForm& form) const {
  const auto differs = [id = form.Id()](const JsonForm& other) { return other.Id() != id; };
  return !form.is_missing() && (!has_all_json_forms || std::ranges::any_of(json_forms, differs));
}

void KindDescription::DistrustJson() {
  has_all_json_forms = false;
  refresh = {};
}

}  // namespace quern::internal
