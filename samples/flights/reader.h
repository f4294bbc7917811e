// A reader is an actor that sends the flights of one file to their airports.
//
//   auto reader = system.InDatacenter("us-west").Spawn<ReaderApi>("odd", {"odd", path});
//   auto progress = reader->Ask(SendUpTo{1000});  // starts the work, and answers at once
//
// It gives the batches to its children, one courier per airport. A courier sends the next batch
// when the last one is answered, and the same one again when it is not.

#ifndef QUERN_SAMPLES_FLIGHTS_READER_H_
#define QUERN_SAMPLES_FLIGHTS_READER_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "flights/airport.h"
#include "flights/batch.h"
#include "quern/quern.h"
#include "quern/runtime/histogram.h"
#include "quern/runtime/offload.h"

namespace flights {

struct ReaderArguments {
  std::string name;
  std::string path;  // of a file that Import() has written
};

// Lets the reader continue until it has sent so many events in all. It may be repeated.
struct SendUpTo {
  uint64_t events = 0;
};

// The node that answers for an airport, and the time of its first answer.
struct Location {
  std::string node;
  quern::Duration since{};  // on the clock that all processes of a machine share
};

struct Progress {
  std::string node;  // of the reader
  uint64_t events_answered = 0;
  uint64_t batches_resent = 0;
  double p99_ms = 0;  // the time within which 99 % of the batches were answered
  std::map<std::string, Location> airports;
  bool done = false;
  bool failed = false;
  std::string last_error;  // why the reader has failed, or else why it last resent a batch
};

// Couriers report to their reader with these two messages.
struct Delivered {
  std::string airport;
  std::string node;
  uint64_t events = 0;
  quern::Duration took{};
};
struct NotDelivered {
  std::string error;
  bool is_final = false;
};

struct ReaderApi : quern::Protocol<Progress(SendUpTo), void(Delivered), void(NotDelivered)> {
  static constexpr std::string_view kKind = "reader";
  using Arguments = ReaderArguments;
};

struct CourierApi : quern::Protocol<void(Batch)> {};

inline constexpr std::chrono::seconds kBatchTimeout(1);
inline constexpr std::chrono::milliseconds kResendPause(20);

// Returns true if sending the same batch again cannot help.
inline bool IsFinal(const quern::Status& status) {
  return absl::IsInvalidArgument(status) || absl::IsFailedPrecondition(status) ||
         absl::IsPermissionDenied(status) || absl::IsDataLoss(status) || absl::IsInternal(status) ||
         absl::IsUnknown(status);
}

// Delivers the batches of one airport in order. Its mailbox is the queue.
class Courier : public quern::Actor<CourierApi> {
 public:
  Courier(std::string airport, quern::Ref<ReaderApi> reader)
      : airport_(std::move(airport)), reader_(std::move(reader)) {}

  // Sends the batch until it is answered. That is safe even after a timeout, whose outcome is
  // unknown, because the airport ignores a batch that it has counted.
  void On(const Batch& batch, quern::Context& context) {
    const quern::Time began = context.clock().Now();
    do {
      const auto applied = context.Grain<AirportApi>(airport_).Ask(batch, kBatchTimeout);
      if (applied.ok()) {
        const quern::Duration took = context.clock().Now() - began;
        reader_.Tell(Delivered{airport_, applied->node, EventsIn(batch), took});
        return;
      }
      const bool is_final = IsFinal(applied.status());
      reader_.Tell(NotDelivered{airport_ + ": " + applied.status().ToString(), is_final});
      if (is_final) return;
    } while (context.Sleep(kResendPause).ok());
  }

 private:
  const std::string airport_;
  const quern::Ref<ReaderApi> reader_;
};

class Reader : public quern::Actor<ReaderApi> {
 public:
  explicit Reader(const ReaderArguments& arguments) : batcher_(arguments.name, arguments.path) {}

  Progress On(const SendUpTo& limit, quern::Context& context) {
    events_max_ = limit.events;
    SendMore(context);
    progress_.done = at_end_ && progress_.events_answered == events_sent_;
    progress_.p99_ms = static_cast<double>(microseconds_.Snapshot().Quantile(0.99)) / 1000;
    progress_.node = context.Dependency<ThisNode>()->name;
    return progress_;
  }

  void On(const Delivered& delivered, quern::Context& context) {
    microseconds_.Record(delivered.took / std::chrono::microseconds(1));
    progress_.events_answered += delivered.events;
    if (Location& known = progress_.airports[delivered.airport]; known.node != delivered.node) {
      known = {delivered.node, context.clock().Now().time_since_epoch()};
    }
    SendMore(context);
  }

  void On(const NotDelivered& report) {
    if (!progress_.failed) progress_.last_error = report.error;
    if (report.is_final) progress_.failed = true;
    ++progress_.batches_resent;
  }

 private:
  // The reader stops reading while so many events are unanswered, which bounds its memory.
  static constexpr uint64_t kUnansweredMax = 128 * 1024;

  void SendMore(quern::Context& context) {
    while (!at_end_ && !progress_.failed && events_sent_ < events_max_ &&
           events_sent_ - progress_.events_answered < kUnansweredMax) {
      const quern::Status sent = SendNext(context);
      if (!sent.ok()) On(NotDelivered{sent.ToString(), true});
    }
  }

  quern::Status SendNext(quern::Context& context) {
    // Reading a file blocks the thread, so it runs beside the workers.
    auto parcels = quern::Offload([this] { return batcher_.Next(); });
    if (!parcels.ok()) return parcels.status();
    at_end_ = parcels->empty();
    for (auto& [airport, batch] : *parcels) {
      auto courier = context.Child<CourierApi>(airport);
      if (!courier.ok()) courier = context.Spawn<Courier>(airport, airport, Self());
      if (!courier.ok()) return courier.status();
      events_sent_ += EventsIn(batch);
      courier->Tell(std::move(batch));
    }
    return absl::OkStatus();
  }

  Batcher batcher_;
  uint64_t events_max_ = 0;
  uint64_t events_sent_ = 0;
  bool at_end_ = false;
  quern::Histogram microseconds_;  // per batch
  Progress progress_;
};

}  // namespace flights

#endif  // QUERN_SAMPLES_FLIGHTS_READER_H_
