#include "home/home_memory.h"

#include <utility>

#include "quern/cluster/keys.h"

namespace quern::datacenter {

std::string HomeMemoryKey(std::string_view cluster, std::string_view datacenter) {
  return cluster::KeySpace(cluster, 0).Key("home_memory", datacenter);
}

HomeMemory::HomeMemory(HomeContext& context) : context_(context) {
  if (context.own == nullptr || !context.options.recovers) return;
  records_.emplace(*context.own, context.executor, context.lease.renew_every);
  loaded_ = false;
}

void HomeMemory::Load(const std::function<void()>& done) {
  if (loaded_) return done();
  records_->Read(key_, [this, done](const auto& stored) {
    Adopt(stored);
    done();
  });
}

void HomeMemory::Adopt(const std::optional<Records::State>& stored) {
  if (!stored.has_value()) return;
  loaded_ = true;
  revision_ = stored->revision;
  Note(Era::Of(stored->value.era()));
  for (const v1::HomeLease& lease : stored->value.leases()) Note(lease);
}

void HomeMemory::Save() {
  if (!records_.has_value() || std::exchange(saving_, true)) return;
  Records::State next{.revision = revision_};
  *next.value.mutable_era() = era_.ToProto();
  for (const auto& [name, lease] : leases_) *next.value.add_leases() = lease;
  const Duration wall = context_.clock.WallNow().time_since_epoch();
  next.value.set_written_unix_ns(static_cast<uint64_t>(wall.count()));
  records_->Write(key_, next, [this](bool, const auto& stored) {
    saving_ = false;
    Adopt(stored);
  });
}

// A record of an era exists only after that era was closed.
void HomeMemory::Note(const v1::HomeLease& lease) {
  Note(Era{lease.era(), false});
  v1::HomeLease& known = leases_[lease.datacenter()];
  if (std::pair(lease.era(), lease.sequence()) >= std::pair(known.era(), known.sequence()) &&
      lease.lease_us() != 0) {
    Tenures tenures = std::move(*known.mutable_tenures());
    known = lease;
    *known.mutable_tenures() = std::move(tenures);
  }
  known.set_datacenter(lease.datacenter());
  for (const v1::Tenure& tenure : lease.tenures()) {
    Note(HomeInfo{
        .name = tenure.home(), .holder = tenure.holder(), .generation = tenure.generation()});
  }
}

void HomeMemory::Note(const HomeInfo& tenure) {
  v1::HomeLease& known = leases_[tenure.name];
  known.set_datacenter(tenure.name);
  if (known.tenures().empty() || known.tenures(0).generation() < tenure.generation) {
    SetTenure(tenure, known.mutable_tenures());
  }
}

}  // namespace quern::datacenter
