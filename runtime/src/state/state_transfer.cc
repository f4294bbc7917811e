#include "quern/runtime/state_transfer.h"

#include <istream>
#include <set>
#include <utility>
#include <vector>

#include <absl/hash/hash.h>

#include "quern/runtime/internal/history_archive.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/restore_target.h"
#include "quern/runtime/internal/row_archive.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/internal/store_audit.h"
#include "quern/runtime/memory_state_catalog.h"
#include "state/export_format.h"
#include "state/import_note.h"
#include "state/spool.h"
#include "state/state_writer.h"
#include "state/transfer_checks.h"

namespace quern {
namespace {

using internal::ForEachGrain;
using internal::StateWriter;

// As StateCatalog::ForEach(), but a second pass must find the same states. They then all existed at one moment.
Status ForEachOfOneMoment(StateCatalog& catalog, const StateTransferOptions& options,
                          const StateCatalog::Visitor& visit) {
  const auto add = [](const StoredState& state, size_t& digest) {
    if (state.id.kind == internal::kStoreKind) return;
    digest = absl::HashOf(digest, state.id.kind, state.id.key, state.snapshot.data);
  };
  size_t first = 0;
  size_t second = 0;
  Status read = catalog.ForEach(options.kind, options.timeout, [&](const StoredState& state) {
    add(state, first);
    return visit(state);
  });
  if (!read.ok() || options.allow_inconsistent) return read;
  read = catalog.ForEach(options.kind, options.timeout, [&](const StoredState& state) {
    add(state, second);
    return absl::OkStatus();
  });
  if (!read.ok() || first == second) return read;
  return absl::AbortedError(
      "export states: they have changed meanwhile, so the export could have half of a transaction: "
      "stop the nodes, use `quern backup`, or set `allow_inconsistent`");
}

// As StateCatalog::ForEach(), with JSON, events and offsets. A catalog in front of another one decides alone what
// it shows.
Status ForEachRecord(StateCatalog& catalog, const StateTransferOptions& options,
                     const StateCatalog::Visitor& visit) {
  internal::HistoryArchive* const archive = internal::HistoryArchive::Of(catalog.store());
  const auto* const inner = dynamic_cast<StateCatalog*>(&catalog.store());
  if (archive == nullptr || (inner != nullptr && inner != &catalog))
    return ForEachOfOneMoment(catalog, options, visit);
  return archive->ExportAll(options.kind, options.timeout, visit);
}

// A state keeps its version in a list when its parts grow.
uint32_t ListedVersion(const StateSnapshot& snapshot) {
  StatusOr<internal::RecordContent> content = internal::DecodeRecord(snapshot);
  if (!content.ok() || content->parts.empty()) return snapshot.schema_version;
  content->parts.clear();
  return internal::EncodeRecord(*content).schema_version;
}

// `after_each` is called after each record.
StatusOr<size_t> Export(StateCatalog& from, std::ostream& out, const StateTransferOptions& options,
                        const std::function<Status()>& after_each) {
  if (Status whole = internal::CheckSourceIsWhole(from, options.timeout); !whole.ok()) return whole;
  internal::ExportWriter writer(out);
  bool is_empty = true;
  Status status = ForEachRecord(from, options, [&](const StoredState& record) {
    is_empty = false;
    const Status added = record.id.kind == internal::kStoreKind ? Status() : writer.Add(record);
    return added.ok() ? after_each() : added;
  });
  if (status.ok() && is_empty && out) status = internal::CheckEmptySource(from, options);
  if (!status.ok()) return status;
  return writer.Finish();
}

// Visits the records that an import takes.
Status ReadWanted(std::istream& in, const StateTransferOptions& options,
                  const StateCatalog::Visitor& visit) {
  bool has_any = options.kind.empty() || options.allow_empty;
  Status read = internal::ReadExport(in, [&](const StoredState& state) {
    const bool is_of_grains =
        internal::IsHistoryPart(state) || state.id.kind == internal::kRowsPart;
    if (!is_of_grains && state.id.kind.starts_with(internal::kPartPrefix)) return absl::OkStatus();
    const bool wanted =
        options.kind.empty() || (is_of_grains ? state.id.key : state.id.kind) == options.kind;
    has_any |= wanted;
    return wanted ? visit(state) : absl::OkStatus();
  });
  if (!read.ok() || has_any) return read;
  return absl::NotFoundError("import states: the export has no state of the kind " + options.kind +
                             ": correct that name, or set `allow_empty`");
}

// Lets the target take the place of the store that nodes expect. That would also end a loss, but an export does not
// show whether it has what was lost. So a loss stays until an operator accepts it.
Status NoteAsRestored(StateCatalog& to, Duration timeout) {
  if (dynamic_cast<MemoryStateCatalog*>(&to) != nullptr) return absl::OkStatus();
  auto* const target = dynamic_cast<internal::RestoreTarget*>(&to);
  const StatusOr<std::string> loss = internal::ReadLoss(to, timeout);
  Status noted = loss.status();
  if (loss.ok() && loss->empty()) {
    noted = target != nullptr ? target->OnRestored(timeout)
                              : internal::MarkAsRestored(to.store(), timeout);
  }
  // A store of a program's own may refuse the note, and then has no audit either.
  return target != nullptr || internal::KeepsNotes(to) ? noted : absl::OkStatus();
}

// Reads `in` repeatedly: nothing is written until all of it has passed the checks.
StatusOr<ImportedStates> Import(std::istream& in, StateCatalog& to,
                                const StateTransferOptions& options) {
  const auto begin = in.tellg();
  const auto input = [&](const StateCatalog::Visitor& visit) {
    in.seekg(begin);
    return ReadWanted(in, options, visit);
  };
  const auto whole_export = [&](const StateCatalog::Visitor& visit) {
    in.seekg(begin);
    return internal::ReadExport(in, visit);
  };
  internal::RecordsDigest digest;
  const auto digested = [&](const StateCatalog::Visitor& visit) {
    digest = {};
    return input([&](const StoredState& record) {
      digest.Add(record);
      return visit(record);
    });
  };
  StatusOr<std::set<GrainId>> following = internal::CheckImport(digested, to, options);
  if (!following.ok()) return following.status();
  if (!internal::KeepsNotes(to)) following->clear();  // it may ignore states of the input
  internal::ImportNote note(to, options, digest.ToString());
  StateWriter writer(to, options, *std::move(following));
  Status status = note.Begin();
  if (status.ok()) status = writer.Import(input, whole_export);
  StatusOr<ImportedStates> imported = writer.Finish(status);
  status = imported.status();
  // Other states of the target may be outdated ones, whose loss no node has noticed yet.
  if (status.ok() && options.kind.empty() && imported->written + imported->kept > 0 &&
      writer.has_restored()) {
    status = NoteAsRestored(to, options.timeout);
  }
  status.Update(note.End(imported.ok(), writer.has_changed()));
  return status.ok() ? imported : status;
}

}  // namespace

StatusOr<std::vector<StateSummary>> ListStates(StateCatalog& catalog,
                                               const StateTransferOptions& options) {
  std::vector<StateSummary> states;
  Status listed = ForEachGrain(catalog, options, [&](const StoredState& state) {
    if (internal::HasOnlyErasure(state.snapshot)) return absl::OkStatus();
    states.push_back({state.id, state.snapshot.data.size(), ListedVersion(state.snapshot)});
    return absl::OkStatus();
  });
  if (!listed.ok()) return listed;
  return states;
}

Status DeleteState(StateCatalog& catalog, const GrainId& id, const StateTransferOptions& options) {
  if (Status valid = id.Validate(); !valid.ok()) return valid;
  StateWriter writer(catalog, options);
  const StatusOr<ImportedStates> deleted = writer.Finish(writer.Add({.id = id}));
  if (!deleted.ok() || deleted->written > 0) return deleted.status();
  return absl::NotFoundError("delete " + id.ToString() + ": the grain has no state");
}

StatusOr<size_t> ExportStates(StateCatalog& from, std::ostream& out,
                              const StateTransferOptions& options) {
  return Export(from, out, options, [] { return absl::OkStatus(); });
}

StatusOr<ImportedStates> ImportStates(std::istream& in, StateCatalog& to,
                                      const StateTransferOptions& options) {
  if (!in) return internal::ReadExport(in, nullptr);
  if (const auto begin = in.tellg(); begin != -1 && in.seekg(begin)) return Import(in, to, options);
  in.clear();
  internal::Spool spool;
  Status copied = spool.Append(in);
  if (copied.ok()) copied = spool.Rewind();
  return copied.ok() ? Import(spool.stream(), to, options) : copied;
}

StatusOr<ImportedStates> CopyStates(StateCatalog& from, StateCatalog& to,
                                    const StateTransferOptions& options) {
  internal::Spool spool;
  const Status exported =
      Export(from, spool.stream(), options, [&spool] { return spool.Settle(); }).status();
  Status copied = spool.Rewind();
  copied.Update(exported);
  StateTransferOptions checked = options;
  checked.allow_empty = true;
  return copied.ok() ? Import(spool.stream(), to, checked) : copied;
}

Status internal::WriteRecords(const std::function<Status(const StateCatalog::Visitor&)>& source,
                              StateCatalog& to, Duration timeout) {
  const StateTransferOptions options{.replace = true, .timeout = timeout};
  StateWriter writer(to, options);
  const Status read = source([&](const StoredState& record) {
    return record.id.kind == kStoreKind ? absl::OkStatus() : writer.Add(record);
  });
  return writer.Finish(read).status();
}

}  // namespace quern
