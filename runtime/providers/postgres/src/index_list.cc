#include "index_list.h"

#include <algorithm>
#include <set>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

namespace quern::postgres {
namespace {

constexpr char kIndexPrefix[] = "quern_json_";
constexpr size_t kNameBytesBeforeAttempt = std::size(kIndexPrefix) - 1 + 12 + 1 + 8;
constexpr size_t kAttemptDigits = 4;
constexpr size_t kNameBytesBeforeFields = kNameBytesBeforeAttempt + kAttemptDigits + 1;
constexpr size_t kIdentifierBytesMax = 63;

constexpr char kListIndexes[] = R"(
SELECT c.relname::text, i.indisvalid,
       i.indisready AND obj_description(c.oid, 'pg_class') IS NOT DISTINCT FROM $3::text
FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid
WHERE i.indrelid = '{schema}.grain_json'::regclass
  AND (starts_with(c.relname::text, $1::text) OR starts_with(c.relname::text, $2::text))
ORDER BY 1)";

std::string IndexPrefixOf(const std::string& cluster, const std::string& kind, uint64_t seed) {
  const std::string digits =
      absl::StrCat(absl::Hex(StableHash({cluster, kind}, seed), absl::kZeroPad16));
  return absl::StrCat(kIndexPrefix, digits.substr(0, 12), "_");
}

std::string IndexName(std::string begin, const internal::JsonIndex& index) {
  std::string fields = index.ToString();
  std::erase(fields, ' ');
  return begin.append("_").append(fields).substr(0, kIdentifierBytesMax);
}

}  // namespace

IndexList::IndexList(const std::string& cluster, const internal::IndexPlan& plan)
    : plan_(plan),
      prefix_(IndexPrefixOf(cluster, plan.kind, 1)),
      former_prefix_(IndexPrefixOf(cluster, plan.kind, 0)) {}

Status IndexList::Read(Session& session) {
  const StatusOr<Rows> rows =
      session.Run(kListIndexes, {prefix_, former_prefix_, kEnforcedIndexComment});
  if (!rows.ok()) return rows.status();
  entries_.clear();
  for (int row = 0; row < rows->size(); ++row) {
    const State state = rows->Number(row, 1) != 0   ? State::kGood
                        : rows->Number(row, 2) != 0 ? State::kEnforced
                                                    : State::kBroken;
    entries_.push_back(EntryFor(std::string(rows->Bytes(row, 0)), state));
  }
  return absl::OkStatus();
}

IndexList::Entry IndexList::EntryFor(std::string name, State state) const {
  const std::string attempt =
      name.substr(std::min(name.size(), kNameBytesBeforeAttempt), kAttemptDigits);
  for (const internal::JsonIndex& index : plan_.indexes) {
    if (name == NameOf(index, attempt)) return {std::move(name), &index, state};
    internal::JsonIndex former = index;
    bool has_changed = false;
    for (internal::JsonField& field : former.fields)
      has_changed |= std::exchange(field.is_real, false) || field.is_unbounded;
    if (name != IndexName(former_prefix_ + former.Digest(), index)) continue;
    return {std::move(name), &index,
            state == State::kGood && has_changed ? State::kOutdated : state};
  }
  return {std::move(name)};
}

IndexList::State IndexList::StateOf(const internal::JsonIndex& index) const {
  State best = State::kMissing;
  for (const Entry& entry : entries_) {
    if (entry.declared != nullptr && entry.declared->Digest() == index.Digest())
      best = std::max(best, entry.state);
  }
  return best;
}

std::vector<std::string> IndexList::Unwanted() const {
  std::vector<std::string> names;
  std::set<const internal::JsonIndex*> served;
  for (const Entry& entry : entries_) {
    const bool stays = entry.declared == nullptr     ? !plan_.drops_others
                       : entry.state == State::kGood ? served.insert(entry.declared).second
                                                     : entry.state != State::kBroken &&
                                                           StateOf(*entry.declared) != State::kGood;
    if (!stays) names.push_back(entry.name);
  }
  return names;
}

std::string IndexList::NameOf(const internal::JsonIndex& index, std::string_view attempt) const {
  return IndexName(prefix_ + index.Digest().substr(0, 8).append(attempt), index);
}

std::string IndexList::NewName(const internal::JsonIndex& index) const {
  for (uint32_t attempt = 0;; ++attempt) {
    std::string name = NameOf(index, absl::StrCat(absl::Hex(attempt, absl::kZeroPad4)));
    if (std::ranges::count(entries_, name, &Entry::name) == 0) return name;
  }
}

// The text around the name depends on the language of the server.
std::string RepeatedFieldIn(std::string_view error) {
  const size_t name = error.find(kIndexPrefix);
  if (name == error.npos || error.size() < name + kNameBytesBeforeFields) return "";
  error.remove_prefix(name + kNameBytesBeforeFields);
  const auto ends = [](char c) {
    return !absl::ascii_isalnum(static_cast<unsigned char>(c)) && c != '_' && c != '.';
  };
  return {error.begin(), std::ranges::find_if(error, ends)};
}

}  // namespace quern::postgres
