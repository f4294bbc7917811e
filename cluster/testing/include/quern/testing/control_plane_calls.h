// Blocking calls of a ControlPlane, and a log of a watch's events, for tests that run in real time.
//
// Thread-safe. They block the thread, so neither a fiber nor a callback of the plane may use them.

#ifndef QUERN_TESTING_CONTROL_PLANE_CALLS_H_
#define QUERN_TESTING_CONTROL_PLANE_CALLS_H_

#include <algorithm>
#include <condition_variable>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "quern/cluster/control_plane.h"

namespace quern::testing {

// Starts a call that takes a callback and waits for its result. A second callback throws.
template <typename T, typename Start>
T AwaitResult(Start start) {
  auto promise = std::make_shared<std::promise<T>>();
  std::future<T> future = promise->get_future();
  start([promise](T result) { promise->set_value(std::move(result)); });
  return future.get();
}

// Calls a control plane and blocks until each result arrives.
class ControlPlaneCalls {
 public:
  explicit ControlPlaneCalls(cluster::ControlPlane& plane,
                             Duration timeout = std::chrono::seconds(10))
      : plane_(plane), timeout_(timeout) {}

  cluster::CasResult Create(std::string_view key, std::string value,
                            cluster::Table table = cluster::Table::kControl) {
    return AwaitResult<cluster::CasResult>(
        [&](auto done) { plane_.Create(table, key, std::move(value), timeout_, done); });
  }
  cluster::CasResult Update(std::string_view key, std::string value, uint64_t expected,
                            cluster::Table table = cluster::Table::kControl) {
    return AwaitResult<cluster::CasResult>(
        [&](auto done) { plane_.Update(table, key, std::move(value), expected, timeout_, done); });
  }
  cluster::CasResult Delete(std::string_view key, uint64_t expected,
                            cluster::Table table = cluster::Table::kControl) {
    return AwaitResult<cluster::CasResult>(
        [&](auto done) { plane_.Delete(table, key, expected, timeout_, done); });
  }
  StatusOr<cluster::Record> Get(std::string_view key,
                                cluster::Table table = cluster::Table::kControl) {
    return AwaitResult<StatusOr<cluster::Record>>(
        [&](auto done) { plane_.Get(table, key, timeout_, done); });
  }
  // Returns "key=value key=value", sorted by key, or the name of the error code.
  std::string List(std::string_view prefix, cluster::Table table = cluster::Table::kControl) {
    const auto listed = AwaitResult<StatusOr<std::vector<cluster::Record>>>(
        [&](auto done) { plane_.List(table, prefix, timeout_, done); });
    if (!listed.ok()) return absl::StatusCodeToString(listed.status().code());
    std::map<std::string, std::string> sorted;
    for (const cluster::Record& record : *listed) sorted[record.key] = record.value;
    std::string text;
    for (const auto& [key, value] : sorted) text += (text.empty() ? "" : " ") + key + "=" + value;
    return text;
  }

 private:
  cluster::ControlPlane& plane_;
  const Duration timeout_;
};

inline const char* OutcomeName(cluster::CasOutcome outcome) {
  switch (outcome) {
    case cluster::CasOutcome::kApplied:
      return "applied";
    case cluster::CasOutcome::kRefused:
      return "refused";
    case cluster::CasOutcome::kUnsent:
      return "unsent";
    case cluster::CasOutcome::kUnknown:
      return "unknown";
  }
  return "?";
}

// Records the events of a watch as text, so that a test can wait for one.
class WatchLog {
 public:
  cluster::ControlPlane::WatchCallback callback() {
    return [this](const cluster::WatchEvent& event) { Took(event); };
  }

  // Returns the events, such as "put a=1", "deleted a", "done" and "gap", separated by "; ".
  std::string Text() const {
    std::lock_guard lock(mutex_);
    std::string text;
    for (const std::string& line : lines_) text += (text.empty() ? "" : "; ") + line;
    return text;
  }

  // Waits until `line` has been recorded `times` times. Returns false after 30 seconds.
  bool Await(const std::string& line, size_t times = 1) {
    return AwaitThat([&] {
      size_t seen = 0;
      for (const std::string& have : lines_) seen += have == line ? 1 : 0;
      return seen >= times;
    });
  }
  // Waits for a line that should not arrive. Returns false if it has not arrived after `limit`.
  bool AwaitFor(const std::string& line, Duration limit) {
    const auto seen = [&] { return std::ranges::find(lines_, line) != lines_.end(); };
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, limit, seen);
  }
  bool AwaitValue(const std::string& key, const std::string& value) {
    return AwaitThat([&] {
      const auto found = values_.find(key);
      return found != values_.end() && found->second == value;
    });
  }
  std::map<std::string, std::string> values() const {
    std::lock_guard lock(mutex_);
    return values_;
  }
  bool revisions_never_fell() const {
    std::lock_guard lock(mutex_);
    return revisions_never_fell_;
  }
  size_t size() const {
    std::lock_guard lock(mutex_);
    return lines_.size();
  }

 private:
  void Took(const cluster::WatchEvent& event) {
    std::lock_guard lock(mutex_);
    const std::string& key = event.record.key;
    switch (event.kind) {
      case cluster::WatchEvent::Kind::kPut:
        lines_.push_back("put " + key + "=" + event.record.value);
        values_[key] = event.record.value;
        revisions_never_fell_ &= event.record.revision >= revisions_[key];
        revisions_[key] = event.record.revision;
        break;
      case cluster::WatchEvent::Kind::kDeleted:
        lines_.push_back("deleted " + key);
        values_.erase(key);
        break;
      case cluster::WatchEvent::Kind::kInitialDone:
        lines_.push_back("done");
        break;
      case cluster::WatchEvent::Kind::kGap:
        lines_.push_back("gap");
        break;
    }
    changed_.notify_all();
  }

  bool AwaitThat(const std::function<bool()>& holds) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, std::chrono::seconds(30), holds);
  }

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<std::string> lines_;
  std::map<std::string, std::string> values_;
  std::map<std::string, uint64_t> revisions_;
  bool revisions_never_fell_ = true;
};

}  // namespace quern::testing

#endif  // QUERN_TESTING_CONTROL_PLANE_CALLS_H_
