#include "quern/datacenter/internal/plane_epochs.h"

#include <algorithm>
#include <chrono>
#include <memory>

#include "home/era.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/limits.h"
#include "quern/cluster/run_and_wait.h"
#include "quern/cluster/store_recovery.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/datacenter/v1/home.pb.h"

namespace quern::internal {
namespace {

// Reads a record into `message`, which stays empty if there is none. Returns the revision.
template <typename Message>
StatusOr<uint64_t> ReadMessage(const PlaneEpochs::Options& options, const std::string& key,
                               Message& message) {
  const StatusOr<cluster::Record> read = ReadControl(options.plane, key, options.timeout);
  if (!read.ok()) return read.status();
  if (!message.ParseFromString(read->value))
    return absl::DataLossError("the record " + key + " is damaged");
  return read->revision;
}

}  // namespace

StatusOr<PlaneEpochs::Sight> PlaneEpochs::Read(const Options& options) {
  cluster::v1::StoreIncarnation identity;
  StatusOr<uint64_t> read =
      ReadMessage(options, cluster::StoreIncarnationKey(options.cluster), identity);
  if (!read.ok()) return read.status();
  if (identity.id() == 0 && identity.has_recovery()) {
    return absl::AbortedError("the control plane is being recovered");
  }
  if (options.is_global) {
    datacenter::v1::GlobalEra era;
    read = ReadMessage(options, datacenter::EraKey(options.cluster), era);
    if (!read.ok()) return read.status();
    return Sight{{.id = identity.id(), .number = era.number()}, identity.id() != 0};
  }
  cluster::v1::View view;
  if (identity.id() != 0) {
    read = ReadMessage(options,
                       cluster::KeySpace(options.cluster, identity.id()).Key("view", "main"), view);
    if (!read.ok()) return read.status();
  }
  return Sight{{identity.id(), identity.number(), view.version()}, view.members_size() != 0};
}

Status PlaneEpochs::RaiseAbove(const PlaneMark& former) const {
  const StatusOr<Sight> sight = Read();
  if (absl::IsAborted(sight.status())) return Recover({});
  if (!sight.ok()) return sight.status();
  if (sight->mark.id == 0 && !options_.is_global) return CreateIdentity(former.number + 1);
  if (former.id == 0 || sight->mark.number > former.number) return CreateIdentity(1);
  if (!options_.is_global) {
    return Recover({.identity = {former.id, former.number},
                    .lease_length = options_.lease,
                    .lost_writes = true});
  }
  // The keepers of the datacenters open a closed era after a lease.
  const std::string key = datacenter::EraKey(options_.cluster);
  datacenter::v1::GlobalEra era;
  const StatusOr<uint64_t> revision = ReadMessage(options_, key, era);
  if (!revision.ok() || era.number() > former.number) return revision.status();
  era.set_number(former.number + 1);
  era.set_closed(true);
  era.set_lease_us(std::max(era.lease_us(),
                            static_cast<uint64_t>(options_.lease / std::chrono::microseconds(1))));
  return WriteControl(options_.plane, {key, era.SerializeAsString(), *revision}, options_.timeout);
}

Status PlaneEpochs::CreateIdentity(uint64_t number) const {
  return BlockFor<cluster::StoreIdentity>(
             options_.timeout,
             [&](auto done) {
               cluster::OpenStoreIncarnation(
                   options_.plane, executor_,
                   {.cluster = options_.cluster, .timeout = options_.timeout, .number = number},
                   done);
             })
      .status();
}

Status PlaneEpochs::Recover(const cluster::FormerStore& former) const {
  const Duration patience =
      SaturatingMultiply(std::max(options_.lease, cluster::kOutageMaxDefault), 2);
  std::unique_ptr<cluster::StoreRecovery> recovery;
  const bool has_ended =
      cluster::RunAndWait(executor_, patience, [&](const std::function<void()>& done) {
        recovery = std::make_unique<cluster::StoreRecovery>(
            options_.plane, executor_,
            cluster::StoreRecoveryOptions{
                .cluster = options_.cluster, .former = former, .logger = &options_.logger});
        recovery->Start([done](cluster::StoreIdentity) { done(); });
      });
  cluster::RunAndWait(executor_, Duration::max(), [&](const std::function<void()>& done) {
    recovery.reset();
    done();
  });
  return has_ended ? absl::OkStatus()
                   : absl::UnavailableError("the recovery of the control plane has not ended");
}

}  // namespace quern::internal
