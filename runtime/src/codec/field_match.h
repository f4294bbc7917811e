// A FieldMatch finds the reader's field for each field of a written struct, or alternative of a variant. It gives no
// value to another name unless a program declares the rename (docs/internals/stores.md). Immutable.
//
// 1. Fields with equal names match, and so do those whose names either program declares as renamed.
// 2. If none of those has moved, fields without a name match by position. Another number of them is
//    a conflict if their types allow an insertion in front, unless a program declares `appended`.
// 3. A field that is left is unknown to the reader. It is a conflict if the reader has a new field
//    at its position or of a similar type, unless a program declares the removal. Taking that for a
//    rename would give the value of a removed field to its successor.
//
// A conflict fails only a value that has the field.

#ifndef QUERN_RUNTIME_SRC_CODEC_FIELD_MATCH_H_
#define QUERN_RUNTIME_SRC_CODEC_FIELD_MATCH_H_

#include <cstdint>
#include <string>
#include <vector>

#include "codec/declared_changes.h"
#include "quern/runtime/internal/layout.h"

namespace quern::internal {

class FieldMatch {
 public:
  struct Side {
    const Layout& layout;
    const Layout::Node& node;
  };
  struct Fate {
    uint32_t number = 0;          // at the reader; 0 if the reader lacks the field
    uint32_t rival = 0;           // a new field of the reader that it may have been renamed to
    bool is_declared = false;     // the reader says that it has removed the field
    bool may_have_moved = false;  // it has no name, and its position is no evidence
  };

  FieldMatch(const Side& written, const Side& read);

  // Returns one per written field.
  const std::vector<Fate>& fates() const { return fates_; }
  // Returns true if all fields that both have are at the same positions.
  bool in_order() const { return in_order_; }

 private:
  void Join(size_t from, size_t to, const Layout::Field& written);
  // Joins the open fields whose label is unique on both sides.
  void JoinByLabel(const Side& written, const std::vector<std::string>& from,
                   const std::vector<std::string>& to);
  void JoinByType(const Side& written, const Side& read);
  void JoinRenamed(const Side& written, const DeclaredChanges& changes);
  void JoinByPosition(const Side& written, const Side& read);
  void DoubtPositions(const Side& written, const Side& read);
  void FindRivals(const Side& written, const Side& read, const DeclaredChanges& changes);

  const std::vector<std::string> written_labels_;
  const std::vector<std::string> read_labels_;
  std::vector<Fate> fates_;
  std::vector<bool> taken_;  // by the reader's field
  bool in_order_ = true;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CODEC_FIELD_MATCH_H_
