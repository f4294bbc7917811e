#include "swim/view.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>
#include "quern/runtime/internal/guarded_call.h"

namespace quern::gossip {
namespace {

using Shun = MemberEntry::Shun;

Duration AgeOf(const v1::MemberRecord& record) {
  constexpr uint64_t kAgeMsMax = uint64_t{1} << 40;  // 35 years, so that sums do not overflow
  return std::chrono::milliseconds(std::min(record.age_ms(), kAgeMsMax));
}

std::span<const uint64_t> AccusersOf(const v1::MemberRecord& record) {
  return {record.accusers().data(), static_cast<size_t>(record.accusers_size())};
}

Duration RetentionOf(MemberState state, const Timing& timing) {
  return state == MemberState::kLeft ? timing.left_retention : timing.failed_retention;
}

// Returns false also if the program's function throws, because the version comes from a peer.
bool Accepts(const std::function<bool(std::string_view)>& accept, const v1::MemberRecord& record,
             SwimContext& context) {
  if (!accept) return true;
  bool accepted = false;
  const auto ask = [&] { accepted = accept(record.application_version()); };
  if (const auto thrown = quern::internal::ThrownBy(ask)) {
    context.Report("accept_version", "accept_version threw, so the peer is refused: " + *thrown,
                   record.address());
  }
  return accepted;
}

}  // namespace

View::View(SwimContext& context, MembershipOptions options, MemberEvents& events,
           Listener& listener)
    : context_(context),
      events_(events),
      listener_(listener),
      accept_version_(std::move(options.accept_version)),
      table_(IdOf(context.carrier.self()), context.random),
      suspicions_(
          context, table_,
          {.unconfirmed = [this](const MemberId& id) { listener_.OnUnconfirmed(*table_.Find(id)); },
           .expired =
               [this](const MemberId& id) { Declare(*table_.Find(id), MemberState::kFailed); }}) {
  MemberEntry& own = table_.self();
  own.run = context.stamps.Next() + context.random.Below(1024);  // differs for simultaneous starts
  own.protocol_min = options.protocol_min;
  own.listed = true;
  own.member = {.id = own.member.id,
                .name = std::move(options.name),
                .address = context.carrier.self().address,
                .protocol_version = options.protocol_max,
                .incarnation = own.run,
                .application_version = std::move(options.application_version),
                .tags = std::move(options.tags),
                .metadata = std::move(options.metadata)};
  table_.Update(own);
}

void View::Apply(const v1::MemberRecord& record, const Peer& from, Source source) {
  if (const Status valid = CheckRecord(record); !valid.ok()) {
    const std::string why(valid.message());
    context_.Report("malformed_record", "dropped a record; check the peer's version: " + why,
                    from.address);
    return;
  }
  MemberEntry* entry = table_.Find(*MemberId::FromBytes(record.id()));
  if (entry == &self()) return ApplyOwn(record, from);
  if (entry == nullptr || PrecedenceOf(record) > PrecedenceOf(*entry)) {
    return ApplyNewer(entry, record, from, source);
  }
  if (!entry->member.live()) return;

  const uint64_t since = entry->member.metadata.version();
  bool news = MergeMetadata(*entry, record, from, source);
  if (news && entry->usable()) events_.Emit(MemberChange::kUpdated, entry->member);
  if (record.state() == v1::MemberRecord::STATE_SUSPECT && entry->usable() && active() &&
      PrecedenceOf(record) == PrecedenceOf(*entry)) {
    news |= suspicions_.Accuse(entry->member.id, AccusersOf(record));
  }
  if (news && source == Source::kRumor) listener_.OnNews(*entry, since);
}

void View::ApplyNewer(MemberEntry* known, const v1::MemberRecord& record, const Peer& from,
                      Source source) {
  auto state = static_cast<MemberState>(record.state());
  // A banned member may have refuted its end before all had banned it.
  if (known != nullptr && known->shun == Shun::kBanned)
    state = std::max(state, MemberState::kFailed);
  // After a partition, each side holds the other for failed. That must not spread to the other side.
  if (source == Source::kSync && state == MemberState::kFailed && known != nullptr &&
      known->usable() && known->member.state == MemberState::kAlive && known->run == record.run()) {
    return listener_.OnDoubt(*known, record);
  }
  MemberEntry* entry = known ? known : MakeEntry(record, from);
  if (entry == nullptr) return;
  if (known == nullptr || known->run != record.run()) BeginRun(*entry, record);

  const bool was_usable = entry->usable();
  const uint64_t since = was_usable ? entry->member.metadata.version() : 0;
  entry->member.incarnation = record.incarnation();
  if (MergeMetadata(*entry, record, from, source) && was_usable) {
    events_.Emit(MemberChange::kUpdated, entry->member);
  }
  SetState(*entry, state, AgeOf(record));
  if (state == MemberState::kSuspect && entry->usable() && active()) {
    suspicions_.Accuse(entry->member.id, AccusersOf(record));
  }
  if (source == Source::kRumor) listener_.OnNews(*entry, since);
}

MemberEntry* View::MakeEntry(const v1::MemberRecord& record, const Peer& from) {
  const auto state = static_cast<MemberState>(record.state());
  const bool live = state <= MemberState::kSuspect;
  if (!live && AgeOf(record) >= RetentionOf(state, context_.timing)) return nullptr;
  if (table_.size() >= limits::kMembersMax) {
    if (!live) return nullptr;
    if (!HasRoom()) {
      context_.Report("too_many_members", "ignored a member: the table is full; split the cluster",
                      from.address);
      return nullptr;
    }
    Remove(**std::ranges::min_element(table_.tombstones(), {}, &MemberEntry::ended));
  }
  MemberEntry& entry = table_.Insert(*MemberId::FromBytes(record.id()));
  entry.member.state = MemberState::kFailed;  // until SetState()
  return &entry;
}

void View::BeginRun(MemberEntry& entry, const v1::MemberRecord& record) {
  if (entry.member.live()) SetState(entry, MemberState::kFailed);
  const std::string conflict = VersionConflict(record);
  const bool live = record.state() <= v1::MemberRecord::STATE_SUSPECT;
  if (!conflict.empty() || !live) Unlist(entry);
  ReadProfile(record, entry);
  entry.member.metadata = {};
  entry.shun = conflict.empty() ? Shun::kNo : Shun::kVersion;
  if (!live) return;
  if (!conflict.empty()) {
    context_.Report("version", "ignored a member: " + conflict, record.address());
  } else if (!record.name().empty() && record.name() == self().member.name) {
    context_.Report(
        "duplicate_name",
        "another member has this member's name; unless that is its former run, rename one of them",
        record.address());
  }
}

bool View::MergeMetadata(MemberEntry& entry, const v1::MemberRecord& record, const Peer& from,
                         Source source) {
  if (record.run() != entry.run || record.metadata_version() <= entry.member.metadata.version()) {
    return false;
  }
  switch (MetadataWire::Merge(record, entry.member.metadata)) {
    case MetadataWire::Merged::kYes:
      table_.Update(entry);
      return true;
    case MetadataWire::Merged::kIncomplete:
      listener_.OnStaleMetadata(entry, record.metadata_version(), from, source);
      break;
    case MetadataWire::Merged::kMalformed:
      context_.Report("malformed_metadata",
                      "dropped metadata that is malformed or too large; check the peer's version",
                      from.address);
  }
  return false;
}

void View::ApplyOwn(const v1::MemberRecord& record, const Peer& from) {
  MemberEntry& own = table_.self();
  if (!active() || record.incarnation() < own.member.incarnation) return;
  if (PrecedenceOf(record) == PrecedenceOf(own)) return;

  // The record of an earlier process with this id is refuted once. Only a running one answers that.
  if (record.run() != own.run && std::exchange(overruled_run_, record.run()) == record.run()) {
    const std::string why =
        absl::StrCat("two processes have the member id ", own.member.id.ToString(),
                     ", here and at ", record.address(), "; give each its own");
    context_.Report("duplicate_id", why, from.address);
    if (record.run() < own.run) {
      own.member.state = MemberState::kFailed;
      suspicions_.Clear();
      events_.Expel(absl::FailedPreconditionError(why));
      return listener_.OnExpelled();
    }
  }
  own.member.incarnation = record.incarnation() + 1;
  table_.Update(own);
  context_.health.Add(1);
  context_.stats.refutations += 1;
  listener_.OnNews(own, 0);
}

void View::SetState(MemberEntry& entry, MemberState state, Duration age) {
  if (entry.member.state == MemberState::kSuspect) suspicions_.End(entry.member.id);
  if (entry.shun == Shun::kNo) Announce(entry, state);
  entry.member.state = state;
  table_.Update(entry);
  if (entry.member.live()) return;
  entry.ended = TimeAfter(context_.clock.Now(), -age);
  listener_.OnTombstone(entry);
}

// Emits the events that lead to `state`, with those of the states that were skipped.
void View::Announce(MemberEntry& entry, MemberState state) {
  using enum MemberState;
  Member& member = entry.member;
  const auto step = [&](MemberState next, MemberChange change) {
    member.state = next;
    events_.Emit(change, member);
  };
  if (state <= kSuspect && !(entry.listed && member.live())) {
    entry.listed = true;
    step(kAlive, MemberChange::kJoined);
  }
  if (!entry.listed || member.state == state) return;
  if (member.state == kLeft) return Unlist(entry);  // it has returned and failed unnoticed
  if (state == kLeft) return step(kLeft, MemberChange::kLeft);
  if (state == kAlive) return step(kAlive, MemberChange::kAlive);
  if (member.state == kAlive) step(kSuspect, MemberChange::kSuspect);
  if (state == kFailed) step(kFailed, MemberChange::kFailed);
}

void View::Suspect(MemberEntry& entry) {
  if (entry.member.state == MemberState::kAlive) SetState(entry, MemberState::kSuspect);
  if (!suspicions_.Accuse(entry.member.id, {&self().key, 1})) return;
  context_.stats.suspicions += 1;
  listener_.OnNews(entry, entry.member.metadata.version());
}

void View::Declare(MemberEntry& entry, MemberState state) {
  SetState(entry, state);
  listener_.OnNews(entry, 0);
}

void View::Leave() {
  MemberEntry& own = table_.self();
  own.member.state = MemberState::kLeft;
  own.ended = context_.clock.Now();
  table_.Update(own);
  suspicions_.Clear();
}

void View::Disconnect(MemberEntry& entry) {
  const MemberState state = entry.member.state;
  suspicions_.End(entry.member.id);
  Announce(entry, MemberState::kLeft);
  Unlist(entry);
  entry.member.state = state;
  entry.shun = Shun::kDisconnected;
  table_.Update(entry);
}

void View::Ban(MemberEntry& entry, MemberState end) {
  if (entry.member.live()) SetState(entry, end);
  Unlist(entry);
  entry.shun = Shun::kBanned;
  entry.reconnect_due = kNever;
  table_.Update(entry);
}

void View::Reconnect(MemberEntry& entry) {
  if (entry.shun != Shun::kDisconnected) return;
  entry.shun = Shun::kNo;
  if (!entry.member.live()) return;
  SetState(entry, entry.member.state);
  if (entry.member.state == MemberState::kSuspect) suspicions_.Accuse(entry.member.id, {});
}

void View::Unlist(MemberEntry& entry) {
  if (std::exchange(entry.listed, false)) events_.Emit(MemberChange::kRemoved, entry.member);
}

void View::Remove(MemberEntry& entry) {
  Unlist(entry);
  table_.Erase(entry);
}

void View::SetOwnMetadata(Metadata metadata) {
  MemberEntry& own = table_.self();
  own.member.metadata = std::move(metadata);
  table_.Update(own);
  events_.Emit(MemberChange::kUpdated, own.member);
}

std::string View::VersionConflict(const v1::MemberRecord& record) const {
  const Member& own = self().member;
  if (record.protocol_min() > own.protocol_version || record.protocol_max() < self().protocol_min) {
    return absl::StrCat(record.address(), " speaks the protocol versions ", record.protocol_min(),
                        " to ", record.protocol_max(), ", and ", own.address, " speaks ",
                        self().protocol_min, " to ", own.protocol_version,
                        "; upgrade the older one");
  }
  if (!Accepts(accept_version_, record, context_)) {
    return absl::StrCat(own.address, " (version \"", own.application_version,
                        "\") does not accept the application version \"",
                        absl::CHexEscape(record.application_version()), "\" of ", record.address());
  }
  return {};
}

bool View::HasRoom() const {
  return table_.size() < limits::kMembersMax || !table_.tombstones().empty();
}

Time View::ExpiryOf(const MemberEntry& tombstone) const {
  return TimeAfter(tombstone.ended, RetentionOf(tombstone.member.state, context_.timing));
}

bool View::Write(const MemberEntry& entry, v1::SwimPacket& packet, uint64_t since,
                 size_t metadata_bytes_max) const {
  v1::MemberRecord& record = *packet.add_records();
  WriteRecord(entry, context_.clock.Now(), record);
  if (entry.member.state == MemberState::kSuspect) {
    for (const uint64_t key : suspicions_.AccusersOf(entry.member.id)) record.add_accusers(key);
  }
  // The metadata of a member that has left cannot be fetched, and the receiver's version is unknown.
  if (entry.member.state == MemberState::kLeft) {
    MetadataWire::WriteLatest(entry.member.metadata, limits::kRumorMetadataBytesMax, record);
  }
  return !entry.member.live() ||
         MetadataWire::Write(entry.member.metadata, since, metadata_bytes_max, record);
}

void View::WriteAccusation(const MemberId& id, v1::SwimPacket& packet) const {
  const MemberEntry* entry = table_.Find(id);
  if (entry == nullptr || entry->member.state == MemberState::kAlive) return;
  Write(*entry, packet, entry->member.metadata.version());
}

}  // namespace quern::gossip
