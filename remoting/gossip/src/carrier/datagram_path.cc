#include "carrier/datagram_path.h"

#include <utility>

namespace quern::gossip {
namespace {

constexpr Problem kKeysUnusable{
    "key_file_unusable",
    "the key file has changed and cannot be used, so the old keys stay; fix it"};
constexpr Problem kNotSent{"not_sent",
                           "a datagram could not be sent; check the routes and the firewall of "
                           "this machine, or listen on [::] if the members mix IPv4 and IPv6"};

Problem ProblemOf(Verdict verdict) {
  switch (verdict) {
    case Verdict::kAccepted:
    case Verdict::kForeign:
      break;
    case Verdict::kTruncated:
      return {"truncated",
              "a datagram is cut off and was dropped; check the network to its sender"};
    case Verdict::kOtherCluster:
      return {"other_cluster",
              "a datagram of another cluster was dropped; give each cluster its own ports and "
              "seeds, or correct the name of the cluster"};
    case Verdict::kNotSealed:
      return {"not_sealed",
              "a datagram without a seal was dropped; give its sender the cluster's key"};
    case Verdict::kNoKey:
      return {"no_key", "a sealed datagram was dropped; give this member the cluster's key"};
    case Verdict::kUnknownKey:
      return {"unknown_key",
              "a datagram with an unknown key was dropped; add a new key on all members before any "
              "sends with it, and remove an old one only when none does"};
    case Verdict::kDamaged:
      return {"damaged",
              "a datagram was damaged or forged, and was dropped; check the network to its sender"};
    case Verdict::kOtherMember:
      return {"other_member",
              "a datagram for another member was dropped; this is normal after a restart, and "
              "otherwise two members advertise one address",
              LogLevel::kInfo};
    case Verdict::kOwn:
      return {"own_datagram",
              "this member has received its own datagram; check that no other one advertises its "
              "address",
              LogLevel::kInfo};
    case Verdict::kDuplicateId:
      return kTwin;
    case Verdict::kStale:
      return {"stale",
              "a datagram from another time was dropped; it is a replay, or the clocks of the "
              "members differ: set them, or raise clock_skew_max"};
    case Verdict::kReplayed:
      return {
          "replayed",
          "a datagram has arrived twice and was dropped; if that happens often, look for a loop "
          "or an attacker on the network"};
  }
  return {"foreign",
          "a datagram of another protocol or version was dropped; check what sends to this port"};
}

}  // namespace

Status DatagramPath::Start(remoting::DatagramTransport& transport, const std::string& address,
                           const std::string& key_file) {
  if (!key_file.empty()) {
    key_file_.emplace(key_file);
    if (Status read = ReadKeys(); !read.ok()) return read;
    if (!Aead().Has(suite_)) {
      return absl::FailedPreconditionError("this OpenSSL lacks the chosen cipher; choose another");
    }
  }
  auto socket = transport.Bind({.address = address}, this);
  if (!socket.ok()) return socket.status();
  socket_ = *std::move(socket);
  return absl::OkStatus();
}

Status DatagramPath::ReadKeys() {
  keys_read_at_ = parts_.clock.Now();
  const auto keys = key_file_->ReadIfChanged();
  if (!keys.has_value()) return absl::OkStatus();
  if (keys->ok()) sealer_.SetKeys(**keys);
  return keys->status();
}

void DatagramPath::FollowKeys() {
  if (!key_file_ || parts_.clock.Now() - keys_read_at_ < limits::kKeyFileCheckPeriod) return;
  if (const Status read = ReadKeys(); !read.ok()) {
    const std::string why(read.message());
    parts_.problems.ReportOf(why, kKeysUnusable, why);
  }
}

bool DatagramPath::Send(const std::string& address, const Peer& to, Channel channel,
                        std::string_view bytes) {
  if (socket_ == nullptr) return true;
  FollowKeys();
  const std::string_view datagram =
      sealer_.Seal({to.process_id, static_cast<uint8_t>(channel), bytes}, parts_.clock.WallNow());
  const Status status = socket_->Send(address, datagram);
  if (absl::IsInvalidArgument(status) || absl::IsOutOfRange(status)) return false;
  if (!status.ok()) {
    parts_.problems.Report(kNotSent, std::string(status.message()));
    return true;
  }
  ++sent_;
  bytes_sent_ += datagram.size();
  if (recipients_.size() >= limits::kRecentRecipientsMax) {
    older_recipients_ = std::exchange(recipients_, {});
  }
  recipients_[address] = to;
  return true;
}

void DatagramPath::OnDatagram(const std::string& from, std::string_view bytes) {
  FollowKeys();
  Sealer::Contents contents;
  const Verdict verdict = sealer_.Open(bytes, parts_.clock.WallNow(), &contents);
  if (verdict != Verdict::kAccepted) return parts_.problems.Report(ProblemOf(verdict), from);
  ++received_;
  parts_.sink.Deliver(contents.channel, {Peer{from, contents.member}, contents.bytes}, nullptr);
}

// A report counts once per datagram that was sent, so forged ones cannot cause more work than that.
void DatagramPath::OnRefused(const std::string& to) {
  auto recipient = recipients_.extract(to);
  if (recipient.empty()) recipient = older_recipients_.extract(to);
  if (!recipient.empty()) parts_.sink.OnPeerReset(recipient.mapped());
}

void DatagramPath::FillIn(TransportStats* stats) const {
  stats->datagrams_sent = sent_;
  stats->datagram_bytes_sent = bytes_sent_;
  stats->datagrams_received = received_;
}

}  // namespace quern::gossip
