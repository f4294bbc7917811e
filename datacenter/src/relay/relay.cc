#include "relay/relay.h"

#include <algorithm>
#include <utility>

#include "quern/cluster/internal/load_meter.h"
#include "quern/datacenter/v1/relay.pb.h"

namespace quern::datacenter {
namespace {

// Changes that come within this time cost one hint.
constexpr Duration kHintDelay = std::chrono::milliseconds(10);

uint64_t Milliseconds(Duration duration) {
  return static_cast<uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(duration).count());
}

void Describe(const RecordTable::Entry& entry, Duration age, v1::RelayReply::Condition& out) {
  out.set_number(entry.number);
  out.set_revision(entry.figures_revision);
  out.set_nodes(entry.info.nodes);
  out.set_load(entry.info.load);
  if (entry.info.round_trip.has_value()) {
    out.set_round_trip_us(
        static_cast<uint64_t>(*entry.info.round_trip / std::chrono::microseconds(1)));
  }
  out.set_unreachable(entry.info.unreachable);
  out.set_age_ms(Milliseconds(age));
  out.set_never_renewed(!entry.renewal.seen);
}

}  // namespace

Relay::Relay(RegistryContext& context, remoting::Network& network, MessageTable& messages)
    : context_(context), network_(network) {
  messages.Handle<v1::RelayRequest>(
      Senders::kMembers,
      [this](const remoting::NodeIdentity& from, const auto& request, const auto& reply) {
        followers_[{from.advertised_address, from.process_id}] = {
            .asked = context_.clock.Now(),
            .load = std::min(request.load(), cluster::internal::LoadMeter::kPercentMax)};
        reply(cluster::Pack(ChangesSince(request.since())));
      });
  context_.table.Observe([this] { HintSoon(); });
}

v1::RelayReply Relay::ChangesSince(uint64_t version) const {
  const RecordTable& table = context_.table;
  const Duration overdue_after = context_.options.lease / 4;
  const Time now = context_.clock.Now();
  v1::RelayReply reply;
  reply.set_origin(table.origin());
  reply.set_era(table.era());
  reply.set_version(table.version());
  reply.set_complete(version == 0 || version < table.removed_at());
  reply.set_others_age_max_ms(Milliseconds(overdue_after));
  for (const auto& [id, entry] : table.entries()) {
    const bool is_changed = reply.complete() || entry.record_changed > version;
    if (is_changed) {
      v1::RelayReply::Record* record = reply.add_records();
      record->set_number(entry.number);
      record->set_revision(entry.revision);
      record->set_value(entry.value);
    }
    const Duration age = now - entry.renewal.at;
    if (is_changed || entry.condition_changed > version || age > overdue_after ||
        !entry.renewal.seen) {
      Describe(entry, age, *reply.add_conditions());
    }
  }
  return reply;
}

void Relay::HintSoon() {
  if (followers_.empty() || std::exchange(hints_soon_, true)) return;
  context_.executor->PostAfter(kHintDelay, [this] {
    hints_soon_ = false;
    const remoting::SystemBody hint = cluster::Pack(v1::RelayHint());
    for (const auto& [member, follower] : followers_) network_.SendSystem(member, hint);
  });
}

void Relay::ForgetSilentFollowers() {
  const Time now = context_.clock.Now();
  std::erase_if(followers_, [&](const auto& follower) {
    return now - follower.second.asked > context_.options.lease / 2;
  });
}

uint32_t Relay::MeanLoad(uint32_t own_load) {
  ForgetSilentFollowers();
  uint64_t sum = own_load;
  for (const auto& [member, follower] : followers_) sum += follower.load;
  return static_cast<uint32_t>(sum / (followers_.size() + 1));
}

}  // namespace quern::datacenter
