#include "delivery/census.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "quern/delivery/limits.h"
#include "quern/delivery/metric_names.h"
#include "quern/runtime/internal/unfinished_work.h"
#include "quern/runtime/metrics.h"

namespace quern::delivery {
namespace {

// Errors come from consumers, and may have several lines.
std::string OneLine(std::string text) {
  std::ranges::replace_if(text, [](char c) { return static_cast<unsigned char>(c) < 0x20; }, ' ');
  return text;
}

using quern::internal::UnfinishedWork;

UnfinishedWork UnfinishedIn(const Counted& member) {
  Totals its;
  if (!member.IsDurable()) member.AddTo(its);
  return {.place = UnfinishedWork::Place::kDelivery,
          .name = its.producers != 0 ? "a reliable producer" : "a work pool",
          .instance = reinterpret_cast<uintptr_t>(&member),
          .open = its.messages.unconfirmed + its.jobs.waiting + its.jobs.running,
          .done = static_cast<uint32_t>(its.messages.confirmed + its.jobs.done),
          .dropped = its.messages.given_up + its.jobs.given_up};
}

}  // namespace

void Totals::Add(const ProducerStats& one) {
  ++producers;
  messages.unconfirmed += one.unconfirmed;
  messages.confirmed += one.confirmed;
  messages.resent += one.resent;
  messages.duplicates += one.duplicates;
  messages.given_up += one.given_up;
}

void Totals::Add(const WorkPoolStats& one) {
  jobs.workers += one.workers;
  jobs.waiting += one.waiting;
  jobs.running += one.running;
  jobs.done += one.done;
  jobs.resent += one.resent;
  jobs.given_up += one.given_up;
}

void Census::Add(std::shared_ptr<Counted> member) {
  const absl::MutexLock lock(&mutex_);
  members_.insert(std::move(member));
}

void Census::Remove(const std::shared_ptr<Counted>& member) {
  const absl::MutexLock lock(&mutex_);
  if (members_.erase(member) == 0) return;
  dropped_ += UnfinishedIn(*member).dropped;
  member->AddTo(ended_);
  ended_.producers = ended_.messages.unconfirmed = 0;
  ended_.jobs.workers = ended_.jobs.waiting = ended_.jobs.running = 0;
}

void Census::Stop() {
  const absl::MutexLock lock(&mutex_);
  for (const auto& member : members_) member->OnSystemStop();
}

void Census::AddMetrics(MetricsSnapshot& snapshot) const {
  Totals totals;
  {
    const absl::MutexLock lock(&mutex_);
    totals = ended_;
    for (const auto& member : members_) member->AddTo(totals);
  }
  const auto add = [&](MetricKind kind, std::string_view name, uint64_t value,
                       std::string_view help) {
    snapshot.metrics.push_back(
        {.name = name, .kind = kind, .value = static_cast<double>(value), .help = help});
  };
  add(MetricKind::kGauge, metric_names::kDeliveryProducers, totals.producers,
      "Producers of reliable delivery.");
  add(MetricKind::kGauge, metric_names::kDeliveryUnconfirmed, totals.messages.unconfirmed,
      "Reliable messages that their consumer has not confirmed yet.");
  add(MetricKind::kCounter, metric_names::kDeliveryConfirmed, totals.messages.confirmed,
      "Reliable messages that their consumer has confirmed.");
  add(MetricKind::kCounter, metric_names::kDeliveryResent, totals.messages.resent,
      "How often a reliable message was sent again.");
  add(MetricKind::kCounter, metric_names::kDeliveryDuplicates, totals.messages.duplicates,
      "Reliable messages that their consumer has dropped as duplicates.");
  add(MetricKind::kCounter, metric_names::kDeliveryGivenUp, totals.messages.given_up,
      "Reliable messages that their producer has given up.");
  add(MetricKind::kGauge, metric_names::kWorkWorkers, totals.jobs.workers,
      "Workers of work pools.");
  add(MetricKind::kGauge, metric_names::kWorkWaiting, totals.jobs.waiting,
      "Jobs of work pools that wait for a worker.");
  add(MetricKind::kGauge, metric_names::kWorkRunning, totals.jobs.running,
      "Jobs of work pools that a worker has.");
  add(MetricKind::kCounter, metric_names::kWorkDone, totals.jobs.done,
      "Jobs of work pools that are done.");
  add(MetricKind::kCounter, metric_names::kWorkResent, totals.jobs.resent,
      "How often a job went to a worker again.");
  add(MetricKind::kCounter, metric_names::kWorkGivenUp, totals.jobs.given_up,
      "Jobs that their work pool has given up.");
}

void Census::AddUnfinished(std::vector<UnfinishedWork>& work) const {
  const absl::MutexLock lock(&mutex_);
  for (const auto& member : members_) work.push_back(UnfinishedIn(*member));
  work.push_back({.place = UnfinishedWork::Place::kDelivery, .dropped = dropped_});
}

void Census::AddToDump(std::string& text) const {
  const absl::MutexLock lock(&mutex_);
  std::vector<std::string> lines;
  for (const auto& member : members_) {
    if (lines.size() == kDeliveryDumpLinesMax) break;
    lines.push_back(OneLine(member->Describe()));
  }
  std::ranges::sort(lines);
  for (const std::string& line : lines) text += line + "\n";
  if (lines.size() < members_.size()) {
    text += std::to_string(members_.size() - lines.size()) + " more producers and work pools\n";
  }
}

}  // namespace quern::delivery
