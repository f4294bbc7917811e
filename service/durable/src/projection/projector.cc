#include "projection/projector.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "delivery/retry.h"
#include "delivery/tickets.h"
#include "projection/board.h"
#include "projection/cursor.h"
#include "projection/pace.h"
#include "projection/versions.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/guarded_call.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/internal/system_access.h"

namespace quern::projection {
namespace {

using internal::FeedEvent;

constexpr Duration kDescribeEvery = std::chrono::seconds(1);

struct Advance {};

// The result of handling the events of a page.
struct PageResult {
  uint64_t position = 0;  // all events up to it are done, once the statements are committed
  std::vector<SqlStatement> statements = {};
  std::vector<internal::OffsetStop> stops = {};
  Status error = {};  // of the next event
};

Status AtEvent(const FeedEvent& entry, const Status& error) {
  return delivery::Prefixed(absl::StrCat("position ", entry.position, " (event ",
                                         entry.event.number, " of ", entry.key, ")"),
                            error);
}

template <typename F>
Status CatchFrom(const F& call) {
  Status result;
  const auto thrown = internal::ThrownBy([&] { result = call(); });
  return thrown.has_value() ? absl::UnknownError("its function has thrown: " + *thrown) : result;
}

// Removes the events behind the first gap. Returns an error if the gap comes first.
Status StopAtGap(FeedPage& page) {
  const uint64_t next = page.offset.position + 1;
  const uint64_t found = page.events.empty() ? page.last + 1 : page.events.front().position;
  size_t count = 0;
  while (count < page.events.size() && page.events[count].position == next + count) ++count;
  page.events.resize(count);
  if (found == next) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("the events at the positions ", next, " to ", found - 1,
                                          " were deleted before it has read them: call SetOffset(",
                                          found - 1, "), or set passes_gaps"));
}

class Projector : public Actor<Protocol<void(Advance)>> {
 public:
  Projector(std::shared_ptr<const internal::ProjectionPlan> plan, size_t source,
            bool awaits_cluster)
      : plan_(std::move(plan)),
        options_(plan_->options),
        source_(source),
        awaits_cluster_(awaits_cluster) {}

  void OnStart(Context& context) {
    context.PausePassivation();
    Self().Tell(Advance{});
  }

  void On(const Advance&, Context& context) {
    System& system = context.system();
    if (internal::IsStopping(system)) return;
    const StatusOr<bool> has_more = Step(system);
    if (internal::IsStopping(system)) return;
    system.Service<Board>().Note(options_.name, source_, lag_, has_more.status());
    if (!has_more.ok()) {
      if (++failures_ == 1 || has_more.status().code() != last_code_) {
        context.logger().Log(
            LogLevel::kWarn, "a projection is held up, and keeps trying",
            {{"projection", options_.name}, {"why", has_more.status().ToString()}});
      }
      last_code_ = has_more.status().code();
      After(delivery::PauseAfter(failures_, internal::RandomOf(system).Next()), Advance{});
      return;
    }
    if (std::exchange(failures_, 0) != 0) {
      context.logger().Log(LogLevel::kInfo, "a projection continues",
                           {{"projection", options_.name}});
    }
    if (*has_more) {
      Self().Tell(Advance{});
    } else {
      After(pace_.IdlePause(read_cost_), Advance{});
    }
  }

 private:
  // Handles one page. Returns true if the next one should follow at once.
  StatusOr<bool> Step(System& system) {
    const StatusOr<std::vector<Cursor>> cursors = Cursor::Open(system, options_);
    if (!cursors.ok()) return cursors.status();
    if (source_ >= cursors->size())
      return false;  // the kind was hosted later, with a store of its own
    const Cursor& cursor = (*cursors)[source_];
    if (described_at_ == Time::min()) {
      if (Status noted = Describe(system, cursor, NoteVersion(*plan_, /*rebuilds=*/false));
          !noted.ok())
        return noted;
    }
    StatusOr<FeedPage> page = cursor.Read(pace_.batch());
    if (!page.ok()) return page.status();
    lag_ = LagOf(*page);
    read_cost_ = page->cost;
    if (page->offset.revision == 0) return Register(cursor);
    is_registered_ = true;
    if (page->offset.paused) return false;
    if (page->offset.restored && plan_->to_sql) {
      return absl::FailedPreconditionError(
          "its tables may not match its offset, which comes from a backup or is new after a "
          "removal or a rename: call "
          "Rebuild(), or Resume() if they do match");
    }
    if (page->last <= page->offset.position) return false;
    if (awaits_cluster_ && !internal::HasRouter(system)) return false;
    if (!options_.passes_gaps) {
      if (Status whole = StopAtGap(*page); !whole.ok()) return whole;
    }
    if (Status checked = StopAtDoubt(system, cursor, *page); !checked.ok()) return checked;
    return Apply(system, cursor, *page);
  }

  Status Describe(System& system, const Cursor& cursor, internal::DescriptionPlace::Edit edit) {
    StatusOr<internal::KindDescription> kind = cursor.Describe(std::move(edit));
    if (!kind.ok()) return kind.status();
    kind_ = *std::move(kind);
    described_at_ = system.clock().Now();
    return absl::OkStatus();
  }

  // Removes the first event that this program would skip or read wrongly, and those behind it. Returns an error if it
  // comes first. The description is read after the page, so it has each version that began before those events.
  Status StopAtDoubt(System& system, const Cursor& cursor, FeedPage& page) {
    const bool lists_all =
        std::ranges::all_of(page.events, std::bind_front(&Projector::IsListed, this));
    if (!lists_all || system.clock().Now() >= described_at_ + kDescribeEvery) {
      if (Status read = Describe(system, cursor, nullptr); !read.ok()) return read;
    }
    std::set<std::string_view> left_out;
    for (size_t i = 0; i < page.events.size(); ++i) {
      FeedEvent& entry = page.events[i];
      Status checked;
      if (IsListed(entry)) {
        checked = internal::RestateEvent(kind_, plan_->schemas, entry.event);
      } else if (left_out.insert(entry.event.type).second) {
        checked = CheckLeftOut(*plan_, kind_, entry.event.type);
      }
      if (checked.ok()) continue;
      if (i == 0) return AtEvent(entry, checked);
      page.events.resize(i);
    }
    return absl::OkStatus();
  }

  StatusOr<bool> Register(const Cursor& cursor) const {
    if (is_registered_) {
      return absl::FailedPreconditionError(
          "its offset was removed: call Rebuild(), or stop running it");
    }
    const Status made =
        cursor.Change([](FeedPage&, std::vector<SqlStatement>&) { return Status(); });
    if (!made.ok()) return made;
    return true;
  }

  // A batch that fails is divided, until the event that causes it is alone.
  StatusOr<bool> Apply(System& system, const Cursor& cursor, const FeedPage& page) {
    const Time began = system.clock().Now();
    PageResult handled = plan_->to_sql ? ToSql(page) : ToGrain(system, page);
    if (page.events.empty()) handled.position = page.last;
    if (handled.position <= page.offset.position) {
      // Among many events, even a rare exception of the receiver would fail each attempt.
      if (absl::IsDeadlineExceeded(handled.error) || absl::IsUnknown(handled.error))
        pace_.OnFailed(page.events.size(), system.clock().Now() - began);
      return handled.error;
    }
    ProjectionOffset next = page.offset;
    next.position = handled.position;
    const bool has_statements = !handled.statements.empty();
    const StatusOr<bool> moved =
        cursor.Move(page, next, std::move(handled.statements), std::move(handled.stops));
    const Duration took = system.clock().Now() - began;
    if (!moved.ok()) {
      if (!has_statements) return moved.status();
      if (page.events.size() == 1) return AtEvent(page.events.front(), moved.status());
      pace_.OnFailed(page.events.size(), took);
      return true;
    }
    if (!*moved) return false;  // another projector is at work
    // The store may have run only some of the statements, which the next read shows.
    if (!has_statements) lag_ -= next.position - page.offset.position;
    pace_.OnCommitted(page.events.size(), took);
    return true;
  }

  bool IsListed(const FeedEvent& entry) const {
    return std::ranges::find(plan_->types, entry.event.type) != plan_->types.end();
  }

  PageResult ToSql(const FeedPage& page) const {
    PageResult handled;
    for (const FeedEvent& entry : page.events) {
      Sql sql;
      Status added;
      if (IsListed(entry))
        added = CatchFrom([&] { return plan_->to_sql(entry.key, entry.event, sql); });
      std::vector<SqlStatement> statements = sql.Take();
      added.Update(CheckStatements(statements));
      if (!added.ok()) {
        handled.error = AtEvent(entry, added);
        break;
      }
      std::ranges::move(statements, std::back_inserter(handled.statements));
      handled.position = entry.position;
      handled.stops.push_back({handled.statements.size(), entry.position});
    }
    return handled;
  }

  // The messages have their positions as numbers, so a batch ends where an event is left out.
  PageResult ToGrain(System& system, const FeedPage& page) {
    PageResult handled;
    for (std::span<const FeedEvent> rest = page.events; !rest.empty();) {
      size_t done = 1;
      if (IsListed(rest.front())) done = Send(system, page.offset.stream, rest, handled.error);
      if (done != 0) handled.position = rest[done - 1].position;
      if (!handled.error.ok()) {
        handled.error = AtEvent(rest[done], handled.error);
        break;
      }
      rest = rest.subspan(done);
    }
    return handled;
  }

  // Sends the first events as one batch. Returns how many are confirmed, and sets `error` if the next one
  // has failed.
  size_t Send(System& system, uint64_t stream, std::span<const FeedEvent> events, Status& error) {
    ticket_ = std::max(ticket_, delivery::TicketAt(system.clock().WallNow()));
    const uint64_t first = events.front().position;
    delivery::Parcel parcel{.stream = stream, .first = first, .ticket = ticket_, .since = ticket_};
    size_t bytes = 0;
    for (const FeedEvent& entry : events) {
      const bool follows = entry.position == first + parcel.messages.size();
      if (!follows || !IsListed(entry) || bytes >= kBatchBytesMax) break;
      std::string message;
      error = CatchFrom([&] { return plan_->to_message(entry.key, entry.event, &message); });
      if (!error.ok()) break;
      bytes += parcel.messages.emplace_back(std::move(message)).size();
    }
    const size_t count = parcel.messages.size();
    if (count == 0) return 0;
    const StatusOr<Confirmation> answer = plan_->send(system, std::move(parcel), options_.timeout);
    ticket_ = std::max(ticket_, delivery::TicketNeeded(answer));
    const bool confirms = answer.ok() && answer->mark >= first;
    const size_t done = confirms ? std::min<size_t>(answer->mark - first, count - 1) + 1 : 0;
    if (done == count) return done;
    error = !answer.ok() ? answer.status()
            : answer->refusal_code != 0
                ? Status(static_cast<absl::StatusCode>(answer->refusal_code), answer->refusal)
                : absl::FailedPreconditionError(
                      "the receiver must return the result of Marks::Apply()");
    return done;
  }

  const std::shared_ptr<const internal::ProjectionPlan> plan_;
  const ProjectionOptions& options_;
  const size_t source_;
  const bool awaits_cluster_;
  Pace pace_{options_};
  internal::KindDescription kind_;
  Time described_at_ = Time::min();
  Duration read_cost_ = {};
  uint64_t lag_ = 0;
  uint64_t failures_ = 0;
  absl::StatusCode last_code_ = absl::StatusCode::kOk;
  uint64_t ticket_ = 1;  // with it, the receiver keeps the mark however many senders it has
  bool is_registered_ = false;
};

}  // namespace

Status SpawnProjector(System& system, const std::shared_ptr<const internal::ProjectionPlan>& plan,
                      size_t source, bool awaits_cluster) {
  const std::string name = absl::StrCat("quern.projection.", plan->options.name, ".", source);
  return system.Spawn<Projector>(internal::HelperOptions(), name, plan, source, awaits_cluster)
      .status();
}

}  // namespace quern::projection
