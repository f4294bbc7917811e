// A Translation renumbers the fields of an encoded struct from one layout to another, so that the
// reader of the second can read it by position. field_match.h has the rules by which it matches
// fields. Immutable.

#ifndef QUERN_RUNTIME_SRC_CODEC_TRANSLATION_H_
#define QUERN_RUNTIME_SRC_CODEC_TRANSLATION_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "codec/enum_map.h"
#include "codec/removed_names.h"
#include "codec/wire_input.h"
#include "quern/runtime/internal/layout.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class Translation {
 public:
  // The fate of one field of the writer.
  struct Route {
    uint32_t number = 0;  // at the reader; 0 if the reader lacks it
    // The Pair that translates its value. Without one the value is copied.
    std::optional<uint32_t> pair = {};
    // A field of the reader that it may be, but cannot be read as. 0 if there is none.
    uint32_t conflict = 0;
    bool is_declared = false;         // the reader says that it has removed the field
    bool may_have_moved = false;      // then `conflict` is not 0
    const EnumMap* values = nullptr;  // null unless the field is an enum whose names differ
  };
  // A node of the writer, and the node of the reader that reads its values.
  struct Pair {
    uint32_t from = 0;
    uint32_t to = 0;
    bool in_order = true;  // all fields that both have are at the same positions
    std::vector<Route> routes = {};
  };

  // A name of the writer that the reader lacks, and the new name at its position, where nothing has moved.
  struct Replacement {
    const Pair* pair;
    bool is_enumerator;
    std::string written;
    std::string read;
  };

  // Matches the fields. A conflict is no error until Apply() meets a value of that field.
  //   DATA_LOSS  The layouts combine to more than kLayoutFieldsMax fields, or a declaration is wrong.
  static StatusOr<Translation> Between(Layout from, Layout to, const RemovedNames& removed = {});

  // Appends the translated struct, and sets `*dropped` if it has a field or enumerator that the reader lacks.
  //   DATA_LOSS  The bytes are malformed, or a field cannot be read; the message names it.
  Status Apply(std::string_view bytes, std::string* out, bool* dropped) const {
    return ApplyTo(pairs_.front(), bytes, 0, out, dropped);
  }

  // Appends the value of a field that has no Pair, with the numbers of the reader's enumerators. Sets `*carries`
  // if one has a name only at the writer.
  //   DATA_LOSS  The reader lacks one of them.
  Status AppendValue(const Pair& pair, const WireField& field, std::string* out,
                     bool* carries) const;

  // Returns the keys of the writer's fields and enumerators that the reader has under no name.
  std::vector<std::string> Removals() const;
  // Returns those that no declaration explains. They point into this object.
  std::vector<Replacement> Replacements() const;
  // Returns the writer's layout with the reader's enumerators for each enum that names none, or no far ones. Returns
  // nothing if that adds no name. With `only_far`, it adds no near names.
  std::optional<Layout> WithReadersEnumerators(bool only_far) const;
  // Returns the errors that Apply() can give for well-formed bytes, apart from numbers that do not fit. Without
  // `with_declared`, it leaves out the enumerators and alternatives that the reader declares as removed.
  std::vector<Status> Refusals(bool with_declared) const;

  // Returns the route of a field. One beyond the writer's layout keeps its position if it can.
  Route RouteOf(const Pair& pair, uint32_t number) const;

  // Returns a text like "the field cents of Book".
  std::string NameOf(const Pair& pair, uint32_t number) const;

  const Layout& from() const { return from_; }
  const Layout& to() const { return to_; }
  const std::vector<Pair>& pairs() const { return pairs_; }  // the first is that of the structs

 private:
  Translation(Layout from, Layout to) : from_(std::move(from)), to_(std::move(to)) {}

  void Match(Pair& pair) const;
  const EnumMap* MatchEnumerators(const Pair& pair, size_t index, const RemovedNames& removed);
  // Returns the error for each value of the field, or OK.
  Status Refusal(const Pair& pair, uint32_t number) const;
  Status LacksEnumerator(const Pair& pair, uint32_t number, int64_t value) const;
  Status ApplyTo(const Pair& pair, std::string_view bytes, int depth, std::string* out,
                 bool* dropped) const;
  bool Fits(const Pair& pair, const Route& route, const WireField& field) const;
  Status Conflict(const Pair& pair, uint32_t number) const;

  Layout from_;
  Layout to_;
  std::vector<Pair> pairs_;
  std::vector<std::unique_ptr<const EnumMap>> enums_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CODEC_TRANSLATION_H_
