#include "relocation/eager_restorer.h"

#include <algorithm>
#include <utility>

#include "quern/cluster/limits.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/runtime/activation_outcome.h"

namespace quern::cluster {
namespace {

constexpr Duration kSearchAgain = std::chrono::seconds(10);
// The new hosts must have listed the grains before the old list is deleted.
constexpr Duration kCleanUpDelay = 3 * kEagerWriteEvery;

}  // namespace

// The list of one process that is gone.
struct EagerRestorer::Job {
  Record host;
  uint64_t began_in = 0;  // the version of the view
  std::vector<Record> parts{};
  std::vector<v1::EagerGrains> homeless{};           // per part
  std::deque<std::pair<GrainId, size_t>> waiting{};  // with the number of its part
  size_t activating = 0;
  size_t writing = 0;
  bool complete = true;  // nothing of the list has to stay
};

bool EagerRestorer::MayPass(const Status& failure) {
  const bool of_the_grain = IsActivationOutcome(failure);
  const Reason reason = ReasonOf(failure);
  const bool of_its_home =
      reason == Reason::kNotOwner || reason == Reason::kMoved || reason == Reason::kDcStale;
  // A claim whose write gets no answer is DEADLINE_EXCEEDED, without a reason. OnActivate() may
  // need the service whose outage has ended the grain.
  return reason == Reason::kStorageUnavailable || absl::IsDeadlineExceeded(failure) ||
         of_its_home || absl::IsUnavailable(failure) ||
         (!of_the_grain && (absl::IsNotFound(failure) || absl::IsResourceExhausted(failure) ||
                            absl::IsCancelled(failure) || absl::IsAborted(failure)));
}

// A cluster without eager kinds reads nothing.
bool EagerRestorer::IsResponsible() const {
  if (port_.may_restore && !port_.may_restore()) return false;
  const Member* coordinator = view_->Coordinator();
  for (const Member& member : view_->members) {
    if (coordinator == nullptr && member.drained) coordinator = &member;  // all are drained
  }
  return coordinator != nullptr && coordinator->process_id == self_ &&
         std::ranges::any_of(view_->members, [](const Member& member) {
           return std::ranges::any_of(member.placements, &KindPlacement::eager);
         });
}

void EagerRestorer::OnView(ViewPtr view) {
  view_ = std::move(view);
  Search();
}

void EagerRestorer::Search() {
  if (!IsResponsible()) return;
  records_.plane().List(Table::kControl, records_.HostsPrefix(), EagerRecords::kTimeout,
                        records_.Posted([this](const StatusOr<std::vector<Record>>& hosts) {
                          hosts.ok() ? OnHosts(*hosts) : SearchLater();
                        }));
}

void EagerRestorer::SearchLater() {
  if (std::exchange(search_is_due_, true)) return;
  records_.After(kSearchAgain, [this] {
    search_is_due_ = false;
    Search();
  });
}

// A lease that is valid now proves that no list of a later holder is among these.
void EagerRestorer::OnHosts(const std::vector<Record>& hosts) {
  if (port_.may_restore && !port_.may_restore()) return;
  for (const Record& record : hosts) {
    v1::EagerHost host;
    const bool is_newer = records_.IsOfThisTenure(record.key) &&
                          host.ParseFromString(record.value) && host.incarnation() > view_->version;
    const bool lives = std::ranges::any_of(view_->members, [&](const Member& member) {
      return records_.HostKey(member.process_id) == record.key;
    });
    if (is_newer || lives || jobs_.contains(record.key)) continue;
    const auto job = jobs_[record.key] = std::make_shared<Job>(Job{record, view_->version});
    records_.plane().List(Table::kControl, records_.PartsPrefix(record.key), EagerRecords::kTimeout,
                          records_.Posted([this, job](StatusOr<std::vector<Record>> parts) {
                            job->complete = parts.ok();
                            parts.ok() ? OnParts(job, *std::move(parts)) : End(job);
                          }));
  }
}

void EagerRestorer::OnParts(const JobPtr& job, std::vector<Record> parts) {
  job->parts = std::move(parts);
  job->homeless.resize(job->parts.size());
  for (size_t part = 0; part < job->parts.size(); ++part) {
    if (records_.IsOutOfDate(job->host.key)) break;
    v1::EagerGrains list;
    if (!list.ParseFromString(job->parts[part].value)) {
      port_.report({}, absl::DataLossError("the record " + job->parts[part].key + " is no list"));
      continue;
    }
    for (const v1::EagerGrains::Grain& grain : list.grains()) {
      GrainId id(grain.kind(), grain.key());
      if (id.Validate().ok()) job->waiting.emplace_back(std::move(id), part);
    }
  }
  Continue(job);
}

void EagerRestorer::Continue(const JobPtr& job) {
  for (; !job->waiting.empty() && job->activating < kEagerRestoresMax; job->waiting.pop_front()) {
    ++job->activating;
    port_.activate(job->waiting.front().first,
                   [this, job, next = job->waiting.front()](const Status& result) {
                     --job->activating;
                     port_.report(next.first, result);
                     if (!result.ok()) {
                       v1::EagerGrains::Grain& grain = *job->homeless[next.second].add_grains();
                       grain.set_kind(next.first.kind);
                       grain.set_key(next.first.key);
                       job->complete = false;
                     }
                     Continue(job);
                   });
  }
  if (job->activating == 0) records_.After(kCleanUpDelay, [this, job] { CleanUp(job); });
}

void EagerRestorer::CleanUp(const JobPtr& job) {
  ControlPlane& plane = records_.plane();
  // The store may have lost the lists of the present hosts, so the next start needs the old one.
  if (plane.store_recreated()) return;
  constexpr Duration kTimeout = EagerRecords::kTimeout;
  const auto written = records_.Posted([this, job](const CasResult& result) {
    job->complete = job->complete && result.outcome == CasOutcome::kApplied;
    if (--job->writing == 0) CleanUp(job);
  });
  for (size_t i = 0; i < job->parts.size(); ++i) {
    const Record& part = job->parts[i];
    std::string rest = job->homeless[i].SerializeAsString();
    if (!rest.empty() && rest.size() == part.value.size()) continue;  // all of them stay
    ++job->writing;
    rest.empty() ? plane.Delete(Table::kControl, part.key, part.revision, kTimeout, written)
                 : plane.Update(Table::kControl, part.key, std::move(rest), part.revision, kTimeout,
                                written);
  }
  job->parts.clear();
  if (job->writing > 0) return;
  if (!job->complete || job->host.revision == 0) return End(job);
  ++job->writing;
  plane.Delete(Table::kControl, job->host.key, std::exchange(job->host.revision, 0), kTimeout,
               written);
}

void EagerRestorer::End(const JobPtr& job) {
  jobs_.erase(job->host.key);
  if (!job->complete) view_->version == job->began_in ? SearchLater() : Search();
}

}  // namespace quern::cluster
