#include "quern/projection.h"

#include <absl/strings/str_cat.h>

#include "delivery/retry.h"
#include "projection/board.h"
#include "projection/cursor.h"
#include "projection/projector.h"
#include "projection/versions.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/release_check.h"
#include "quern/runtime/internal/system_access.h"

namespace quern {
namespace projection {
namespace {

using Plan = std::shared_ptr<const internal::ProjectionPlan>;
using Statements = std::vector<SqlStatement>;

constexpr Duration kCaughtUpCheckEvery = std::chrono::milliseconds(10);

Status OfProjection(const Plan& plan, const Status& status) {
  return status.ok() ? status : delivery::Prefixed("projection " + plan->options.name, status);
}

Statements SetUpOf(const ProjectionOptions& options) {
  Statements statements;
  for (const auto* texts : {&options.create, &options.reset}) {
    for (const std::string& text : *texts) statements.push_back({text});
  }
  return statements;
}

Status CheckPlan(const internal::ProjectionPlan& plan) {
  const ProjectionOptions& options = plan.options;
  if (!GrainId(options.name, "key").Validate().ok()) {
    return absl::InvalidArgumentError("its name must have 1 to 64 characters of a-z 0-9 . _ -");
  }
  if (Status valid = GrainId(options.kind, "key").Validate(); !valid.ok()) return valid;
  if (std::ranges::count(plan.types, "") != 0) {
    return absl::InvalidArgumentError(
        "the Codec of one of its events has an empty kName: make it a constexpr std::string_view");
  }
  if (options.batch_max == 0 || options.batch_max > kProjectionBatchMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("batch_max must be from 1 to ", kProjectionBatchMax));
  }
  if (options.poll_every <= Duration::zero() || options.timeout <= Duration::zero()) {
    return absl::InvalidArgumentError("poll_every and timeout must be positive");
  }
  if (!plan.to_sql && !SetUpOf(options).empty()) {
    return absl::InvalidArgumentError("`create` and `reset` are only for ProjectToSql()");
  }
  return CheckStatements(SetUpOf(options));
}

StatusOr<std::vector<Cursor>> CursorsOf(System& system, const Plan& plan) {
  if (Status valid = CheckPlan(*plan); !valid.ok()) return valid;
  StatusOr<std::vector<Cursor>> cursors = Cursor::Open(system, plan->options);
  if (!cursors.ok() || !plan->to_sql || std::ranges::all_of(*cursors, &Cursor::runs_sql))
    return cursors;
  return absl::FailedPreconditionError(
      "the state is in memory, which runs no SQL: set data (QUERN_DATA) to a folder for SQLite, or "
      "state_store (QUERN_STATE_STORE) to a PostgreSQL database");
}

Status StartAll(System& system, const Plan& plan, bool in_cluster) {
  if (system.Service<internal::CheckingSystem>().is_set) return absl::OkStatus();
  const StatusOr<std::vector<Cursor>> cursors = CursorsOf(system, plan);
  if (!cursors.ok()) return cursors.status();
  if (!system.Service<Board>().Add(plan->options.name, cursors->size())) {
    return absl::AlreadyExistsError("it runs already; give another one a name of its own");
  }
  Status status;
  for (size_t source = 0; status.ok() && source < cursors->size(); ++source) {
    status = SpawnProjector(system, plan, source, in_cluster && !plan->to_sql);
  }
  return status;
}

// Edits the offset in one source, or in all.
Status ChangeIn(System& system, const Plan& plan, std::optional<size_t> source,
                const Cursor::Edit& edit) {
  const StatusOr<std::vector<Cursor>> cursors = CursorsOf(system, plan);
  Status status = cursors.status();
  if (status.ok() && source.value_or(0) >= cursors->size()) {
    status = absl::OutOfRangeError(absl::StrCat("it has no source ", source.value_or(0)));
  }
  for (size_t i = 0; status.ok() && i < cursors->size(); ++i) {
    if (source.value_or(i) == i) status = (*cursors)[i].Change(edit);
  }
  return OfProjection(plan, status);
}

// The rebuilding version becomes the newest, also after a rollback.
Status PrepareRebuild(System& system, const Plan& plan) {
  const StatusOr<std::vector<Cursor>> cursors = CursorsOf(system, plan);
  if (!cursors.ok()) return cursors.status();
  Status status;
  for (const Cursor& cursor : *cursors) {
    if (!status.ok() || plan->options.reset.empty()) break;
    const StatusOr<internal::KindDescription> kind = cursor.Describe();
    status = kind.ok() ? CheckRebuild(*plan, *kind) : kind.status();
    if (status.ok() && !plan->options.passes_gaps) status = cursor.CheckHasAllEvents();
  }
  for (const Cursor& cursor : *cursors) {
    if (status.ok()) status = cursor.Describe(NoteVersion(*plan, /*rebuilds=*/true)).status();
  }
  return status;
}

// A receiver's Marks would drop the events of the old stream that come again.
void Rewind(System& system, ProjectionOffset& offset, uint64_t position) {
  if (position < offset.position) offset.stream = internal::RandomOf(system).Next();
  offset.position = position;
  offset.restored = false;
}

}  // namespace
}  // namespace projection

using projection::ChangeIn;
using projection::FeedPage;
using projection::OfProjection;

Projection::Projection(internal::ProjectionPlan plan)
    : plan_(std::make_shared<const internal::ProjectionPlan>(std::move(plan))) {}

Status Projection::Start(System& system) const {
  return OfProjection(plan_, projection::StartAll(system, plan_, /*in_cluster=*/false));
}

Status Projection::operator()(System& system) const {
  return OfProjection(plan_,
                      projection::StartAll(system, plan_, !internal::IsSteppedAlone(system)));
}

StatusOr<std::vector<ProjectionProgress>> Projection::Progress(System& system) const {
  const auto cursors = projection::CursorsOf(system, plan_);
  if (!cursors.ok()) return OfProjection(plan_, cursors.status());
  std::vector<ProjectionProgress> sources;
  for (const projection::Cursor& cursor : *cursors) {
    const StatusOr<FeedPage> page = cursor.Read(0);
    if (!page.ok()) return OfProjection(plan_, page.status());
    sources.push_back(
        {page->offset.position, projection::LagOf(*page), page->offset.paused,
         system.Service<projection::Board>().ErrorOf(plan_->options.name, sources.size())});
  }
  return sources;
}

Status Projection::AwaitCaughtUp(System& system, Duration timeout) const {
  const Time deadline = TimeAfter(system.clock().Now(), timeout);
  const StatusOr<std::vector<ProjectionProgress>> first = Progress(system);
  StatusOr<std::vector<ProjectionProgress>> now = first;
  for (size_t i = 0; now.ok() && i < std::min(first->size(), now->size());) {
    const ProjectionProgress present = (*now)[i];
    if (present.offset >= (*first)[i].offset + (*first)[i].lag) {
      ++i;
      continue;
    }
    if (system.clock().Now() >= deadline) {
      return OfProjection(
          plan_, absl::DeadlineExceededError(absl::StrCat(
                     present.lag, " events wait", present.paused ? ", and it is paused" : "",
                     present.error.ok() ? "" : ": ", present.error.message())));
    }
    const Time next = std::min(deadline, system.clock().Now() + projection::kCaughtUpCheckEvery);
    if (!internal::AwaitCallIn(system, next, [](const std::function<void()>&) {})) {
      return OfProjection(plan_, absl::CancelledError("the wait was cancelled"));
    }
    now = Progress(system);
  }
  return now.status();
}

Status Projection::Pause(System& system) const {
  return ChangeIn(system, plan_, std::nullopt, [](FeedPage& page, projection::Statements&) {
    page.offset.paused = true;
    return Status();
  });
}

Status Projection::Resume(System& system) const {
  return ChangeIn(system, plan_, std::nullopt, [](FeedPage& page, projection::Statements&) {
    page.offset.paused = page.offset.restored = false;
    return Status();
  });
}

// Two sources may share a database, so none may write until each has emptied its tables.
Status Projection::Rebuild(System& system) const {
  if (Status ready = projection::PrepareRebuild(system, plan_); !ready.ok())
    return OfProjection(plan_, ready);
  if (Status paused = Pause(system); !paused.ok()) return paused;
  const Status emptied = ChangeIn(system, plan_, std::nullopt,
                                  [&](FeedPage& page, projection::Statements& statements) {
                                    statements = projection::SetUpOf(plan_->options);
                                    projection::Rewind(system, page.offset, 0);
                                    return Status();
                                  });
  return emptied.ok() ? Resume(system) : emptied;
}

Status Projection::SetOffset(System& system, uint64_t offset, size_t source) const {
  return ChangeIn(system, plan_, source, [&](FeedPage& page, projection::Statements&) {
    if (offset > page.last) {
      return absl::OutOfRangeError(absl::StrCat("the last position is ", page.last));
    }
    projection::Rewind(system, page.offset, offset);
    return Status();
  });
}

Status Projection::Skip(System& system, uint64_t position, size_t source) const {
  return ChangeIn(system, plan_, source, [position](FeedPage& page, projection::Statements&) {
    if (position != page.offset.position + 1 || position > page.last) {
      return absl::FailedPreconditionError(absl::StrCat("cannot skip position ", position,
                                                        ": its offset is ", page.offset.position,
                                                        " of ", page.last));
    }
    page.offset.position = position;
    return Status();
  });
}

Status Projection::Remove(System& system) const {
  if (system.Service<projection::Board>().Has(plan_->options.name)) {
    return OfProjection(plan_, absl::FailedPreconditionError("this System still runs it"));
  }
  const auto cursors = projection::CursorsOf(system, plan_);
  if (!cursors.ok()) return OfProjection(plan_, cursors.status());
  const auto note = [name = plan_->options.name](internal::KindDescription& kind) {
    internal::ProjectionVersions& versions = kind.projections[name];
    versions.is_removed = versions.tables != 0;
  };
  for (const projection::Cursor& cursor : *cursors) {
    const Status noted = cursor.Describe(note).status();
    const StatusOr<FeedPage> page = noted.ok() ? cursor.Read(0) : noted;
    const StatusOr<bool> removed = page.ok() ? cursor.Move(*page, std::nullopt) : page.status();
    if (!removed.ok()) return OfProjection(plan_, removed.status());
    if (!*removed)
      return OfProjection(plan_, absl::FailedPreconditionError("a node still runs it"));
  }
  return absl::OkStatus();
}

}  // namespace quern
