#include "tools/backup/plane_store.h"

#include <algorithm>
#include <iostream>
#include <utility>

#include <absl/strings/str_join.h>

#include "control_plane/grain_state_record.h"
#include "home/lease_records.h"
#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/internal/state_store_note.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/wake_event.h"
#include "tools/backup/parts.h"
#include "tools/output/text.h"
#include "view/view_record.h"

namespace quern::tools {
namespace {

using cluster::CasOutcome;
using cluster::CasResult;
using cluster::Record;
using Tables = cluster::Table;

constexpr Duration kLeasePollEvery = std::chrono::milliseconds(50);
constexpr int kSilencesPerLease = 3;  // a lease is renewed ten times in its length
constexpr size_t kHomeWritesMax = 64;
constexpr int kHomeTriesMax = 3;

// The same as datacenter::ClaimPrefix(), for all kinds.
std::string ClaimsRoot(const StoreOwner& owner) {
  return cluster::EscapeKeyToken(owner.cluster) + ".claim.";
}

}  // namespace

Status UnknownOwner(const std::string& store, const StoreOwner& owner) {
  return absl::NotFoundError(store + " has nothing of " + owner.ToString() +
                             ": check the store, --cluster, --datacenter and " +
                             (owner.region.empty() ? "--global" : "--region"));
}

PlaneStore::PlaneStore(std::string name, StoreOwner owner, std::string first_cursor)
    : Store(std::move(name)), owner_(std::move(owner)), first_cursor_(std::move(first_cursor)) {}

Status PlaneStore::Start(std::unique_ptr<cluster::ControlPlane> plane, bool must_exist) {
  plane_ = std::move(plane);
  StatusOr<std::unique_ptr<remoting::AsioIo>> io = remoting::AsioIo::Start({});
  if (!io.ok()) return io.status();
  io_ = *std::move(io);
  catalog_ = std::make_unique<cluster::ControlPlaneStateCatalog>(
      *plane_, *io_, cluster::ControlPlaneStateStoreOptions{.cluster = owner_.cluster});

  const StatusOr<Records> datacenters =
      List(Tables::kControl, datacenter::LeasePrefix(owner_.cluster));
  if (!datacenters.ok()) return datacenters.status();
  // A cluster that has become a datacenter may have left its records, with a view, in the same place.
  if (!owner_.global && !datacenters->empty() && absl::IsNotFound(ReadView().status())) {
    return absl::InvalidArgumentError(name() + " is the global control plane of " + owner_.cluster +
                                      ": add --global or --datacenter");
  }
  if (!must_exist) return absl::OkStatus();
  for (const Tables table : {Tables::kControl, Tables::kState}) {
    const StatusOr<cluster::RecordCount> count = Count(table);
    if (!count.ok() || count->records > 0) return count.status();
  }
  return UnknownOwner(name(), owner_);
}

// The last answers of the plane are posted to the thread.
void PlaneStore::Close() {
  if (io_ != nullptr) io_->Stop();
  catalog_.reset();
  plane_.reset();
}

StatusOr<Record> PlaneStore::Get(Tables table, const std::string& key) {
  return Await<StatusOr<Record>>(
      [&](auto done) { plane_->Get(table, key, kStoreCallTimeout, done); });
}

StatusOr<PlaneStore::Records> PlaneStore::List(Tables table, const std::string& prefix) {
  return Await<StatusOr<Records>>(
      [&](auto done) { plane_->List(table, prefix, kStoreCallTimeout, done); });
}

StatusOr<cluster::RecordCount> PlaneStore::Count(Tables table) {
  return Await<StatusOr<cluster::RecordCount>>(
      [&](auto done) { plane_->CountRecords(table, kStoreCallTimeout, done); });
}

Status PlaneStore::Scan(const std::function<Status(const Record&)>& visit) {
  for (std::string cursor = first_cursor_;;) {
    const auto page = Await<StatusOr<cluster::RecordPage>>(
        [&](auto done) { plane_->Scan(Tables::kState, cursor, kStoreCallTimeout, done); });
    // The caller of ReadMoment() has judged that damage, which a scan reports after all other records.
    if (absl::IsDataLoss(page.status()) && unreadable() > 0) return absl::OkStatus();
    if (!page.ok()) return page.status();
    for (const Record& record : page->records) {
      if (Status visited = visit(record); !visited.ok()) return visited;
    }
    if (page->cursor.empty()) return absl::OkStatus();
    cursor = page->cursor;
  }
}

Status PlaneStore::VisitState(const Record& record, const RecordVisitor& visit) {
  const auto key = cluster::internal::ClassifyKey(owner_.cluster, Tables::kState, record.key);
  if (key.of == nullptr) ReportUnknown(record.key);
  if (key.of == nullptr || key.of->backup != RecordBackup::kState) return absl::OkStatus();
  const StatusOr<GrainId> id = cluster::IdOfStateKey(owner_.cluster, record.key);
  if (!id.ok() || id->kind == cluster::kRunsKind) return id.status();
  const auto state = cluster::GrainStateRecord::Parse(record.value, record.revision);
  if (!state.ok()) return absl::DataLossError("the record " + record.key + " is not a state");
  return state->exists() ? visit({*id, state->epoch(), true, state->snapshot()}) : absl::OkStatus();
}

Status PlaneStore::ForEach(const RecordVisitor& visit) {
  return Scan([&](const Record& record) { return VisitState(record, visit); });
}

size_t PlaneStore::state_bytes_max() const {
  const size_t limit = plane_->value_bytes_max();
  return limit - std::min(limit, cluster::kStateClaimBytes);
}

quern::internal::PlaneEpochs PlaneStore::Epochs(Duration lease) const {
  return {{*plane_, owner_.cluster, owner_.global, lease, kStoreCallTimeout, NullLogger()}, *io_};
}

// The states of a control plane that is damaged, or is being recovered, are still worth a backup.
StatusOr<PlaneMark> PlaneStore::ReadEpochs() {
  const auto sight = Epochs({}).Read();
  if (sight.ok()) return sight->mark;
  if (absl::IsAborted(sight.status()) || absl::IsDataLoss(sight.status())) return PlaneMark{};
  return sight.status();
}

Status PlaneStore::RaiseEpochs(const PlaneMark& source, PlaneStore* /*beside*/, Duration lease) {
  if (!owner_.region.empty())
    return absl::OkStatus();  // its epochs are those of the global control plane
  const auto sight = Epochs(lease).Read();
  if (!sight.ok()) return absl::IsDataLoss(sight.status()) ? absl::OkStatus() : sight.status();
  if (ContinuesEpochs(sight->mark, source)) return absl::OkStatus();
  const uint64_t id = std::max<uint64_t>(sight->mark.id, 1);  // a mark without one raises no era
  if (owner_.global) return Epochs(lease).RaiseAbove({id, EraAbove(source)});
  if (sight->may_have_members)
    std::cerr << "quern: waiting until the leases of those nodes have ended\n";
  return Epochs(sight->may_have_members ? lease : kLeasePollEvery)
      .RaiseAbove({id, IncarnationAbove(source, SystemClock().WallNow())});
}

Status PlaneStore::CheckHoldsStates() {
  const Status note =
      Get(Tables::kControl, cluster::internal::StateStoreNoteKey(owner_.cluster)).status();
  if (!note.ok()) return absl::IsNotFound(note) ? absl::OkStatus() : note;
  return absl::FailedPreconditionError(
      "the states of " + owner_.ToString() + " are in a database, and not in " + name() +
      ": give --from DATABASE_URL and --control-plane, or set " +
      (owner_.global ? "QUERN_GLOBAL_STATE_STORE" : "QUERN_STATE_STORE") + " as the nodes do");
}

Status PlaneStore::CheckUnused() {
  if (!owner_.region.empty()) return CheckUserIsSilent();
  const Status members = CheckNoMembers();
  return members.ok() ? CheckNoDatacenters() : members;
}

StatusOr<PlaneStore::StoredView> PlaneStore::ReadView() {
  const StatusOr<Record> identity =
      Get(Tables::kControl, cluster::StoreIncarnationKey(owner_.cluster));
  if (!identity.ok()) return identity.status();
  cluster::v1::StoreIncarnation incarnation;
  if (!incarnation.ParseFromString(identity->value)) return absl::NotFoundError("no identity");
  if (incarnation.id() == 0) {
    return absl::FailedPreconditionError("nodes are recovering " + name() +
                                         " from lost writes: let them finish, then stop them");
  }
  const cluster::KeySpace keys(owner_.cluster, incarnation.id());
  const StatusOr<Record> view = Get(Tables::kControl, keys.Key("view", "main"));
  if (!view.ok()) return view.status();
  return StoredView{.bytes = view->value, .lease_prefix = keys.Prefix("lease")};
}

// A store whose identity or view is damaged may be restored, because no node can join it.
Status PlaneStore::CheckNoMembers() {
  const StatusOr<StoredView> stored = ReadView();
  if (!stored.ok()) return absl::IsNotFound(stored.status()) ? absl::OkStatus() : stored.status();
  const auto view = cluster::internal::ParseViewRecord(stored->bytes);
  if (!view.ok()) return absl::OkStatus();
  std::vector<std::string> nodes;
  Duration lease{};
  for (const cluster::Member& member : cluster::internal::ToView(*view).members) {
    nodes.push_back(member.node_id);
    lease = std::max(lease, member.lease_length);
  }
  return CheckSilent(Tables::kLease, stored->lease_prefix, lease, nodes);
}

Status PlaneStore::CheckNoDatacenters() {
  const std::string prefix = datacenter::LeasePrefix(owner_.cluster);
  const StatusOr<Records> records = List(Tables::kControl, prefix);
  if (!records.ok()) return records.status();
  std::vector<std::string> datacenters;
  Duration lease{};
  for (const Record& record : *records) {
    datacenter::SeenLease seen;
    if (!seen.record.ParseFromString(record.value) || !seen.open()) continue;
    datacenters.push_back(seen.record.datacenter());
    lease = std::max(lease, seen.length());
  }
  return CheckSilent(Tables::kControl, prefix, lease, datacenters);
}

Status PlaneStore::CheckSilent(Tables table, const std::string& prefix, Duration lease,
                               const std::vector<std::string>& users) {
  if (users.empty()) return absl::OkStatus();
  const std::string names = absl::StrJoin(users, ", ");
  const Duration silence = lease / kSilencesPerLease;
  std::cerr << Printable("quern: " + name() + " lists " + names + "; waiting up to " +
                         MillisText(std::chrono::duration<double, std::milli>(silence).count()) +
                         " for a sign of life")
            << "\n";
  const Time deadline = TimeAfter(SystemClock().Now(), silence);
  for (std::optional<uint64_t> first;; cluster::WakeEvent().Wait(kLeasePollEvery)) {
    const bool is_last = first.has_value() && SystemClock().Now() >= deadline;
    const StatusOr<Records> leases = List(table, prefix);
    if (!leases.ok()) return leases.status();
    uint64_t latest = 0;
    for (const Record& record : *leases) latest = std::max(latest, record.revision);
    if (latest > first.value_or(latest)) {
      return absl::FailedPreconditionError("nodes run on " + name() + " (" + names +
                                           "): stop all of them first");
    }
    if (is_last) return absl::OkStatus();
    first = first.value_or(latest);
  }
}

// A claim never changes, so a scan finds all that existed when it began.
Status PlaneStore::ReadHomes(const RecordVisitor& visit) {
  const std::string root = ClaimsRoot(owner_);
  return Scan([&](const Record& record) {
    if (!record.key.starts_with(root)) return absl::OkStatus();
    return visit(Part(kHomePart, record.key.substr(root.size()), record.value));
  });
}

Status PlaneStore::WriteHomes(const RecordSource& records) {
  Records batch;
  const Status read = records([&](const StoredState& part) {
    if (part.id.kind != kHomePart) return absl::OkStatus();
    batch.push_back({ClaimsRoot(owner_) + part.id.key, part.snapshot.data});
    return batch.size() < kHomeWritesMax ? absl::OkStatus() : WriteAll(std::exchange(batch, {}));
  });
  return read.ok() ? WriteAll(batch) : read;
}

Status PlaneStore::WriteAll(const Records& records) {
  std::vector<std::future<CasOutcome>> outcomes;
  for (const Record& record : records) {
    const auto outcome = std::make_shared<std::promise<CasOutcome>>();
    outcomes.push_back(outcome->get_future());
    plane_->Create(Tables::kState, record.key, record.value, kStoreCallTimeout,
                   [outcome](const CasResult& result) { outcome->set_value(result.outcome); });
  }
  for (size_t i = 0; i < records.size(); ++i) {
    if (outcomes[i].get() == CasOutcome::kApplied) continue;
    if (Status written = Overwrite(Tables::kState, records[i]); !written.ok()) return written;
  }
  return absl::OkStatus();
}

Status PlaneStore::Overwrite(Tables table, const Record& record) {
  CasResult result;
  for (int tries = 0; tries < kHomeTriesMax && result.outcome != CasOutcome::kApplied; ++tries) {
    const StatusOr<Record> old = Get(table, record.key);
    if (old.ok() ? old->value == record.value : !absl::IsNotFound(old.status()))
      return old.status();
    result = Await<CasResult>([&](auto done) {
      old.ok()
          ? plane_->Update(table, record.key, record.value, old->revision, kStoreCallTimeout, done)
          : plane_->Create(table, record.key, record.value, kStoreCallTimeout, done);
    });
  }
  if (result.outcome == CasOutcome::kApplied) return absl::OkStatus();
  return absl::UnavailableError("cannot write " + record.key + ": " + result.detail);
}

}  // namespace quern::tools
