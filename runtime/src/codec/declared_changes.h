// DeclaredChanges are the renames and removals that a writer and a reader declare for one struct, enum or variant
// (docs/internals/stores.md). Both count, so an older program follows the declarations of a newer one. Immutable.

#ifndef QUERN_RUNTIME_SRC_CODEC_DECLARED_CHANGES_H_
#define QUERN_RUNTIME_SRC_CODEC_DECLARED_CHANGES_H_

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "quern/runtime/internal/layout.h"

namespace quern::internal {

// The text "appended" is kept as a rename of this name to itself, which all readers of layouts accept.
inline constexpr char kAppendedMark[] = "+";

// Convert from and to a text like "renamed sum to cents, removed debt". The first returns nothing for any other text.
std::optional<Layout::Changes> ParseChanges(std::string_view text);
std::string ChangesText(const Layout::Changes& changes);

// Returns the end of a refusal, with the two declarations that settle it. `type` is empty for a struct.
std::string AdviceToDeclare(std::string_view type, const std::string& written,
                            const std::string& read);

class DeclaredChanges {
 public:
  DeclaredChanges(const Layout::Changes& of_writer, const Layout::Changes& of_reader);

  // Returns true if the elements without a name keep their positions.
  bool HasAppended() const { return Mentions(kAppendedMark); }
  bool Mentions(const std::string& name) const { return renamed_.contains(name); }
  // Returns true if renames lead from one name to the other, and neither program has removed it.
  bool IsRenamed(const std::string& written, const std::string& read) const;
  bool ReaderHasRemoved(const std::string& written) const {
    return removed_by_reader_.contains(RootOf(written));
  }
  bool WriterHasRemoved(const std::string& read) const {
    return removed_by_writer_.contains(RootOf(read));
  }

 private:
  // Returns the one name that stands for all names which renames connect.
  const std::string& RootOf(const std::string& name) const;

  std::map<std::string, std::string> parents_;  // a union-find forest
  std::set<std::string> renamed_;               // the names before and after
  std::set<std::string> removed_by_reader_;     // roots
  std::set<std::string> removed_by_writer_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CODEC_DECLARED_CHANGES_H_
