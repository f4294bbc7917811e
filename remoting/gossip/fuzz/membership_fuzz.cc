#include "membership_fuzz.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <map>
#include <string>

#include "quern/gossip/limits.h"
#include "quern/gossip/v1/swim.pb.h"
#include "quern/runtime/check.h"
#include "quern/testing/sim_members.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;

enum class Operation : uint8_t {
  kPacket,     // the bytes are a packet of membership
  kCall,       // or a call
  kBroadcast,  // or a packet of broadcast
  kReply,      // or the answer to the member's calls from now on
  kRecord,     // they are the fields of a valid record, which random bytes seldom are
  kItem,       // or those of a valid item of broadcast
  kWait,
  kMethod,  // the member's own program calls a method
  kCount,
};

// There are few ids, so that steps meet. 0 is the member, and 1 the peer.
MemberId SmallId(uint8_t number) {
  MemberId id;
  id.bytes.fill('a' + number % 6);
  return id;
}

class Trial final : Receiver {
 public:
  Trial() {
    peer_.SetReceiver(Channel::kSwim, this);
    listed_[member_.id] = MemberState::kAlive;
    member_.on_change = [this](MemberChange change, const Member& member) {
      OnChange(change, member);
    };
    member_.on_broadcast = [this](const Member& /*origin*/, std::string_view /*payload*/) {
      ++delivered_;
    };
  }

  void Step(Operation operation, std::string_view bytes) {
    Fields fields{};
    std::copy_n(bytes.begin(), std::min(bytes.size(), fields.size()), fields.begin());
    const Peer to = member_.carrier->self();
    if (operation == Operation::kPacket) peer_.Send(to, Channel::kSwim, bytes);
    if (operation == Operation::kCall) peer_.Call(to, Channel::kSwim, bytes, 1s, [](auto&&) {});
    if (operation == Operation::kBroadcast) peer_.Send(to, Channel::kBroadcast, bytes);
    if (operation == Operation::kReply) reply_ = bytes;
    if (operation == Operation::kRecord) peer_.Send(to, Channel::kSwim, RecordPacket(fields));
    if (operation == Operation::kItem) peer_.Send(to, Channel::kBroadcast, ItemPacket(fields));
    if (operation == Operation::kWait) cluster_.time().RunFor(fields[0] * 20ms);
    if (operation == Operation::kMethod) CallMethod(fields);
    cluster_.time().RunFor(5ms);
    CheckView();
  }

  size_t delivered() const { return delivered_; }

 private:
  using Fields = std::array<uint8_t, 8>;

  void OnPacket(const Packet& /*packet*/) override {}
  void OnCall(const Packet& /*packet*/, Respond respond) override { respond(reply_); }

  std::string RecordPacket(const Fields& fields) const {
    v1::SwimPacket packet;
    if (fields[7] % 4 == 0) packet.mutable_sync();
    if (fields[7] % 16 == 1) packet.mutable_disconnect();
    v1::MemberRecord& record = *packet.add_records();
    record.set_id(std::string(SmallId(fields[0]).view()));
    record.set_run(member_->run() - fields[1] % 2);
    record.set_incarnation(member_->run() + fields[2] % 8);
    record.set_state(static_cast<v1::MemberRecord::State>(fields[3] % 4));
    record.set_address(fields[0] % 2 == 1 ? "peer" : "nowhere");
    record.set_protocol_min(fields[4] % 16 == 15 ? 2 : 1);
    record.set_protocol_max(2);
    record.add_accusers(fields[4]);
    record.set_metadata_version(fields[5] % 8);
    if (fields[6] % 4 != 0) {
      record.mutable_metadata()->set_since(fields[6] / 4 % 4);
      record.mutable_metadata()->add_entries()->set_key(
          std::string(1, fields[6] < 128 ? 'k' : 'l'));
    }
    return packet.SerializeAsString();
  }

  std::string ItemPacket(const Fields& fields) const {
    v1::BroadcastPacket packet;
    v1::BroadcastPacket::Item& item = *packet.add_items();
    item.set_origin(std::string(SmallId(fields[0] % 3).view()));
    item.set_run(member_->run());
    item.set_kind(static_cast<v1::BroadcastPacket::Item::Kind>(fields[1] % 9));
    item.set_sequence(fields[2] % 8);
    item.set_end(fields[3] % 8);
    item.set_age_us(fields[4] < 128 ? 0 : fields[4] * 50'000);
    return packet.SerializeAsString();
  }

  void CallMethod(const Fields& fields) {
    const int method = fields[0] % 32;
    if (method < 6) member_->Join("peer", fields[1] % 2 == 0, [](const Status&) {});
    if (method / 6 == 1) member_->Disconnect(SmallId(fields[1])).IgnoreError();
    if (method / 6 == 2) member_->Forget(SmallId(fields[1])).IgnoreError();
    if (method / 6 == 3) member_->SetMetadata("k", fields[1]).IgnoreError();
    if (method / 6 == 4) member_.broadcaster->Broadcast("own").IgnoreError();
    if (method == 31) member_->Leave([](const Status&) {});
  }

  // Checks the order of events that member.h promises.
  void OnChange(MemberChange change, const Member& member) {
    using enum MemberState;
    ++delivered_;
    if (member.id == member_.id) return;
    const auto found = listed_.find(member.id);
    const bool listed = found != listed_.end();
    const MemberState before = listed ? found->second : kLeft;
    if (change == MemberChange::kJoined) QUERN_CHECK(before >= kFailed && member.state == kAlive);
    if (change == MemberChange::kUpdated) QUERN_CHECK(before <= kSuspect && member.state == before);
    if (change == MemberChange::kSuspect) QUERN_CHECK(before == kAlive);
    if (change == MemberChange::kAlive) QUERN_CHECK(before == kSuspect);
    if (change == MemberChange::kFailed) QUERN_CHECK(before == kSuspect);
    if (change == MemberChange::kLeft) QUERN_CHECK(before != kLeft);
    listed_[member.id] = member.state;
    if (change != MemberChange::kRemoved) return;
    QUERN_CHECK(listed && before >= kFailed);
    listed_.erase(member.id);
  }

  // Checks that the events add up to the view.
  void CheckView() {
    const std::vector<Member> members = member_->Members();
    QUERN_CHECK(members.size() == listed_.size());
    size_t live_peers = 0;
    for (const Member& member : members) {
      QUERN_CHECK(member.metadata.bytes() <= limits::kMetadataBytesMax);
      if (member.id == member_.id) continue;
      QUERN_CHECK(listed_.contains(member.id) && listed_[member.id] == member.state);
      live_peers += member.live() ? 1 : 0;
    }
    QUERN_CHECK(member_->live_count() == live_peers + 1);
    QUERN_CHECK(member_->self().state != MemberState::kSuspect);
    QUERN_CHECK(member_.broadcaster->stats().stored_bytes <= limits::kBroadcastStoreBytesMax);
  }

  testing::SimMembers cluster_{
      1, {.failed_retention = 8s, .left_retention = 4s, .broadcast_retention = 4s}};
  testing::SimMember& member_ = cluster_.Start({.id = SmallId(0)});
  const std::unique_ptr<Executor> executor_ = cluster_.time().NewExecutor();
  testing::SimCarrier peer_{cluster_.fabric(), {"peer", SmallId(1).bytes}, *executor_};
  std::string reply_;
  std::map<MemberId, MemberState> listed_;
  size_t delivered_ = 0;
};

}  // namespace

size_t FuzzMembership(std::string_view input) {
  Trial trial;
  while (input.size() >= 2) {
    const int operation = static_cast<uint8_t>(input[0]) % static_cast<int>(Operation::kCount);
    const std::string_view bytes = input.substr(2, static_cast<uint8_t>(input[1]));
    input.remove_prefix(2 + bytes.size());
    trial.Step(static_cast<Operation>(operation), bytes);
  }
  return trial.delivered();
}

}  // namespace quern::gossip
