// A Projection delivers the events of one kind of grains in order and once, into SQL or to a grain
// (docs/use/history.md). Its offset is stored beside the events.
//
//   const quern::Projection audit = quern::ProjectToSql<Deposited>(
//       {.name = "audit",
//        .kind = "wallet",
//        .create = {"CREATE TABLE IF NOT EXISTS audit (wallet text, cents bigint)"},
//        .reset = {"DELETE FROM audit"}},
//       [](const quern::Recorded<Deposited>& recorded, quern::Sql& sql) {
//         sql.Add("INSERT INTO audit VALUES ($1, $2)", recorded.key, recorded.event.cents);
//       });
//
// Add it to ClusterNodeOptions::kinds after its kind, or call Start() with a plain System.
//
// Events of types that are not listed only move the offset, unless a newer version of the projection lists them or
// this program does not know them. An event that fails is retried with exponential backoff, until it succeeds or
// Skip() is called. Any number of nodes may run the same projection.
//
// A value type; copies mean the same projection. Thread-safe. Methods that take a System suspend a handler
// or block a plain thread, and also fail with the codes of the store.

#ifndef QUERN_PROJECTION_H_
#define QUERN_PROJECTION_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "quern/delivery/batch.h"
#include "quern/delivery/marks.h"
#include "quern/runtime/history.h"
#include "quern/runtime/sql.h"
#include "quern/runtime/system.h"

namespace quern {

inline constexpr size_t kProjectionBatchMax = 1000;
inline constexpr size_t kSelectedRowsMax = 10000;

namespace metric_names {
// Gauges with the label `projection`: the events that wait, and the sources whose last attempt has failed.
inline constexpr std::string_view kProjectionLag = "quern_projection_lag";
inline constexpr std::string_view kProjectionFailing = "quern_projection_failing";
}  // namespace metric_names

struct ProjectionOptions {
  std::string name = {};  // of its offset; a new name begins at the first event
  std::string kind = {};  // of the grains whose events it reads
  // Only for SQL. `create` runs at the first start and in Rebuild(), so write IF NOT EXISTS. `reset`
  // empties the tables in Rebuild().
  std::vector<std::string> create = {};
  std::vector<std::string> reset = {};
  // False: it stops before events that were deleted until it came. True: it continues after them.
  bool passes_gaps = false;
  // The most events per transaction or Batch; 1 to kProjectionBatchMax. Slow batches stay smaller.
  size_t batch_max = kProjectionBatchMax;
  Duration poll_every = std::chrono::milliseconds(100);  // while no event waits
  Duration timeout = std::chrono::seconds(10);           // of each read, commit or ask
  StateStore* state_store = nullptr;                     // GrainOptions::state_store of the kind
  // The names of types that only move the offset, although no History of this program has them any more.
  std::vector<std::string> leaves_out = {};
  // The source that Select() reads, counted as in Progress(). Name one to accept that it has only a part of the rows.
  std::optional<size_t> select_source = {};
};

// The progress in one source. A node has one source: its store. In a datacenter it has two: the store of
// the datacenter, and then the global one.
struct ProjectionProgress {
  uint64_t offset = 0;  // the position of the last event that is done; positions count from 1
  uint64_t lag = 0;     // the events after it
  bool paused = false;
  Status error = {};  // of the last attempt on this node
};

namespace internal {

struct ProjectionPlan {
  ProjectionOptions options;
  std::vector<std::string> types = {};
  // Either this one, which adds the statements of an event,
  std::function<Status(const std::string& key, const StoredEvent&, Sql&)> to_sql = {};
  // or these two, which encode it as a message and send a batch.
  std::function<Status(const std::string& key, const StoredEvent&, std::string*)> to_message = {};
  std::function<StatusOr<Confirmation>(System&, delivery::Parcel, Duration)> send = {};
  EventTypes schemas = {};  // of `types`
};

// These return false if the text is no such value.
bool ReadColumn(const std::string& text, int64_t& value);
bool ReadColumn(const std::string& text, double& value);
bool ReadColumn(const std::string& text, bool& value);
bool ReadColumn(const std::string& text, std::string& value);
bool ReadColumn(const std::string& text, WallTime& value);

template <typename T>
bool ReadNullable(const std::optional<std::string>& text, T& value) {
  return text.has_value() && ReadColumn(*text, value);
}
template <typename T>
bool ReadNullable(const std::optional<std::string>& text, std::optional<T>& value) {
  return !text.has_value() || ReadColumn(*text, value.emplace());
}

// Reads the columns of a row, and returns the number of those before the first one that does not fit.
using RowReader = std::function<size_t(const std::vector<std::optional<std::string>>&)>;
Status RunSelect(System& system, const ProjectionOptions& options, const SqlStatement& statement,
                 size_t columns, const RowReader& read);

template <typename... Events>
StatusOr<Recorded<EventOf<Events...>>> RecordedOf(const std::string& key,
                                                  const StoredEvent& stored) {
  Recorded<EventOf<Events...>> recorded{key, stored.number, stored.time};
  Status read = VisitEvent<Events...>(
      stored, [&](auto&& event) { recorded.event = std::forward<decltype(event)>(event); });
  if (!read.ok()) return read;
  return recorded;
}

}  // namespace internal

class Projection {
 public:
  // Use ProjectToSql() or ProjectToGrain().
  explicit Projection(internal::ProjectionPlan plan);

  // Runs it on a System outside a cluster, until that stops.
  //   INVALID_ARGUMENT     An option is out of range.
  //   ALREADY_EXISTS       The System has a projection of this name.
  //   FAILED_PRECONDITION  The store keeps no events, or runs no SQL. The message names the setting.
  Status Start(System& system) const;
  // The same for a node of a cluster. This makes a Projection one of ClusterNodeOptions::kinds.
  Status operator()(System& system) const;

  // Returns the progress in each source.
  StatusOr<std::vector<ProjectionProgress>> Progress(System& system) const;
  // Returns once the events that were saved before the call are done.
  //   DEADLINE_EXCEEDED  The message has the reason, if one is known.
  Status AwaitCaughtUp(System& system, Duration timeout) const;

  // Returns the rows of a query on its tables. The values are bound as by Sql::Add(). Each of Columns is int64_t,
  // double, bool, std::string, WallTime or an optional of one. In a datacenter, it reads the store that has the kind.
  //   INVALID_ARGUMENT  The database refuses the text, it would write, or a column does not fit its type.
  //   OUT_OF_RANGE      It has more than kSelectedRowsMax rows, or there is no such `select_source`.
  //   FAILED_PRECONDITION  The rows may lie in several databases, and `select_source` is not set.
  template <typename... Columns, size_t N, typename... Values>
  StatusOr<std::vector<std::tuple<Columns...>>> Select(System& system, const char (&text)[N],
                                                       const Values&... values) const {
    Sql sql;
    sql.Add(text, values...);
    std::vector<std::tuple<Columns...>> rows;
    const Status read = internal::RunSelect(
        system, plan_->options, sql.Take().front(), sizeof...(Columns), [&rows](const auto& texts) {
          size_t done = 0;
          const auto fill = [&](auto&... columns) {
            return (... && (internal::ReadNullable(texts[done], columns) && ++done != 0));
          };
          std::apply(fill, rows.emplace_back());
          return done;
        });
    if (!read.ok()) return read;
    return rows;
  }

  // The following changes are stored, so they concern all nodes and outlast a restart.
  Status Pause(System& system) const;
  Status Resume(System& system) const;
  // Runs `create` and `reset`, begins again at the first event, and resumes.
  //   FAILED_PRECONDITION  Events were deleted, and passes_gaps is not set. Nothing was changed.
  Status Rebuild(System& system) const;
  // Continues after this position. Events that were done already are delivered again.
  //   OUT_OF_RANGE  There is no such position or source.
  Status SetOffset(System& system, uint64_t offset, size_t source = 0) const;
  // Gives up the event at this position, which the error of the projection names.
  //   FAILED_PRECONDITION  It is not the next one.
  Status Skip(System& system, uint64_t position, size_t source = 0) const;
  // Deletes the offset of a projection that no node runs any more, so that no events are kept for it.
  Status Remove(System& system) const;

 private:
  std::shared_ptr<const internal::ProjectionPlan> plan_;  // shared with the running actors
};

// Returns a projection into the database of the store, SQLite or PostgreSQL. `handle` takes a
// Recorded<EventOf<Events...>> and an Sql&, and returns void or a Status. It may run several times for
// one event; its statements are committed once, in the transaction that moves the offset.
template <typename... Events, typename F>
Projection ProjectToSql(ProjectionOptions options, F handle) {
  internal::ProjectionPlan plan{std::move(options), {std::string(Codec<Events>::kName)...}};
  plan.schemas = internal::kEventTypes<Events...>;
  plan.to_sql = [handle](const std::string& key, const StoredEvent& stored, Sql& sql) -> Status {
    const auto recorded = internal::RecordedOf<Events...>(key, stored);
    if (!recorded.ok()) return recorded.status();
    if constexpr (std::is_void_v<decltype(handle(*recorded, sql))>) {
      handle(*recorded, sql);
      return Status();
    } else {
      return handle(*recorded, sql);
    }
  };
  return Projection(std::move(plan));
}

// Returns a projection to the grain with this key. Its Api has the signature
// Confirmation(Batch<Recorded<EventOf<Events...>>>), and it passes each batch to its Marks (marks.h).
template <typename ReceiverApi, typename... Events>
Projection ProjectToGrain(ProjectionOptions options, std::string receiver) {
  using Sent = Recorded<EventOf<Events...>>;
  internal::ProjectionPlan plan{std::move(options), {std::string(Codec<Events>::kName)...}};
  plan.schemas = internal::kEventTypes<Events...>;
  plan.to_message = [](const std::string& key, const StoredEvent& stored, std::string* out) {
    const StatusOr<Sent> recorded = internal::RecordedOf<Events...>(key, stored);
    return recorded.ok() ? internal::EncodeToStore(*recorded, out) : recorded.status();
  };
  plan.send = [receiver = std::move(receiver)](System& system, delivery::Parcel parcel,
                                               Duration timeout) -> StatusOr<Confirmation> {
    return system.Grain<ReceiverApi>(receiver).Ask(Batch<Sent>{std::move(parcel)}, timeout);
  };
  return Projection(std::move(plan));
}

namespace channel {
template <HasWireTypeName E>
  requires(!HasCodec<Recorded<E>>)
struct WireTypeName<Recorded<E>> {
  static std::string Get() { return NameOfCompound<E>("quern.Recorded"); }
};
}  // namespace channel

}  // namespace quern

#endif  // QUERN_PROJECTION_H_
