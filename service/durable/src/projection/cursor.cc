#include "projection/cursor.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>

#include "projection/versions.h"
#include "quern/runtime/internal/await_answer.h"
#include "quern/runtime/internal/system_access.h"

namespace quern::projection {

StatusOr<std::vector<Cursor>> Cursor::Open(System& system, const ProjectionOptions& options) {
  const StatusOr<Sources> sources = UncheckedSourcesOf(system, options.kind, options.state_store);
  if (!sources.ok()) return sources.status();
  std::vector<Cursor> cursors;
  cursors.reserve(sources->size());
  for (internal::HistoryTables* tables : *sources) cursors.push_back({system, options, tables});
  return cursors;
}

uint64_t Cursor::NewNumber() const { return (internal::RandomOf(*system_).Next() >> 2) + 1; }

StatusOr<FeedPage> Cursor::Read(size_t count_max) const {
  if (Status intact = CheckNoLoss(*system_, tables_); !intact.ok()) return intact;
  return internal::AwaitAnswer<FeedPage>(*system_, options_->timeout, [&](auto done) {
    tables_->ReadFeed({options_->kind, options_->name}, count_max, options_->timeout,
                      std::move(done));
  });
}

StatusOr<bool> Cursor::Move(const FeedPage& page, std::optional<ProjectionOffset> next,
                            std::vector<SqlStatement> statements,
                            std::vector<internal::OffsetStop> stops) const {
  if (Status intact = CheckNoLoss(*system_, tables_); !intact.ok()) return intact;
  if (next.has_value()) next->revision = NewNumber();
  return internal::AwaitAnswer<bool>(*system_, options_->timeout, [&](auto done) {
    tables_->MoveOffset({{options_->kind, options_->name},
                         page.offset.revision,
                         next,
                         std::move(statements),
                         std::move(stops)},
                        options_->timeout, std::move(done));
  });
}

StatusOr<internal::KindDescription> Cursor::Describe(internal::DescriptionPlace::Edit edit) const {
  return projection::Describe(*system_, tables_, options_->kind, options_->timeout,
                              std::move(edit));
}

Status Cursor::CheckHasAllEvents() const {
  internal::KindTables* const kinds = internal::KindTables::Of(tables_);
  if (kinds == nullptr) return absl::OkStatus();
  const StatusOr<uint64_t> lost = internal::AwaitAnswer<uint64_t>(
      *system_, options_->timeout,
      [&](const auto& done) { kinds->CountLostEvents(options_->kind, options_->timeout, done); });
  if (lost.value_or(0) == 0) return lost.status();
  return absl::FailedPreconditionError(
      absl::StrCat(*lost,
                   " of its events were deleted, so their rows would be lost: set passes_gaps to "
                   "rebuild from the others. Nothing was changed"));
}

Status Cursor::Change(const Edit& edit) const {
  const Time deadline = TimeAfter(system_->clock().Now(), options_->timeout);
  do {
    StatusOr<FeedPage> page = Read(0);
    if (!page.ok()) return page.status();
    std::vector<SqlStatement> statements;
    if (page->offset.revision == 0) {
      const StatusOr<internal::KindDescription> kind = Describe();
      if (!kind.ok()) return kind.status();
      page->offset.restored = MayHaveRows(*kind, options_->name);
      page->offset.stream = NewNumber();
      for (const std::string& text : options_->create) statements.push_back({text});
    }
    if (Status edited = edit(*page, statements); !edited.ok()) return edited;
    const StatusOr<bool> moved = Move(*page, page->offset, std::move(statements));
    if (moved.value_or(true)) return moved.status();
  } while (system_->clock().Now() < deadline);
  return absl::AbortedError("its offset keeps moving: try again");
}

Status CheckStatements(const std::vector<SqlStatement>& statements) {
  for (const SqlStatement& statement : statements) {
    const auto text = absl::StripLeadingAsciiWhitespace(statement.text);
    const auto begins_it = [text](const char* word) {
      return absl::StartsWithIgnoreCase(text, word);
    };
    if (std::ranges::any_of(std::array{"BEGIN", "START", "COMMIT", "END", "ROLLBACK", "ABORT"},
                            begins_it)) {
      return absl::InvalidArgumentError(
          "its statements run in the transaction of its offset: remove " + statement.text);
    }
  }
  return absl::OkStatus();
}

}  // namespace quern::projection
