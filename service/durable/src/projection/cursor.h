// A Cursor reads the feed of one projection in one source, and moves its offset.
//
// Thread-safe. Its methods suspend a handler or block a plain thread, and fail with the codes of the store.

#ifndef QUERN_DURABLE_SRC_PROJECTION_CURSOR_H_
#define QUERN_DURABLE_SRC_PROJECTION_CURSOR_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "projection/history_calls.h"
#include "quern/projection.h"

namespace quern::projection {

using internal::FeedPage;
using internal::ProjectionOffset;

class Cursor {
 public:
  // Changes the offset in a page, and may add statements. It may be called again.
  using Edit = std::function<Status(FeedPage& page, std::vector<SqlStatement>& statements)>;

  // Returns one for each source, or fails as SourcesOf(). The arguments must outlive them.
  static StatusOr<std::vector<Cursor>> Open(System& system, const ProjectionOptions& options);

  StatusOr<FeedPage> Read(size_t count_max) const;

  // Commits `next` with the statements, or only up to one of `stops`. Returns false if the offset is no
  // longer that of `page`.
  StatusOr<bool> Move(const FeedPage& page, std::optional<ProjectionOffset> next,
                      std::vector<SqlStatement> statements = {},
                      std::vector<internal::OffsetStop> stops = {}) const;

  // Reads, edits and commits, until no projector comes in between. An offset that does not exist yet is
  // created, with the statements of `create`.
  //   ABORTED  Projectors came in between until the timeout.
  Status Change(const Edit& edit) const;

  // Returns the description of the kind in this source, after `edit` if that is not null.
  StatusOr<internal::KindDescription> Describe(
      internal::DescriptionPlace::Edit edit = nullptr) const;

  // Returns FAILED_PRECONDITION if events are gone, so that a pass from the first one would stop at a gap.
  Status CheckHasAllEvents() const;

  // Returns a number for ProjectionOffset::stream or `revision`.
  uint64_t NewNumber() const;

  bool runs_sql() const { return tables_->runs_sql(); }

 private:
  Cursor(System& system, const ProjectionOptions& options, internal::HistoryTables* tables)
      : system_(&system), options_(&options), tables_(tables) {}

  System* system_;
  const ProjectionOptions* options_;
  internal::HistoryTables* tables_;
};

inline uint64_t LagOf(const FeedPage& page) {
  return page.last + page.unnumbered - std::min(page.offset.position, page.last);
}

// Returns INVALID_ARGUMENT if a statement would end the transaction that moves the offset.
Status CheckStatements(const std::vector<SqlStatement>& statements);

}  // namespace quern::projection

#endif  // QUERN_DURABLE_SRC_PROJECTION_CURSOR_H_
