#include "storm.h"

#include <algorithm>
#include <deque>
#include <map>

#include <absl/container/inlined_vector.h>
#include <absl/strings/str_cat.h>

#include "sim_nodes.h"

namespace quern::channel {
namespace {

using namespace std::chrono_literals;

constexpr Duration kStep = 2ms;
constexpr size_t kSteps = 6000;  // if no sender has to wait
constexpr Duration kLongTimeout = 10min;
constexpr size_t kBrokenMax = 5;

struct Item {
  static constexpr std::string_view kQuernName = "storm.Item";
  uint64_t number = 0;
  std::string padding;
};

// One appearance of a value at a receiver.
struct Sighting {
  uint32_t receiver;
  bool redelivered;
  bool handled;  // else it was in the buffer when its process ended
};

struct Record {
  Receipt receipt;
  uint32_t node;
  bool patient;  // its deadline lies beyond the storm
  absl::InlinedVector<Sighting, 1> sightings{};
};

// One of the five places of the cluster. A killed process is replaced by a new one.
struct Place {
  bool sends = false;
  bool receives = false;
  uint32_t node = 0;
  uint32_t receiver = 0;
  Sender<Item> sender{};
  Receiver<Item> items{};
  Time stalled_until{};
};

class Storm {
 public:
  Storm(uint64_t seed, size_t values)
      : seed_(seed),
        values_(values),
        mode_(static_cast<DeliveryMode>(seed % 3)),
        choice_(static_cast<ReceiverChoice>(seed / 3 % 4)),
        nodes_(seed) {}

  StormReport Run() {
    nodes_.fabric().faults() = {.loss = Below(3) == 0 ? 0.01 : 0, .delay = 500us, .jitter = 1ms};
    for (Place& place : places_) Start(place);
    nodes_.Run(1s);
    while (records_.size() < values_) {
      if (Below(150) == 0) Strike(places_[Below(places_.size())]);
      Step(/*sends=*/true);
    }
    Heal();
    const auto is_pending = [](const Record& record) {
      return record.receipt.outcome() == SendOutcome::kPending;
    };
    const Time limit = TimeAfter(nodes_.time().Now(), kLongTimeout / 2);
    for (size_t first = 0; first < records_.size() && nodes_.time().Now() < limit;) {
      is_pending(records_[first]) ? Step(/*sends=*/false) : void(++first);
    }
    for (size_t i = 0; i < records_.size(); ++i) {
      if (is_pending(records_[i])) Break(i, "it has no outcome long after the faults");
    }
    const std::vector<bool> killed = killed_;
    for (Place& place : places_) Stop(place, /*with_host=*/false);
    for (size_t i = 0; i < records_.size(); ++i) Check(i, killed[records_[i].node]);
    report_.values = records_.size();
    return report_;
  }

 private:
  uint64_t Below(uint64_t bound) { return nodes_.random().Below(bound); }
  SimNode& NodeOf(const Place& place) { return nodes_.at(place.node); }

  void Start(Place& place) {
    place.node = static_cast<uint32_t>(killed_.size());
    killed_.push_back(false);
    Channels& channels = *nodes_.Add().channels;
    if (place.receives) OpenReceiver(place);
    if (!place.sends) return;
    place.sender =
        channels
            .Send<Item>("items",
                        {.buffer = 500, .delivery = mode_, .choice = choice_, .stay_open = true})
            .value();
  }

  void OpenReceiver(Place& place) {
    const size_t buffer = std::array<size_t, 4>{2, 16, 200, 2000}[Below(4)];
    place.items = NodeOf(place).channels->Receive<Item>("items", {.buffer = buffer}).value();
    place.receiver = static_cast<uint32_t>(receiver_nodes_.size());
    receiver_nodes_.push_back(place.node);
  }

  void Stop(Place& place, bool with_host) {
    nodes_.Kill(NodeOf(place), with_host);
    killed_[place.node] = true;
    while (place.items && Receive(place, /*handled=*/false)) {
    }
    NodeOf(place).channels.reset();
    while (place.items && Receive(place, /*handled=*/false)) {
    }
  }

  void Strike(Place& place) {
    SimNode& node = NodeOf(place);
    const uint64_t fault = Below(10);
    if (fault < 2) {
      Stop(place, /*with_host=*/fault == 1);
      Start(place);
      ++report_.kills;
    } else if (fault == 2 && place.receives) {
      place.items.Close();
      while (Receive(place, /*handled=*/true)) {
      }
      OpenReceiver(place);
    } else if (fault == 3) {
      place.stalled_until = TimeAfter(nodes_.time().Now(), Below(1000) * 1ms);
    } else if (fault < 7) {
      if (fault == 4) nodes_.host(node).side = 1;
      if (fault == 5) nodes_.fabric().Block(node.address, NodeOf(places_[Below(5)]).address);
      if (fault == 6) node.executor->Freeze();
      // Short faults lose frames unnoticed, and long ones make members fail.
      nodes_.After(Below(Below(2) == 0 ? 30 : 4000) * 1ms, [this] { Heal(); });
      ++report_.cuts;
    }
  }

  void Heal() {
    nodes_.fabric().Heal();
    for (Place& place : places_) {
      if (NodeOf(place).executor->frozen()) NodeOf(place).executor->Thaw();
    }
  }

  void Step(bool sends) {
    for (Place& place : places_) {
      if (NodeOf(place).executor->frozen()) continue;
      if (sends && place.sends && Below(4) == 0) {
        for (size_t count = Below(4 * values_ / kSteps + 2); count > 0 && Send(place); --count) {
        }
      }
      if (!place.receives || nodes_.time().Now() < place.stalled_until) continue;
      for (size_t count = Below(8 * values_ / kSteps + 4); count > 0 && Receive(place, true);) {
        --count;
      }
    }
    nodes_.Run(kStep);
  }

  bool Send(Place& place) {
    if (records_.size() == values_) return false;
    const uint64_t number = records_.size();
    const bool patient = Below(20) != 0;
    const std::string key = std::to_string(Below(50));
    Receipt receipt =
        place.sender.TrySend({number, std::string(Below(2000) == 0 ? 300'000 : Below(8), 'x')},
                             {.timeout = patient ? kLongTimeout : Below(20'000) * 1us, .key = key});
    if (receipt.outcome() == SendOutcome::kRejected && receipt.copies() == 0) return false;
    records_.push_back({std::move(receipt), place.node, patient});
    return true;
  }

  bool Receive(Place& place, bool handled) {
    const StatusOr<Received<Item>> got = place.items.ReceiveWithOrigin(Duration::zero());
    if (!got.ok()) return false;
    const uint64_t number = got->value.number;
    records_.at(number).sightings.push_back({place.receiver, got->origin.redelivered, handled});
    if (got->origin.redelivered) {
      ++report_.redelivered;
      return true;
    }
    uint64_t& next = next_in_order_[{got->origin.sender, place.receiver}];
    if (number < next) Break(number, "it is out of order");
    next = number + 1;
    return true;
  }

  void Check(size_t number, bool sender_was_killed) {
    const Record& record = records_[number];
    const auto& seen = record.sightings;
    const SendOutcome outcome = record.receipt.outcome();
    const bool broadcast = choice_ == ReceiverChoice::kBroadcast;
    ++report_.outcomes.at(static_cast<size_t>(outcome));

    const auto repeats = [&](const Sighting& one) {
      return std::ranges::count(seen, one.receiver, &Sighting::receiver) > 1;
    };
    if ((mode_ != DeliveryMode::kAtLeastOnce || broadcast) && std::ranges::any_of(seen, repeats)) {
      Break(number, "one receiver got it twice");
    }
    if (broadcast) {
      const size_t copies = record.receipt.copies();
      if (outcome == SendOutcome::kUnknown ? copies > seen.size() : copies != seen.size()) {
        Break(number, absl::StrCat("its receipt counts ", copies, " copies"));
      }
      return;
    }
    if (mode_ == DeliveryMode::kAtMostOnce && seen.size() > 1) Break(number, "it is duplicated");
    if (std::ranges::count(seen, false, &Sighting::redelivered) > 1) {
      Break(number, "a duplicate is not marked");
    }
    const auto proves_receipt = [&](const Sighting& one) {
      const uint32_t node = receiver_nodes_[one.receiver];
      // A hub whose Gossip has stopped has no name.
      const std::string named = record.receipt.node();
      return (named.empty() ? node == record.node : named == nodes_.at(node).name) &&
             (one.handled || mode_ == DeliveryMode::kAtMostOnce || node == record.node);
    };
    if (outcome == SendOutcome::kAccepted) {
      if (std::ranges::none_of(seen, proves_receipt)) Break(number, "its receipt is false");
    } else if (outcome != SendOutcome::kUnknown && !seen.empty()) {
      Break(number, "it has arrived against its receipt");
    } else if (record.patient && !sender_was_killed &&
               (mode_ != DeliveryMode::kAtMostOnce || outcome != SendOutcome::kUnknown)) {
      Break(number, "it is lost");
    }
  }

  void Break(size_t number, const std::string& what) {
    if (report_.broken.size() >= kBrokenMax) return;
    const Record& record = records_[number];
    report_.broken.push_back(absl::StrCat(
        "seed ", seed_, ", value ", number, " of ", nodes_.at(record.node).name, ": ", what, " (",
        std::string(SendOutcomeName(record.receipt.outcome())), " by \"", record.receipt.node(),
        "\", ", record.receipt.status().ToString(), ", seen ", record.sightings.size(), " times)"));
  }

  const uint64_t seed_;
  const size_t values_;
  const DeliveryMode mode_;
  const ReceiverChoice choice_;
  SimNodes nodes_;
  std::array<Place, 5> places_{
      {{true, false}, {true, true}, {false, true}, {false, true}, {false, true}}};
  std::vector<bool> killed_;              // by node
  std::vector<uint32_t> receiver_nodes_;  // by receiver
  std::deque<Record> records_;
  std::map<std::pair<uint64_t, uint32_t>, uint64_t> next_in_order_;  // by sender and receiver
  StormReport report_;
};

}  // namespace

void StormReport::Add(const StormReport& other) {
  values += other.values;
  for (size_t i = 0; i < outcomes.size(); ++i) outcomes[i] += other.outcomes[i];
  redelivered += other.redelivered;
  kills += other.kills;
  cuts += other.cuts;
  broken.insert(broken.end(), other.broken.begin(), other.broken.end());
}

std::string StormReport::ToString() const {
  return absl::StrCat(values, " values under ", kills, " kills and ", cuts, " cuts: ", outcomes[0],
                      " accepted, ", outcomes[1], " rejected, ", outcomes[2], " expired, ",
                      outcomes[3], " unknown, ", redelivered, " redelivered; ", broken.size(),
                      " broken promises");
}

StormReport RunStorm(uint64_t seed, size_t values) { return Storm(seed, values).Run(); }

}  // namespace quern::channel
