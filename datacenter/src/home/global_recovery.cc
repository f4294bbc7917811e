#include "home/global_recovery.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

namespace quern::datacenter {
namespace {

// While homes wait for the recovery, its rounds are so many times more frequent.
constexpr int kRoundsPerRenewal = 4;

// Orders the states of one lease. A missing record comes before all others of its era.
auto AgeOf(const v1::HomeLease& lease) {
  return std::tuple(lease.era(), lease.lease_us() != 0, lease.sequence());
}

}  // namespace

GlobalRecovery::GlobalRecovery(HomeContext& context, const LeaseRecords& records,
                               std::function<void()> on_checked)
    : context_(context), records_(records), on_checked_(std::move(on_checked)) {
  context_.executor->Post([this] { Round(); });
}

void GlobalRecovery::Remember() {
  NoteRecords();
  memory_.Save();
}

void GlobalRecovery::NoteRecords() {
  for (const auto& [name, seen] : records_.all()) memory_.Note(seen.record);
  for (const HomeInfo& home : context_.table.All()) memory_.Note(home);
  // A closed era may be no more than the alarm of a member, but an open one has been stored.
  if (context_.era.get().open) memory_.Note(context_.era.get());
}

// Once another keeper has confirmed the era, an outage of the own control plane delays nothing.
void GlobalRecovery::Round() {
  const auto read = [this] {
    NoteRecords();
    eras_.Read(era_key_, [this](const auto& state) { state ? OnEra(*state) : RoundLater(); });
  };
  if (!context_.era.confirmed()) {
    return memory_.Load([this, read] { memory_.loaded() ? read() : RoundLater(); });
  }
  memory_.Load([] {});
  read();
}

void GlobalRecovery::RoundLater() {
  context_.executor->PostAfter(context_.lease.renew_every / (checked() ? 1 : kRoundsPerRenewal),
                               [this] { Round(); });
}

void GlobalRecovery::OnEra(const Eras::State& read) {
  const Era stored = Era::Of(read.value);
  const Era known = context_.era.get();
  if (known.open) memory_.Note(known);
  if (stored < memory_.era()) return Close(std::max(memory_.era().Next(), known), read);
  if (stored < known) return Close(known, read);
  memory_.Note(stored);
  context_.era.Merge(stored);
  stored.open ? CheckOwnLease(stored) : Recover(read);
}

// Each loss of the global control plane leads to this write, whichever node has noticed it.
void GlobalRecovery::Close(const Era& era, const Eras::State& read) {
  if (!context_.options.recovers) return RoundLater();
  v1::GlobalEra record = era.ToProto();
  record.set_lease_us(std::max(LongestLease(), read.value.lease_us()));
  Write(record, read.revision);
}

uint64_t GlobalRecovery::LongestLease() const {
  uint64_t longest = ToMicroseconds(context_.lease.length);
  for (const auto& [name, lease] : memory_.leases()) longest = std::max(longest, lease.lease_us());
  return longest;
}

// A record that needs sealing after the wait has been renewed meanwhile, so the wait begins again.
void GlobalRecovery::Recover(const Eras::State& read) {
  const Era era = Era::Of(read.value);
  if (LongestLease() > read.value.lease_us()) return Close(era, read);
  if (sealed_.has_value() &&
      (sealed_->number != era.number || sealed_->revision != read.revision)) {
    sealed_.reset();
  }
  if (sealed_.has_value() &&
      context_.clock.Now() - sealed_->since < FromMicroseconds(read.value.lease_us())) {
    return RoundLater();
  }
  if (sealed_.has_value() && !MayOpen(era, sealed_->since)) return RoundLater();
  seal_.Run(era, [this, era, revision = read.revision](LeaseSeal::Outcome outcome) {
    if (outcome == LeaseSeal::Outcome::kAgain) {
      sealed_.reset();
    } else if (sealed_.has_value()) {
      return Write(Era{era.number, true}.ToProto(), revision);
    } else {
      sealed_ = Sealed{era.number, revision, context_.clock.Now()};
      memory_.Save();
    }
    RoundLater();
  });
}

bool GlobalRecovery::MayOpen(const Era& era, Time sealed_at) const {
  if (context_.may_open == nullptr) return true;
  std::vector<std::string> names;
  names.reserve(memory_.leases().size());
  for (const auto& [name, lease] : memory_.leases()) {
    if (!name.empty()) names.push_back(name);
  }
  return context_.may_open(era, names, sealed_at);
}

void GlobalRecovery::Write(const v1::GlobalEra& record, uint64_t revision) {
  eras_.Write(era_key_, {record, revision}, [this, record](bool applied, const auto&) {
    if (!applied) return RoundLater();
    sealed_.reset();
    memory_.Note(Era::Of(record));
    context_.era.Merge(Era::Of(record));
    Round();
  });
}

// The expectation is from before the read, because renewals continue meanwhile.
void GlobalRecovery::CheckOwnLease(const Era& era) {
  if (!context_.options.recovers) return Complete(era);
  const auto known = memory_.leases().find(context_.datacenter);
  const auto expected = AgeOf(known != memory_.leases().end() ? known->second : v1::HomeLease());
  leases_.Read(own_key_, [this, era, expected](const std::optional<Leases::State>& read) {
    if (!read.has_value()) return RoundLater();
    const bool exists = read->revision != 0;
    // The keeper that opened the era may not have known this datacenter.
    const bool was_left_out = !exists && std::get<0>(expected) < era.number;
    const bool is_void = exists && (read->value.era() < era.number || read->value.lease_us() == 0);
    const bool is_behind = is_void || AgeOf(read->value) < expected;
    if (is_behind && !was_left_out) return ProveLoss(era, *read);
    if (read->value.era() <= era.number) return Complete(era);
    memory_.Note(read->value);
    RoundLater();
  });
}

// This write changes no lease. It succeeds only if the record is really as old as the read has shown it.
void GlobalRecovery::ProveLoss(const Era& era, Leases::State read) {
  read.value.set_datacenter(context_.datacenter);
  leases_.Write(own_key_, read, [this, era](bool applied, const auto&) {
    if (!applied) return RoundLater();
    context_.era.Merge(era.Next());
    Round();
  });
}

void GlobalRecovery::Complete(const Era& era) {
  if (checked_ == era) return RoundLater();
  const auto done = [this, era](LeaseSeal::Outcome outcome) {
    if (outcome == LeaseSeal::Outcome::kComplete) {
      checked_ = era;
      context_.era.Confirm(era);
      on_checked_();
    }
    RoundLater();
  };
  era.number == 0 ? done(LeaseSeal::Outcome::kComplete) : seal_.Run(era, done);
}

}  // namespace quern::datacenter
