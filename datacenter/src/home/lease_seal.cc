#include "home/lease_seal.h"

#include <map>
#include <utility>

#include "home/lease_records.h"

namespace quern::datacenter {

void LeaseSeal::Run(const Era& era, Done done) {
  context_.global.List(cluster::Table::kControl, LeasePrefix(context_.cluster),
                       context_.lease.renew_every,
                       context_.executor->Wrap<StatusOr<std::vector<cluster::Record>>>(
                           [this, era, done = std::move(done)](const auto& listed) {
                             listed.ok() ? OnListed(era, *listed, done) : done(Outcome::kAgain);
                           }));
}

void LeaseSeal::OnListed(const Era& era, const std::vector<cluster::Record>& listed,
                         const Done& done) {
  std::map<std::string, Records::State> stored;  // by key
  for (const cluster::Record& record : listed) {
    const v1::HomeLease& lease = (stored[record.key] = Records::State::Parse(record)).value;
    if (LeaseKey(context_.cluster, lease.datacenter()) == record.key) memory_.Note(lease);
  }
  const auto writing = std::make_shared<size_t>(0);
  for (const auto& [name, known] : memory_.leases()) {
    const std::string key = LeaseKey(context_.cluster, name);
    const Records::State& state = stored[key];
    if (state.revision != 0 && (era.open || state.value.era() >= era.number)) continue;
    ++*writing;
    records_.Write(key, {FirstRecord(era, known), state.revision},
                   [writing, done](bool, const auto&) {
                     if (--*writing == 0) done(Outcome::kAgain);
                   });
  }
  if (*writing == 0) done(Outcome::kComplete);
}

// The record looks alive, so a datacenter that does not return loses its homes as after a crash.
v1::HomeLease LeaseSeal::FirstRecord(const Era& era, v1::HomeLease known) const {
  const std::string name = known.datacenter();
  const std::string holder = known.tenures().empty() ? name : known.tenures(0).holder();
  SetTenure({.name = name, .holder = holder, .generation = era.first_generation()},
            known.mutable_tenures());
  if (known.lease_us() == 0) known.set_lease_us(ToMicroseconds(context_.lease.length));
  known.set_state(v1::HomeLease::STATE_ALIVE);
  known.clear_writer();
  known.clear_leaving_writer();
  known.set_era(era.number);
  known.set_sequence(0);
  return known;
}

}  // namespace quern::datacenter
