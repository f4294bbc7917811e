#include "relay/relay_follower.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "quern/datacenter/v1/datacenter.pb.h"
#include "quern/datacenter/v1/relay.pb.h"
#include "quern/runtime/check.h"

namespace quern::datacenter {
namespace {

// Converts a number from a peer. The cap keeps arithmetic on it from overflowing.
template <typename Unit>
Duration DurationOf(uint64_t count) {
  constexpr auto kMax = static_cast<uint64_t>(Unit(std::chrono::years(10)).count());
  return Unit(static_cast<int64_t>(std::min(count, kMax)));
}

}  // namespace

RelayFollower::RelayFollower(RegistryContext& context, remoting::Network& network,
                             MessageTable& messages, std::function<void()> on_lost)
    : context_(context), network_(network), on_lost_(std::move(on_lost)) {
  messages.Handle<v1::RelayHint>(
      Senders::kMembers, [this](const remoting::NodeIdentity& from, const auto&, const auto&) {
        for (Source& source : sources_) {
          if (source.relay.process_id != from.process_id) continue;
          source.asks_again = source.asking;
          Ask(source);
        }
      });
}

void RelayFollower::SetRelays(const std::vector<remoting::PeerAddress>& relays) {
  QUERN_DCHECK(context_.executor->IsCallerSerialized());
  const size_t gone = std::erase_if(sources_, [&](const Source& source) {
    return std::ranges::count(relays, source.relay) == 0;
  });
  for (const remoting::PeerAddress& relay : relays) {
    if (std::ranges::count(sources_, relay, &Source::relay) > 0) continue;
    Ask(sources_.emplace_back(Source{.relay = relay, .serial = ++last_serial_}));
  }
  if (gone > 0) PublishReach();
}

void RelayFollower::Poll(uint32_t load) {
  load_ = load;
  if (!sources_.empty()) Ask(sources_[next_++ % sources_.size()]);
}

void RelayFollower::SetTakesReach(bool takes) {
  if (std::exchange(takes_reach_, takes) != takes) PublishReach();
}

bool RelayFollower::lost() const { return std::ranges::all_of(sources_, &Source::failed); }

void RelayFollower::Ask(Source& source) {
  if (std::exchange(source.asking, true)) return;
  const uint64_t resets = context_.table.resets();
  if (std::exchange(source.resets, resets) != resets) source.version = 0;
  v1::RelayRequest request;
  request.set_since(source.version);
  request.set_load(load_);
  const auto replied = [this, serial = source.serial,
                        asked = context_.clock.Now()](const StatusOr<remoting::SystemBody>& body) {
    const auto found = std::ranges::find(sources_, serial, &Source::serial);
    if (found != sources_.end()) OnReply(*found, asked, cluster::Unpack<v1::RelayReply>(body));
  };
  network_.CallSystem(source.relay, cluster::Pack(request), context_.options.try_timeout,
                      context_.executor->Wrap<StatusOr<remoting::SystemBody>>(replied));
}

void RelayFollower::AskOthers(const Source& source) {
  for (Source& other : sources_) {
    if (&other != &source && !other.failed) Ask(other);
  }
}

// A relay that knows another global store, or an earlier era, counts as failed, because revisions cannot
// be compared. If no relay is left, this node reads the store itself and learns which one is right.
void RelayFollower::OnReply(Source& source, Time asked, const StatusOr<v1::RelayReply>& reply) {
  RecordTable& table = context_.table;
  source.asking = false;
  if (reply.ok() && table.origin() == 0) table.SetOrigin(reply->origin());
  source.failed = !reply.ok() || reply->era() < table.era() ||
                  (reply->origin() != 0 && reply->origin() != table.origin());
  if (source.failed) {
    AskOthers(source);
  } else {
    source.version = reply->version();
    TakeRecords(source, *reply);
    // The verdict needs the other relay's, too, unless that one hangs.
    if (TakeConditions(source, asked, *reply)) AskOthers(source);
  }
  if (std::exchange(source.asks_again, false)) Ask(source);
  PublishReach();
  table.Notify();
  if (lost()) on_lost_();
}

// A relay may lack a record because it has not seen it yet. So a record is removed only if that relay
// had it before.
void RelayFollower::TakeRecords(Source& source, const v1::RelayReply& reply) {
  std::set<std::string> gone;
  if (reply.complete()) {
    for (auto& [number, known] : std::exchange(source.known, {})) gone.insert(std::move(known.id));
  }
  for (const v1::RelayReply::Record& record : reply.records()) {
    v1::Datacenter parsed;
    if (!parsed.ParseFromString(record.value()) || parsed.id().empty()) continue;
    source.known[record.number()].id = parsed.id();
    gone.erase(parsed.id());
    context_.table.Adopt(parsed, record.revision());
  }
  for (const std::string& id : gone) context_.table.Remove(id);
}

// Ages count from when this node asked, so a reply that was delayed makes no record look fresher.
bool RelayFollower::TakeConditions(Source& source, Time asked, const v1::RelayReply& reply) {
  using std::chrono::milliseconds;
  RecordTable& table = context_.table;
  bool has_verdict = false;
  std::set<uint32_t> described;
  for (const v1::RelayReply::Condition& condition : reply.conditions()) {
    const auto found = source.known.find(condition.number());
    if (found == source.known.end()) continue;
    described.insert(condition.number());
    Known& known = found->second;
    has_verdict = has_verdict || (condition.unreachable() && !known.reach.unreachable);
    known.reach = {.unreachable = condition.unreachable()};
    if (condition.has_round_trip_us()) {
      known.reach.round_trip = DurationOf<std::chrono::microseconds>(condition.round_trip_us());
    }
    table.SetFigures(known.id, condition.revision(), condition.nodes(), condition.load());
    table.MergeRenewal(known.id, {.at = asked - DurationOf<milliseconds>(condition.age_ms()),
                                  .seen = !condition.never_renewed()});
  }
  const Renewal others{.at = asked - DurationOf<milliseconds>(reply.others_age_max_ms()),
                       .seen = true};
  for (const auto& [number, known] : source.known) {
    if (!described.contains(number)) table.MergeRenewal(known.id, others);
  }
  return has_verdict;
}

// A datacenter is unreachable if it is so for each relay that answers.
void RelayFollower::PublishReach() {
  if (!takes_reach_) return;
  std::map<std::string_view, Reach> best;
  for (const Source& source : sources_) {
    if (source.failed) continue;
    for (const auto& [number, known] : source.known) {
      Reach& reach = best.try_emplace(known.id, known.reach).first->second;
      reach.unreachable = reach.unreachable && known.reach.unreachable;
      if (known.reach.round_trip.has_value()) {
        reach.round_trip =
            std::min(*known.reach.round_trip, reach.round_trip.value_or(Duration::max()));
      }
    }
  }
  for (const auto& [id, reach] : best) context_.table.SetReach(id, reach);
}

}  // namespace quern::datacenter
