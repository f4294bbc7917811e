#include "registry/record_author.h"

#include <algorithm>
#include <utility>

#include "quern/runtime/check.h"
#include "registry/record_format.h"

namespace quern::datacenter {
namespace {

using cluster::CasOutcome;

// Silences, in periods of renewal. A deputy looks once per period, so a live cluster is silent for at
// most three.
constexpr int kDeputyPatience = 2;
constexpr int kOtherClusterPatience = 5;
// An author that waits for the listing looks so often per timeout of a request.
constexpr int kListingLooks = 100;

bool IsHigherAuthor(const v1::Datacenter& record, const Authorship& author) {
  return std::pair(record.author_incarnation(), record.author_view_version()) >
         std::pair(author.incarnation, author.view_version);
}

}  // namespace

// A coordinator of an older version writes no store id, or keeps a former one. Its gateways identify it.
bool IsOfAnotherCluster(const RecordTable::Entry& entry, const Authorship& author) {
  if (author.store_id == 0 || entry.store_id == author.store_id) return false;
  return std::ranges::none_of(entry.info.gateways, [&](const remoting::PeerAddress& gateway) {
    return std::ranges::count(author.members, gateway.process_id) > 0;
  });
}

Duration SilenceBeforeTakeOver(const Registry::Options& times) {
  return std::min(SaturatingMultiply(times.renew_every, kOtherClusterPatience), times.lease);
}

RecordAuthor::RecordAuthor(RegistryContext& context, RecordStore& store)
    : context_(context), store_(store) {
  store_.OnOpen([this] { Write(); });
}

void RecordAuthor::Author(Authorship authorship, Role role) {
  QUERN_DCHECK(context_.executor->IsCallerSerialized());
  if (retired_) {
    std::exchange(retired_,
                  nullptr)(absl::AbortedError("retire: this node writes the record again"));
  }
  author_ = std::move(authorship);
  role_ = role;
  ++epoch_;
  Write();
}

void RecordAuthor::Yield() {
  QUERN_DCHECK(context_.executor->IsCallerSerialized());
  author_.reset();
  ++epoch_;
}

// The last member is a deputy if it is drained, and it then writes the last state as well.
void RecordAuthor::Retire(DatacenterState last, std::function<void(Status)> done) {
  QUERN_DCHECK(context_.executor->IsCallerSerialized());
  if (!author_) return done(absl::OkStatus());
  author_->info.state = last;
  role_ = Role::kCoordinator;
  retired_ = std::move(done);
  ++epoch_;
  Write();
}

void RecordAuthor::SetLoad(uint32_t load) {
  if (author_) author_->info.load = load;
}

// There is never more than one scheduled write: neither a renewal nor a retry may continue beside the
// writes of a later Author().
void RecordAuthor::WriteAfter(Duration delay) {
  context_.executor->PostAfter(delay, [this, number = ++last_scheduled_] {
    if (number == last_scheduled_) Write();
  });
}

bool RecordAuthor::DeputyShouldRenew(const RecordTable::Entry* entry) const {
  if (entry == nullptr || entry->info.state == DatacenterState::kInactive) return false;
  if (IsOfAnotherCluster(*entry, *author_)) return false;
  const Duration patience =
      std::min(SaturatingMultiply(context_.options.renew_every, kDeputyPatience),
               context_.options.lease / 3);
  return entry->revision == last_written_ || context_.clock.Now() - entry->renewal.at > patience;
}

bool RecordAuthor::MayReplaceOtherCluster(const RecordTable::Entry& entry) {
  if (entry.info.state == DatacenterState::kInactive) return true;
  if (context_.clock.Now() - entry.renewal.at > SilenceBeforeTakeOver(context_.options))
    return true;
  if (entry.renewal.seen && !std::exchange(warned_, true)) {
    context_.logger.Log(LogLevel::kError,
                        "another cluster has the name of this datacenter, and gets its calls",
                        {{"datacenter", entry.info.id}});
  }
  return false;
}

void RecordAuthor::Write() {
  ++last_scheduled_;
  if (!author_ || !store_.is_open() || writing_) return;
  const std::string id = author_->info.id;
  const Duration period = context_.options.renew_every;
  const RecordTable::Entry* entry = context_.table.EntryOf(id);
  if (entry != nullptr) levels_.Remember(entry->info);
  // The first record says whether the level is final, which depends on all others.
  if (entry == nullptr && author_->level > 0 && store_.is_listing()) {
    return WriteAfter(context_.options.try_timeout / kListingLooks);
  }
  if (role_ == Role::kDeputy && !DeputyShouldRenew(entry)) return WriteAfter(period);
  v1::Datacenter record;
  if (entry != nullptr) static_cast<void>(record.ParseFromString(entry->value));
  if (entry != nullptr && IsOfAnotherCluster(*entry, *author_)) {
    if (retired_) return FinishRetiring(absl::OkStatus());
    if (!MayReplaceOtherCluster(*entry)) return WriteAfter(period / 4);
  } else if (IsHigherAuthor(record, *author_)) {
    context_.logger.Log(LogLevel::kInfo, "a newer coordinator writes the datacenter record",
                        {{"datacenter", id}, {"author", record.author_node_id()}});
    return FinishRetiring(
        absl::AbortedError("a newer coordinator has written the record of " + id));
  }
  if (role_ == Role::kCoordinator) {
    ApplyAuthorship(*author_, record);
    ApplyLevels(record);
  }
  record.set_load(author_->info.load);
  record.set_lease_counter(record.lease_counter() + 1);
  writing_ = true;
  store_.Write(std::move(record), entry == nullptr ? 0 : entry->revision,
               [this, id, epoch = epoch_](const auto& result) { OnWritten(id, epoch, result); });
}

void RecordAuthor::ApplyLevels(v1::Datacenter& record) {
  const uint32_t before = record.final_level();
  levels_.Apply(*author_, context_.table.All(), store_.watching() && !store_.is_listing(), record);
  if (record.lease_counter() == 0 || record.final_level() == before) return;
  context_.logger.Log(LogLevel::kInfo, "the upgrade is final", {{"level", record.final_level()}});
}

void RecordAuthor::OnWritten(const std::string& id, uint64_t epoch,
                             const cluster::CasResult& result) {
  writing_ = false;
  if (result.outcome == CasOutcome::kApplied) {
    last_written_ = result.revision;
    warned_ = false;
    context_.table.MergeRenewal(id, {.at = context_.clock.Now(), .seen = true});
    context_.table.Notify();
    if (epoch != epoch_) return Write();  // changed since the write began
    FinishRetiring(absl::OkStatus());
    return WriteAfter(context_.options.renew_every);
  }
  if (!author_) return;
  if (result.permanent && !std::exchange(warned_, true)) {
    context_.logger.Log(LogLevel::kError, "the global control plane refuses the datacenter record",
                        {{"datacenter", id}, {"error", result.detail}});
  }
  // Whatever the outcome was, the record is read, and the next compare-and-set decides.
  store_.Read(id, [this, id, unsent = result.outcome == CasOutcome::kUnsent](const auto& read) {
    if (read.ok() && !unsent) return Write();
    if (absl::IsNotFound(read.status())) context_.table.Remove(id);
    WriteAfter(context_.options.try_timeout / 2);
  });
}

void RecordAuthor::FinishRetiring(const Status& status) {
  if (!retired_) return;
  Yield();
  std::exchange(retired_, nullptr)(status);
}

}  // namespace quern::datacenter
