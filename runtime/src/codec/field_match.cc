#include "codec/field_match.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>

namespace quern::internal {
namespace {

std::vector<std::string> LabelsIn(const FieldMatch::Side& side) {
  std::vector<std::string> labels;
  labels.reserve(side.node.fields.size());
  for (const Layout::Field& field : side.node.fields)
    labels.push_back(LabelOf(side.layout, side.node, field));
  return labels;
}

// Returns the number of each field by its label, or 0 for a label that several have.
std::map<std::string, size_t> NumbersByLabel(const std::vector<std::string>& labels) {
  std::map<std::string, size_t> numbers;
  for (size_t i = 0; i < labels.size(); ++i) {
    const auto [entry, is_new] = numbers.emplace(labels[i], i + 1);
    if (!is_new) entry->second = 0;
  }
  numbers.erase("");
  return numbers;
}

// Returns true for an element of a tuple, and for an alternative whose type has no name.
bool IsNameless(const FieldMatch::Side& side, size_t index) {
  const Layout::Field& field = side.node.fields[index];
  const bool is_named_by_node = side.node.is_variant && field.has_node();
  return (is_named_by_node ? side.layout.nodes[field.node].name : field.name).empty();
}

// Two fields of one family may be the same field under two names.
constexpr size_t kTypeFamilies = 4;
size_t FamilyOf(Layout::Type type) {
  if (type <= Layout::Type::kDouble) return 0;
  if (type == Layout::Type::kText) return 1;
  return type <= Layout::Type::kTimePoint ? 2 : 3;
}

// Returns a text that is equal for fields which only their positions tell apart.
std::string ShapeOf(const Layout& layout, const Layout::Field& field, bool looks_inside = true) {
  std::string shape = {static_cast<char>(field.type), static_cast<char>(field.count)};
  if (!field.has_node()) return shape;
  const Layout::Node& node = layout.nodes[field.node];
  if (!node.name.empty() || !looks_inside) return shape + node.name;
  for (const Layout::Field& inner : node.fields) shape += ShapeOf(layout, inner, false);
  return shape;
}

std::vector<size_t> ShapeHashesIn(const FieldMatch::Side& side) {
  std::vector<size_t> shapes;
  shapes.reserve(side.node.fields.size());
  for (const Layout::Field& field : side.node.fields)
    shapes.push_back(std::hash<std::string>()(ShapeOf(side.layout, field)));
  return shapes;
}

// Returns true if appending is the only way to make `longer` by adding to `shorter`.
bool IsOnlyAppended(const std::vector<size_t>& shorter, const std::vector<size_t>& longer) {
  if (shorter.empty()) return true;
  const auto added = longer.begin() + static_cast<std::ptrdiff_t>(shorter.size());
  return std::equal(longer.begin(), added, shorter.begin()) &&
         std::find(added, longer.end(), shorter.back()) == longer.end();
}

}  // namespace

FieldMatch::FieldMatch(const Side& written, const Side& read)
    : written_labels_(LabelsIn(written)),
      read_labels_(LabelsIn(read)),
      fates_(written_labels_.size()),
      taken_(read_labels_.size()) {
  JoinByLabel(written, written_labels_, read_labels_);
  if (std::ranges::count(fates_, 0U, &Fate::number) == 0) return;
  const DeclaredChanges changes(written.node.changes, read.node.changes);
  JoinRenamed(written, changes);
  if (written.node.is_variant) JoinByType(written, read);
  if (fates_.size() != taken_.size() && !changes.HasAppended()) DoubtPositions(written, read);
  if (in_order_) JoinByPosition(written, read);
  FindRivals(written, read, changes);
}

void FieldMatch::Join(size_t from, size_t to, const Layout::Field& written) {
  if (fates_[from].number != 0 || taken_[to]) return;
  fates_[from].number = static_cast<uint32_t>(to + 1);
  taken_[to] = true;
  if (from != to && !written.kept) in_order_ = false;
}

void FieldMatch::JoinByLabel(const Side& written, const std::vector<std::string>& from,
                             const std::vector<std::string>& to) {
  const std::map<std::string, size_t> targets = NumbersByLabel(to);
  for (const auto& [label, number] : NumbersByLabel(from)) {
    const auto target = targets.find(label);
    if (number != 0 && target != targets.end() && target->second != 0)
      Join(number - 1, target->second - 1, written.node.fields[number - 1]);
  }
}

// An older layout does not name an alternative that is an enum or has a Codec.
void FieldMatch::JoinByType(const Side& written, const Side& read) {
  const auto types_in = [](const Side& side) {
    std::vector<std::string> types;
    types.reserve(side.node.fields.size());
    for (const Layout::Field& field : side.node.fields)
      types.push_back(field.has_node() ? "" : TypeText(field));
    return types;
  };
  const auto has_names = [](const Side& side) {
    return std::ranges::any_of(side.node.fields, [](const auto& own) { return !own.name.empty(); });
  };
  if (has_names(written) != has_names(read))
    JoinByLabel(written, types_in(written), types_in(read));
}

void FieldMatch::JoinRenamed(const Side& written, const DeclaredChanges& changes) {
  for (size_t from = 0; from < fates_.size(); ++from) {
    if (fates_[from].number != 0 || !changes.Mentions(written_labels_[from])) continue;
    for (size_t to = 0; to < taken_.size(); ++to) {
      if (changes.IsRenamed(written_labels_[from], read_labels_[to]))
        Join(from, to, written.node.fields[from]);
    }
  }
}

// A field without a name, or an alternative that shares its name, has only its position.
void FieldMatch::JoinByPosition(const Side& written, const Side& read) {
  for (size_t i = 0; i < std::min(fates_.size(), taken_.size()); ++i) {
    const Layout::Field& field = written.node.fields[i];
    const bool lacks_from = IsNameless(written, i);
    const bool lacks_to = IsNameless(read, i) && !field.kept;
    const bool may_differ = !written.node.is_variant || field.type == read.node.fields[i].type;
    if (written_labels_[i] == read_labels_[i] ||
        (may_differ ? lacks_from || lacks_to : lacks_from && lacks_to))
      Join(i, i, field);
  }
}

// A tuple or a variant has another size. An element may have been inserted or removed before others.
void FieldMatch::DoubtPositions(const Side& written, const Side& read) {
  if (taken_.empty()) return;
  if (!written.node.is_variant && !IsNameless(written, 0) && !IsNameless(read, 0)) return;
  const std::vector<size_t> from = ShapeHashesIn(written);
  const std::vector<size_t> to = ShapeHashesIn(read);
  const bool is_clear =
      from.size() < to.size() ? IsOnlyAppended(from, to) : IsOnlyAppended(to, from);
  for (size_t i = 0; i < from.size(); ++i) {
    if (fates_[i].number != 0) continue;
    if (!written.node.is_variant) {
      fates_[i].may_have_moved = !is_clear;
    } else if (in_order_ && i < to.size() && !taken_[i] &&
               (written_labels_[i] == read_labels_[i] || IsNameless(written, i))) {
      const auto namesakes = std::ranges::count(to, from[i]);
      fates_[i].may_have_moved =
          namesakes != 0 && (from[i] != to[i] || namesakes != std::ranges::count(from, from[i]));
    }
  }
}

void FieldMatch::FindRivals(const Side& written, const Side& read, const DeclaredChanges& changes) {
  const auto is_new = [&](size_t to) {
    return to < taken_.size() && !taken_[to] && !changes.WriterHasRemoved(read_labels_[to]);
  };
  std::array<uint32_t, kTypeFamilies> added = {};
  for (uint32_t to = 0; to < taken_.size(); ++to) {
    if (is_new(to)) added[FamilyOf(read.node.fields[to].type)] = to + 1;
  }
  for (uint32_t from = 0; from < fates_.size(); ++from) {
    Fate& fate = fates_[from];
    if (fate.number != 0) continue;
    fate.is_declared = changes.ReaderHasRemoved(written_labels_[from]);
    const Layout::Field& field = written.node.fields[from];
    if (fate.is_declared || field.kept) continue;
    fate.rival = in_order_ && is_new(from) ? from + 1 : added[FamilyOf(field.type)];
  }
}

}  // namespace quern::internal
