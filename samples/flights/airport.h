// The grain of one airport. It adds batches of events to its totals, and counts each batch once.
//
//   system.Grain<AirportApi>("ORD").Ask(batch);  // answered when the new totals are saved
//
// The totals and the number of each reader's last batch are saved together, in one compare-and-set
// that carries the activation's epoch. So a batch that is sent again, because its answer was lost
// with a node, changes nothing. An activation that was replaced without noticing it cannot save.

#ifndef QUERN_SAMPLES_FLIGHTS_AIRPORT_H_
#define QUERN_SAMPLES_FLIGHTS_AIRPORT_H_

#include <atomic>
#include <csignal>
#include <cstdint>
#include <iostream>
#include <string>
#include <string_view>

#include "flights/batch.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"

namespace flights {

// The data that the actors of one node share.
struct ThisNode {
  std::string name;                                   // such as "us-west/node-1"
  std::atomic<quern::ClusterNode*> handle = nullptr;  // set before the node says that it is ready
  std::atomic<bool> stop_before_save = false;         // set by `flights demo --pause`
  std::atomic<uint64_t> refused_writes = 0;
};

// A node prints this, and the code of the airport, when it stops for --pause.
inline constexpr std::string_view kStopsBeforeSave = "stops before a save of ";

struct Applied {
  std::string node;
};
struct GetTotals {};

// The key of a grain is the code of its airport.
struct AirportApi : quern::Protocol<Applied(Batch), Summary(GetTotals)> {
  static constexpr std::string_view kKind = "airport";
};

class Airport : public quern::Grain<AirportApi> {
 public:
  explicit Airport(ThisNode* node) : node_(*node) {}

  // Adds a batch unless it was added before. Suspends until the totals are saved.
  //   FAILED_PRECONDITION  An earlier batch of this reader is missing.
  //   INVALID_ARGUMENT     An hour does not exist.
  quern::StatusOr<Applied> On(const Batch& batch) {
    const uint64_t last = totals_.mark(batch.reader);
    if (batch.number <= last) return Applied{node_.name};
    if (batch.number > last + 1) return absl::FailedPreconditionError("a batch is missing");
    if (!Add(batch, *totals_)) return absl::InvalidArgumentError("an hour is not within 0 to 23");
    totals_.set_mark(batch.reader, batch.number);

    if (node_.stop_before_save.exchange(false)) StopProcess();
    const quern::Status saved = totals_.Save();
    if (absl::IsAborted(saved)) ++node_.refused_writes;  // the grain has a newer owner
    if (!saved.ok()) return saved;
    return Applied{node_.name};
  }

  Summary On(const GetTotals&) { return {*totals_, BusiestHour(*totals_), node_.name}; }

 private:
  // Freezes the whole process until SIGCONT, as a suspended machine would. A signal from outside
  // would rarely hit the short time between a change and its save.
  void StopProcess() const {
    std::cout << std::string(kStopsBeforeSave) + key() + "\n" << std::flush;
    std::raise(SIGSTOP);
  }

  ThisNode& node_;
  quern::State<Totals> totals_{this};
};

}  // namespace flights

#endif  // QUERN_SAMPLES_FLIGHTS_AIRPORT_H_
