#include "flights/batch.h"

#include <algorithm>

namespace flights {
namespace {

constexpr uint64_t kBatchEvents = 256;
constexpr size_t kParcelsPerCall = 32;

}  // namespace

bool Add(const Batch& batch, Totals& totals) {
  const auto is_hour = [](int32_t hour) { return hour >= 0 && hour < 24; };
  if (!std::ranges::all_of(batch.departure_hours, is_hour)) return false;

  for (const int32_t hour : batch.departure_hours) {
    ++totals.departures;
    ++totals.departures_by_hour[hour];
  }
  for (const int32_t delay : batch.arrival_delays) {
    ++totals.arrivals;
    totals.delay_sum += delay;
    if (delay < 15) ++totals.on_time;
    ++totals.histogram[(std::clamp(delay, -75, 180) + 75) / 15];
  }
  return true;
}

uint32_t BusiestHour(const Totals& totals) {
  const auto& hours = totals.departures_by_hour;
  return static_cast<uint32_t>(std::ranges::max_element(hours) - hours.begin());
}

quern::StatusOr<std::vector<Parcel>> Batcher::Next() {
  std::vector<Parcel> parcels;
  int32_t hour = 0, delay = 0;
  std::string origin, destination;
  while (file_ >> hour >> delay >> origin >> destination) {
    Batch& departures = open_[origin];
    departures.departure_hours.push_back(hour);
    if (EventsIn(departures) == kBatchEvents) parcels.push_back(Cut(origin, departures));

    Batch& arrivals = open_[destination];
    arrivals.arrival_delays.push_back(delay);
    if (EventsIn(arrivals) == kBatchEvents) parcels.push_back(Cut(destination, arrivals));

    if (parcels.size() >= kParcelsPerCall) return parcels;
  }
  if (!file_.eof()) return absl::DataLossError("cannot read " + path_);

  // The file has ended, so the unfinished batches follow.
  for (auto& [airport, open] : open_) {
    if (EventsIn(open) > 0) parcels.push_back(Cut(airport, open));
    if (parcels.size() >= kParcelsPerCall) break;
  }
  return parcels;
}

Parcel Batcher::Cut(const std::string& airport, Batch& open) {
  return {airport, Batch{.reader = reader_,
                         .number = ++open.number,
                         .departure_hours = std::exchange(open.departure_hours, {}),
                         .arrival_delays = std::exchange(open.arrival_delays, {})}};
}

}  // namespace flights
