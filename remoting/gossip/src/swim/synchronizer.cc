#include "swim/synchronizer.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <absl/container/flat_hash_map.h>

#include "quern/support/backoff.h"

namespace quern::gossip {
namespace {

constexpr size_t kBuckets = MemberTable::kBuckets;

size_t LastRecordBytes(const v1::SwimPacket& packet) {
  return packet.records(packet.records_size() - 1).ByteSizeLong() + 4;
}

}  // namespace

void Synchronizer::OnAck(const Peer& from, const v1::SwimPacket::Ack& ack) {
  const MemberTable& table = view_.table();
  const Time now = context_.clock.Now();
  const bool unchanged = std::exchange(hash_at_last_ack_, table.hash()) == table.hash();
  const bool differed = std::exchange(differing_, ack.view_hash() != table.hash());
  agreeing_ = !differing_ && unchanged ? std::min(agreeing_ + 1, 16) : 0;
  if (!differing_) {
    futile_ = 0;
    return;
  }
  if (!differed) differing_since_ = now;

  // Views also differ while a rumor spreads. That needs no exchange, and is over soon.
  const bool stuck = differed && unchanged;
  const bool far_behind = ack.live_count() > table.live_count() + table.live_count() / 64 + 1;
  const bool overdue = now - differing_since_ >= context_.timing.sync_interval;
  if (!(stuck || far_behind || overdue) || syncing_ || now < not_before_ || !view_.active()) return;

  syncing_ = true;
  differing_since_ = now;
  Sync(from, [this, before = table.hash()](const Status& /*result*/) {
    syncing_ = false;
    futile_ = view_.table().hash() == before ? std::min(futile_ + 1, 16) : 0;
    const support::Backoff backoff(context_.timing.probe_interval / 2,
                                   context_.timing.sync_interval);
    not_before_ = TimeAfter(context_.clock.Now(), backoff.At(futile_));
  });
}

void Synchronizer::Sync(const Peer& peer, Membership::Done done) {
  context_.stats.syncs += 1;
  const MemberTable& table = view_.table();
  v1::SwimPacket request;
  request.mutable_sync()->mutable_digest()->Add(table.digest().begin(), table.digest().end());
  request.mutable_sync()->set_alone(table.size() == 1);
  view_.Write(view_.self(), request, 0, table.size() == 1 ? limits::kMetadataBytesMax : 0);
  view_.WriteAccusation(IdOf(peer), request);
  context_.carrier.Call(
      peer, Channel::kSwim, request.SerializeAsString(), context_.timing.call_timeout,
      context_.lifetime.Guard(
          [this, peer, done = std::move(done)](const StatusOr<std::string>& reply) {
            done(reply.ok() ? OnReply(peer, *reply) : reply.status());
          }));
}

size_t Synchronizer::BytesMax() const {
  return std::min(limits::kSyncBytesMax, context_.carrier.packet_bytes_max() / 2);
}

StatusOr<std::string> Synchronizer::Answer(const Peer& from, const v1::SwimPacket::Sync& request) {
  if (request.digest_size() != kBuckets) return absl::DataLossError("the digest is malformed");
  const MemberTable& table = view_.table();
  v1::SwimPacket reply;
  view_.Write(view_.self(), reply);
  view_.WriteAccusation(IdOf(from), reply);
  uint64_t buckets = 0;
  size_t bytes = 0;
  // The start varies, so that replies which are cut off cover all buckets in the end.
  const size_t start = context_.random.Below(kBuckets);
  for (size_t i = 0; i < kBuckets && bytes < BytesMax(); ++i) {
    const size_t bucket = (start + i) % kBuckets;
    if (request.digest(static_cast<int>(bucket)) == table.digest()[bucket]) continue;
    buckets |= uint64_t{1} << bucket;
    for (const auto& entry : table.buckets()[bucket]) {
      if (bytes >= BytesMax()) break;
      const bool whole = request.alone() && bytes < BytesMax() / 2;
      view_.Write(*entry, reply, 0, whole ? BytesMax() / 2 : limits::kRumorMetadataBytesMax);
      bytes += LastRecordBytes(reply);
    }
  }
  reply.mutable_sync()->set_buckets(buckets);
  return reply.SerializeAsString();
}

void Synchronizer::Apply(const Peer& from, const v1::SwimPacket& packet) {
  const MemberId sender = IdOf(from);
  for (const v1::MemberRecord& record : packet.records()) {
    const bool first_hand = record.id() == sender.view();
    view_.Apply(record, from, first_hand ? View::Source::kRumor : View::Source::kSync);
  }
}

Status Synchronizer::OnReply(const Peer& peer, const std::string& bytes) {
  v1::SwimPacket reply;
  if (!reply.ParseFromString(bytes) || !reply.has_sync()) {
    return absl::DataLossError("the state that " + peer.address + " has sent is malformed");
  }
  Apply(peer, reply);
  if (view_.active()) PushNewer(peer, reply);
  return absl::OkStatus();
}

void Synchronizer::PushNewer(const Peer& peer, const v1::SwimPacket& reply) {
  absl::flat_hash_map<MemberId, const v1::MemberRecord*> theirs(reply.records_size());
  for (const v1::MemberRecord& record : reply.records()) {
    if (const auto id = MemberId::FromBytes(record.id())) theirs[*id] = &record;
  }
  v1::SwimPacket push;
  size_t bytes = 0;
  for (size_t bucket = 0; bucket < kBuckets; ++bucket) {
    if ((reply.sync().buckets() >> bucket & 1) == 0) continue;
    for (const auto& entry : view_.table().buckets()[bucket]) {
      const auto found = theirs.find(entry->member.id);
      const v1::MemberRecord* record = found == theirs.end() ? nullptr : found->second;
      const uint64_t since = record && record->run() == entry->run ? record->metadata_version() : 0;
      const bool newer = record == nullptr || PrecedenceOf(*entry) > PrecedenceOf(*record) ||
                         (entry->member.live() && entry->member.metadata.version() > since);
      if (!newer || bytes >= BytesMax()) continue;
      view_.Write(*entry, push, since);
      bytes += LastRecordBytes(push);
    }
  }
  if (push.records().empty()) return;
  push.mutable_sync();
  // If it is lost, the hashes still differ and another exchange follows.
  context_.carrier.SendReliable(peer, Channel::kSwim, push.SerializeAsString()).IgnoreError();
}

}  // namespace quern::gossip
