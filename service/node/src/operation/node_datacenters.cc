#include "operation/node_datacenters.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <utility>

#include <absl/strings/escaping.h>

#include "options/environment.h"
#include "quern/cluster/wake_event.h"

namespace quern::internal {
namespace {

using Info = DatacenterMap::Info;

constexpr Duration kPollEvery = std::chrono::milliseconds(10);
constexpr Duration kChangeTimeout = std::chrono::seconds(10);
constexpr size_t kNameBytesShown = 255;

Status Tried(const char* verb, std::string_view name, const Status& status) {
  if (status.ok()) return status;
  const std::string shown = absl::Utf8SafeCHexEscape(std::string(name.substr(0, kNameBytesShown)));
  return Status(status.code(), verb + (" " + shown) + ": " + std::string(status.message()));
}

bool IsTransient(const Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
         absl::IsCancelled(status);
}

Time Within(Duration timeout) { return TimeAfter(SystemClock().Now(), timeout); }

}  // namespace

DatacenterMap NodeDatacenters::Map() const {
  DatacenterMap map;
  keeper_.WithDatacenter([&](datacenter::Node& node) { map = {node.Datacenters(), node.Homes()}; });
  std::ranges::sort(map.datacenters, {}, &Info::id);
  map.rule = rule_;
  return map;
}

Status NodeDatacenters::Poll(Time deadline,
                             const std::function<Status(const DatacenterMap&)>& look) const {
  if (!is_datacenter_) {
    return absl::FailedPreconditionError("this cluster is no datacenter; its nodes would need " +
                                         OptionName("datacenter"));
  }
  for (;; cluster::WakeEvent().Wait(kPollEvery)) {
    if (keeper_.leaving()) return absl::FailedPreconditionError("this node is stopping");
    const DatacenterMap map = Map();
    const bool evicted = map.datacenters.empty();
    Status status =
        evicted ? absl::UnavailableError("this node is no member at present") : look(map);
    if (!evicted && !absl::IsDeadlineExceeded(status)) return status;
    if (SystemClock().Now() >= deadline) return status;
  }
}

StatusOr<DatacenterMap> NodeDatacenters::AwaitMap(Time deadline) const {
  DatacenterMap known;
  const Status status = Poll(deadline, [&](const DatacenterMap& map) {
    known = map;
    return map.homes.empty() ? absl::DeadlineExceededError("this node knows no home yet")
                             : absl::OkStatus();
  });
  if (absl::IsDeadlineExceeded(status)) return absl::UnavailableError(status.message());
  if (!status.ok()) return status;
  return known;
}

// All changes are idempotent, so one is repeated after a timeout, and after an eviction has cancelled it.
Status NodeDatacenters::Change(std::string_view name, const Write& write) {
  // These belong to the write that is under way, which may end after this call, or never.
  std::shared_ptr<std::promise<Status>> answer;
  std::future<Status> outcome;
  bool has_written = false;
  const Status status = Poll(Within(kChangeTimeout), [&](const DatacenterMap& map) -> Status {
    const StatusOr<const Info*> info = map.Find(name);
    if (!info.ok()) return info.status();
    if (!outcome.valid()) {
      keeper_.WithDatacenter([&](datacenter::Node& node) {
        has_written = true;
        answer = std::make_shared<std::promise<Status>>();
        outcome = answer->get_future();
        write(*node.registry(), (*info)->id,
              [answer](Status written) { answer->set_value(std::move(written)); });
      });
    } else if (outcome.wait_for(Duration::zero()) == std::future_status::ready) {
      if (Status written = outcome.get(); !IsTransient(written)) return written;
    }
    return absl::DeadlineExceededError(
        "the global control plane has not confirmed the change; check that it is running");
  });
  const bool is_unknown = absl::IsUnavailable(status) && has_written;
  return is_unknown ? absl::DeadlineExceededError(status.message()) : status;
}

Status NodeDatacenters::WaitFor(const std::vector<std::string>& names, Duration timeout) const {
  const Time deadline = Within(timeout);
  for (const std::string& name : names) {
    const Status active = Poll(deadline, [&](const DatacenterMap& map) {
      const StatusOr<const Info*> info = map.Find(name);
      if (!info.ok()) return absl::DeadlineExceededError(info.status().message());
      const std::string why = map.WhyNotActive(**info);
      return why.empty() ? absl::OkStatus() : absl::DeadlineExceededError("it " + why);
    });
    if (!active.ok()) return Tried("wait for", name, active);
  }
  return absl::OkStatus();
}

Status NodeDatacenters::CheckAndDrain(std::string_view name,
                                      const DatacenterDrainOptions& options) {
  const StatusOr<DatacenterMap> map = AwaitMap(Within(std::max(options.timeout, kChangeTimeout)));
  if (!map.ok()) return map.status();
  const StatusOr<const Info*> from = map->Find(name);
  if (!from.ok()) return from.status();
  const StatusOr<const Info*> to =
      options.to.empty() ? StatusOr<const Info*>(nullptr) : map->Find(options.to);
  if (!to.ok()) return to.status();
  if (Status allowed = map->CheckDrain(**from, *to); !allowed.ok()) return allowed;
  // A repeated drain without a recipient keeps the one that it has.
  const std::string recipient = *to != nullptr     ? (*to)->id
                                : (*from)->drained ? (*from)->drain_to
                                                   : "";
  if (Status written = SetDrained(name, true, recipient); !written.ok()) return written;
  return (*from)->drained ? absl::OkStatus() : ConfirmDrain(**from, recipient);
}

Status NodeDatacenters::SetDrained(std::string_view name, bool drained, const std::string& to) {
  return Change(name, [&](datacenter::Registry& registry, const std::string& id, Done done) {
    registry.SetDrained(id, drained, to, std::move(done));
  });
}

// Each drain writes its own record before it refreshes the others. So of two simultaneous drains at
// least one sees the other, as in Dekker's algorithm.
Status NodeDatacenters::ConfirmDrain(const Info& from, const std::string& to) {
  const auto unconfirmed = [](const Status& why) {
    return absl::DeadlineExceededError(
        "it has begun, but see that another datacenter is still active: " +
        std::string(why.message()));
  };
  StatusOr<DatacenterMap> map = AwaitMap(Within(kChangeTimeout));
  if (!map.ok()) return unconfirmed(map.status());
  for (const Info& other : map->datacenters) {
    if (!map->WhyNotActive(other).empty() || (!to.empty() && other.id != to)) continue;
    const Status fresh = Change(other.id, &datacenter::Registry::Refresh);
    if (!fresh.ok()) return unconfirmed(fresh);
  }
  map = AwaitMap(Within(kChangeTimeout));
  if (!map.ok()) return unconfirmed(map.status());
  Status allowed = map->CheckDrain(from, map->Find(to).value_or(nullptr));
  if (allowed.ok()) return allowed;
  if (Status undone = SetDrained(from.id, false, ""); !undone.ok()) return unconfirmed(undone);
  return absl::FailedPreconditionError("it was undone after a simultaneous change: " +
                                       std::string(allowed.message()));
}

Status NodeDatacenters::BeginDrain(std::string_view name, const DatacenterDrainOptions& options) {
  return Tried("drain", name, CheckAndDrain(name, options));
}

Status NodeDatacenters::Drain(std::string_view name, const DatacenterDrainOptions& options) {
  const Time deadline = Within(options.timeout);
  if (Status begun = BeginDrain(name, options); !begun.ok()) return begun;
  const Status moved = AwaitHomes(name, deadline);
  return absl::IsUnavailable(moved) ? absl::DeadlineExceededError(moved.message()) : moved;
}

Status NodeDatacenters::WaitUntilDrained(std::string_view name, Duration timeout) const {
  return AwaitHomes(name, Within(timeout));
}

Status NodeDatacenters::AwaitHomes(std::string_view name, Time deadline) const {
  const auto look = [&](const DatacenterMap& map) -> Status {
    const StatusOr<const Info*> info = map.Find(name);
    if (!info.ok()) return info.status();
    if (!(*info)->drained) return absl::AbortedError("the drain has been ended, or has not begun");
    const std::string awaited = map.WhatDrainAwaits(**info);
    return awaited.empty() ? absl::OkStatus() : absl::DeadlineExceededError(awaited);
  };
  return Tried("drain", name, Poll(deadline, look));
}

Status NodeDatacenters::Undrain(std::string_view name) {
  return Tried("undrain", name, SetDrained(name, false, ""));
}

Status NodeDatacenters::SetLabels(std::string_view name, const std::vector<std::string>& labels) {
  const auto write = [labels](datacenter::Registry& registry, const std::string& id, Done done) {
    registry.SetLabels(id, labels, std::move(done));
  };
  return Tried("label", name, Change(name, write));
}

}  // namespace quern::internal
