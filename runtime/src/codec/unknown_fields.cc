// The saved struct has this program's fields at their usual numbers. The unknown ones follow, and its
// layout calls them kept.

#include "quern/runtime/internal/unknown_fields.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include <xxhash.h>

#include "codec/element_match.h"
#include "codec/own_layout.h"
#include "codec/wire_input.h"

namespace quern::internal {
namespace {

// Adds the unknown fields of a stored struct to the bytes that this program has encoded. Both have
// been read or written before, so they are well-formed and not nested too deeply.
class FieldMerge {
 public:
  using Pair = Translation::Pair;

  explicit FieldMerge(const Translation& translation) : translation_(translation) {
    for (const Pair& pair : translation.pairs())
      has_kept_ = has_kept_ || std::ranges::any_of(pair.routes, CarriesEnumerators);
  }

  // Returns the layout of the result. Its first nodes are those of the pairs.
  Layout MergedLayout() const {
    const auto first_own = static_cast<uint32_t>(translation_.pairs().size());
    const auto first_stored = static_cast<uint32_t>(first_own + translation_.to().nodes.size());
    Layout layout;
    for (const Pair& pair : translation_.pairs()) {
      Layout::Node node = Shifted(translation_.to().nodes[pair.to], first_own);
      const Layout::Node stored = Shifted(translation_.from().nodes[pair.from], first_stored);
      for (size_t i = 0; i < pair.routes.size(); ++i) {
        const Translation::Route& route = pair.routes[i];
        if (route.pair.has_value()) node.fields[route.number - 1].node = *route.pair;
        if (CarriesEnumerators(route)) AddCarried(*route.values, node.fields[route.number - 1]);
        if (route.number == 0) node.fields.emplace_back(stored.fields[i]).kept = true;
      }
      node.changes.insert(stored.changes.begin(), stored.changes.end());
      layout.nodes.push_back(std::move(node));
    }
    for (const auto& node : translation_.to().nodes)
      layout.nodes.push_back(Shifted(node, first_own));
    for (const auto& node : translation_.from().nodes) {
      layout.nodes.push_back(Shifted(node, first_stored));
    }
    return layout;
  }

  Status Merge(const Pair& pair, std::string_view stored, std::string_view fresh,
               std::string* out) {
    Fields known;  // by their numbers in this program
    std::vector<WireField> unknown;
    for (const WireField& field : FieldsOf(stored)) {
      const uint32_t number = translation_.RouteOf(pair, field.number).number;
      (number == 0 ? unknown : known[number]).push_back(field);
    }
    Fields own;
    for (const WireField& field : FieldsOf(fresh)) own[field.number].push_back(field);
    for (const auto& [number, values] : own) {
      if (Status merged = MergeField(pair, known[number], values, out); !merged.ok()) return merged;
    }
    return AppendUnknown(pair, unknown, out);
  }

  bool has_kept() const { return has_kept_; }

 private:
  using Fields = std::map<uint32_t, std::vector<WireField>>;

  static bool CarriesEnumerators(const Translation::Route& route) {
    return route.values != nullptr &&
           std::ranges::any_of(route.values->lacked(),
                               [](const auto& at) { return at.second.is_carried; });
  }

  // A number keeps its name, so that a later enumerator with that number is not taken for it.
  static void AddCarried(const EnumMap& values, Layout::Field& field) {
    Layout::Enum all = *field.enumerators;
    for (const auto& [value, lacked] : values.lacked()) {
      if (lacked.is_carried) all.names.emplace(value, lacked.name);
    }
    field.enumerators = std::make_shared<const Layout::Enum>(std::move(all));
  }

  static Layout::Node Shifted(Layout::Node node, uint32_t by) {
    for (Layout::Field& field : node.fields) field.node += by;
    return node;
  }

  static std::vector<WireField> FieldsOf(std::string_view bytes) {
    std::vector<WireField> fields;
    WireField field;
    for (WireInput in(bytes); !in.empty() && in.Field(&field);) {
      if (field.number != kLayoutFieldNumber) fields.push_back(field);
    }
    return fields;
  }

  // Appends the values of one field of this program.
  Status MergeField(const Pair& outer, const std::vector<WireField>& stored,
                    const std::vector<WireField>& fresh, std::string* out) {
    ElementOrigins origins(fresh.size());
    const Pair* const pair = stored.empty() ? nullptr : InnerPair(outer, stored.front().number);
    if (pair != nullptr) {
      const Layout::Field& field = translation_.to().nodes[outer.to].fields[fresh[0].number - 1];
      StatusOr<ElementOrigins> found = field.count == Layout::Count::kMany
                                           ? FindOrigins(*pair, stored, fresh)
                                           : ElementOrigins{stored.size() - 1};
      if (!found.ok()) return found.status();
      origins = *std::move(found);
    }
    for (size_t i = 0; i < fresh.size(); ++i) {
      AppendTag(fresh[i].number, fresh[i].type, out);
      const std::optional<size_t> origin = origins[i];
      if (pair == nullptr || !origin.has_value()) {
        out->append(fresh[i].value);
        continue;
      }
      const size_t begin = out->size();
      Status merged = Merge(*pair, stored[*origin].body, fresh[i].body, out);
      if (!merged.ok()) return merged;
      InsertLength(begin, out);
    }
    return absl::OkStatus();
  }

  const Pair* InnerPair(const Pair& outer, uint32_t stored_number) const {
    const std::optional<uint32_t> index = translation_.RouteOf(outer, stored_number).pair;
    return index.has_value() ? &translation_.pairs()[*index] : nullptr;
  }

  StatusOr<ElementOrigins> FindOrigins(const Pair& pair, const std::vector<WireField>& stored,
                                       const std::vector<WireField>& fresh) {
    std::vector<ElementPrint> before;
    std::vector<ElementPrint> now;
    before.reserve(stored.size());
    now.reserve(fresh.size());
    for (const WireField& element : stored) before.push_back(PrintOf(pair, element.body, true));
    if (std::ranges::none_of(before, &ElementPrint::has_unknown))
      return ElementOrigins(fresh.size());
    for (const WireField& element : fresh) now.push_back(PrintOf(pair, element.body, false));
    const Layout::Node& node = translation_.to().nodes[pair.to];
    const bool is_map = node.name.empty() && !node.is_variant && node.fields.size() == 2;
    std::optional<ElementOrigins> origins = MatchElements(before, now, is_map);
    if (origins.has_value()) return *std::move(origins);
    return WouldLose(translation_.NameOf(*last_unknown_.first, last_unknown_.second),
                     "it is not clear whether its element of a container was changed or replaced");
  }

  ElementPrint PrintOf(const Pair& pair, std::string_view bytes, bool is_stored) {
    ElementPrint print;
    for (const WireField& field : FieldsOf(bytes)) {
      const Translation::Route route =
          is_stored ? translation_.RouteOf(pair, field.number) : RouteTo(pair, field.number);
      if (route.number == 0) {
        if (is_stored) last_unknown_ = {&pair, field.number};
        print.has_unknown = print.has_unknown || is_stored;
        continue;
      }
      std::string renumbered;
      bool carries = false;
      std::string_view value = field.value;
      if (is_stored && route.values != nullptr &&
          translation_.AppendValue(pair, field, &renumbered, &carries).ok())
        value = renumbered;
      uint64_t hash = XXH3_64bits_withSeed(value.data(), value.size(), route.number);
      if (route.pair.has_value()) {
        const ElementPrint inner =
            PrintOf(translation_.pairs()[*route.pair], field.body, is_stored);
        hash = XXH3_64bits_withSeed(&inner.whole, sizeof inner.whole, route.number);
        print.has_unknown = print.has_unknown || inner.has_unknown;
      }
      // A sum, because the elements of a hash table have no order.
      print.fields[route.number] += hash;
      print.whole += hash;
    }
    return print;
  }

  static Translation::Route RouteTo(const Pair& pair, uint32_t own_number) {
    const auto route = std::ranges::find(pair.routes, own_number, &Translation::Route::number);
    return route == pair.routes.end() ? Translation::Route() : *route;
  }

  Status AppendUnknown(const Pair& pair, const std::vector<WireField>& unknown, std::string* out) {
    if (unknown.empty()) return absl::OkStatus();
    has_kept_ = true;
    auto last = static_cast<uint32_t>(translation_.to().nodes[pair.to].fields.size());
    std::vector<uint32_t> numbers;
    numbers.reserve(pair.routes.size());
    for (const Translation::Route& route : pair.routes) {
      numbers.push_back(route.number == 0 ? ++last : 0);
    }
    for (const WireField& field : unknown) {
      // A field that was written without a layout has only its number.
      const bool is_named = field.number <= numbers.size();
      if (!is_named && field.number <= last) {
        return WouldLose(translation_.NameOf(pair, field.number), "its position is taken");
      }
      AppendTag(is_named ? numbers[field.number - 1] : field.number, field.type, out);
      out->append(field.value);
    }
    return absl::OkStatus();
  }

  static Status WouldLose(const std::string& field, const std::string& why) {
    return absl::InvalidArgumentError(
        "would lose " + field + ", which this program lacks: " + why +
        ". Host the grain where a program with that field runs, or raise the schema version of the "
        "State to drop the field");
  }

  const Translation& translation_;
  bool has_kept_ = false;
  std::pair<const Pair*, uint32_t> last_unknown_ = {};  // for the error
};

}  // namespace

Status UnknownFields::Read(const Schema& schema, std::string_view bytes, void* value) {
  bool has_unknown = false;
  Status read = ReadValue(schema, bytes, value, &has_unknown);
  stored_ = read.ok() && has_unknown ? std::make_unique<std::string>(bytes) : nullptr;
  return read;
}

Status UnknownFields::AddTo(const Schema& schema, std::string* bytes) {
  const OwnLayout& own = OwnLayout::Of(schema);
  const DescribedValue stored = SplitLayout(*stored_);
  const StatusOr<TranslationPtr> translation =
      own.From(stored.layout.empty() ? own.bytes() : stored.layout);
  if (!translation.ok()) return Unreadable(translation.status(), false);
  FieldMerge merge(**translation);
  std::string merged;
  Status added = merge.Merge((*translation)->pairs().front(), stored.value,
                             SplitLayout(*bytes).value, &merged);
  if (!added.ok()) return added;
  if (!merge.has_kept()) {
    Forget();
    return absl::OkStatus();
  }
  const std::string layout = merge.MergedLayout().Encode();
  // The next activation must be able to read the result.
  if (Status fits = own.From(layout).status(); !fits.ok()) return Unreadable(fits, false);
  *bytes = JoinLayout({.layout = layout, .value = merged});
  *stored_ = *bytes;
  return absl::OkStatus();
}

}  // namespace quern::internal
