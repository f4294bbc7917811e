#include "directory/directory_client.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "directory/located.h"
#include "quern/cluster/process_id.h"
#include "quern/runtime/activation_outcome.h"
#include "view/view_record.h"

namespace quern::cluster::internal {
namespace {

// During an outage: how long an owner has for its answer, and the pause before the hosts are asked again.
constexpr Duration kOwnerPatience = std::chrono::milliseconds(100);
constexpr Duration kAskHostsEvery = std::chrono::seconds(1);

// Returns true for errors that a retry cannot change. All others are retried until the deadline.
bool IsFinal(const Status& status) {
  return !absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status) &&
         !absl::IsAborted(status) && !absl::IsResourceExhausted(status) &&
         !absl::IsDataLoss(status);
}

}  // namespace

void DirectoryClient::Locate(const GrainId& id, const Epoch& stale, Time deadline,
                             GrainDirectory::LocateDone done) {
  if (waiting_ >= core_.options.locates_waiting_max) {
    const Status full = absl::ResourceExhaustedError(
        "locate " + id.ToString() + ": " + std::to_string(waiting_) + " locates wait already");
    core_.After(Duration::zero(), [done = std::move(done), full] { done(full); });
    return;
  }
  const auto [found, is_new] = searches_.try_emplace(id);
  Search& search = found->second;
  search.stale = std::max(search.stale, stale);
  search.callers.push_back({deadline, std::move(done)});
  ++waiting_;
  if (deadline != kNever) {
    search.callers.back().timer =
        core_.After(deadline - core_.clock.Now(), [this, id] { Expire(id); });
  }
  if (is_new) Try(id);
}

void DirectoryClient::Try(const GrainId& id) {
  Search& search = searches_.find(id)->second;
  const Member* owner =
      core_.view == nullptr ? nullptr : core_.map.Owner(PartitionOf(id, *core_.view));
  if (owner == nullptr) return RetryLater(id, search);
  if (core_.outage && search.hosts_at == Time::min()) AskHostsAfter(id, search, kOwnerPatience);
  search.asking = owner->process_id;
  v1::LocateRequest request;
  request.set_view_version(core_.version());
  ToProto(id, request.mutable_grain());
  request.set_reads_failure(true);  // for members of level 5
  if (!search.stale.IsZero()) ToProto(search.stale, request.mutable_stale_epoch());
  const uint64_t attempt = ++search.attempt;
  core_.Call<v1::LocateReply>(owner->peer(), std::move(request),
                              [this, id, attempt](const StatusOr<v1::LocateReply>& reply) {
                                const auto still = searches_.find(id);
                                if (still == searches_.end()) return;
                                if (still->second.attempt == attempt) OnReply(id, reply);
                              });
}

void DirectoryClient::OnReply(const GrainId& id, const StatusOr<v1::LocateReply>& reply) {
  Search& search = searches_.find(id)->second;
  // If the last member is leaving and refuses, there is no other member to ask. If several leave, each
  // would wait for the end of the others.
  const auto all_refuse = [&] {
    return absl::IsUnavailable(reply.status()) &&
           std::ranges::all_of(core_.view->members, &Member::departs);
  };
  const bool nowhere = core_.retired && (search.asking == core_.self || all_refuse());
  search.asking = {};
  if (!reply.ok()) {
    if (nowhere || IsFinal(reply.status())) return Finish(id, reply.status());
    search.last = reply.status();
    // ABORTED means that the member is not the owner. It may know a newer view.
    if (absl::IsAborted(search.last)) core_.port->FetchView(core_.version() + 1);
    return RetryLater(id, search);
  }
  if (reply->has_failure()) {
    const Status failure = FromProto(reply->failure());
    // The mark is only needed for codes that the directory itself uses.
    return Finish(id, IsFinal(failure) ? WithoutOutcomeMark(failure) : failure);
  }
  const StatusOr<remoting::ProcessId> process = ParseProcessId(reply->activation().process_id());
  if (!process.ok()) {
    search.last = process.status();
    return RetryLater(id, search);
  }
  // An owner that lags behind may name a host that is gone. A caller would notice that, but the
  // restoration of an eager grain would take it for done.
  if (reply->view_version() < core_.version() && core_.view->Find(*process) == nullptr) {
    search.last = absl::UnavailableError("its partition's owner has an older view");
    return RetryLater(id, search);
  }
  Finish(id, LocationIn(*reply, core_.self));
}

void DirectoryClient::AskHostsAfter(const GrainId& id, Search& search, Duration delay) {
  search.hosts_at = TimeAfter(core_.clock.Now(), delay);
  core_.After(delay, [this, id, due = search.hosts_at] {
    const auto still = searches_.find(id);
    if (still == searches_.end() || still->second.hosts_at != due) return;
    still->second.hosts_at = Time::min();
    if (!core_.outage) return;
    for (const Member& member : core_.view->members) {
      if (member.Hosts(id.kind)) AskHost(id, member);
    }
    AskHostsAfter(id, still->second, kAskHostsEvery);
  });
}

// The query places nothing, and the host checks the epoch of each message as usual.
void DirectoryClient::AskHost(const GrainId& id, const Member& host) {
  v1::ActivationQuery query;
  query.set_view_version(host.incarnation);  // it could not fetch a newer view
  ToProto(id, query.mutable_grain());
  core_.Call<v1::Redirect>(
      host.peer(), std::move(query),
      [this, id, peer = host.peer()](const StatusOr<v1::Redirect>& reply) {
        if (!reply.ok() || reply->activation().state() != v1::ACTIVATION_STATE_ACTIVE) return;
        if (!searches_.contains(id) || core_.view->Find(peer.process_id) == nullptr) return;
        Finish(id, Location{peer, FromProto(reply->activation().epoch()),
                            peer.process_id == core_.self});
      });
}

void DirectoryClient::RetryLater(const GrainId& id, Search& search) {
  search.asking = {};
  const uint64_t attempt = ++search.attempt;
  core_.After(core_.NextBackoff(&search.retries), [this, id, attempt] {
    const auto still = searches_.find(id);
    if (still != searches_.end() && still->second.attempt == attempt) Try(id);
  });
}

void DirectoryClient::Finish(const GrainId& id, const StatusOr<Location>& result) {
  auto node = searches_.extract(id);
  waiting_ -= node.mapped().callers.size();
  for (Caller& caller : node.mapped().callers) {
    core_.executor.Cancel(caller.timer);
    caller.done(result);
  }
}

void DirectoryClient::Expire(const GrainId& id) {
  const auto found = searches_.find(id);
  if (found == searches_.end()) return;
  Search& search = found->second;
  const Time now = core_.clock.Now();
  const std::vector<Caller> gone =
      TakeIf(&search.callers, [now](const Caller& caller) { return caller.deadline <= now; });
  waiting_ -= gone.size();
  const Status status =
      absl::UnavailableError("locate " + id.ToString() + ": not found by the deadline; last: " +
                             std::string(search.last.message()));
  if (search.callers.empty()) searches_.erase(found);
  for (const Caller& caller : gone) caller.done(status);
}

void DirectoryClient::OnView() {
  std::vector<GrainId> ids;
  for (const auto& [id, search] : searches_) {
    const Member* owner = core_.map.Owner(PartitionOf(id, *core_.view));
    if (owner != nullptr && owner->process_id != search.asking) ids.push_back(id);
  }
  for (const GrainId& id : ids) {
    searches_.find(id)->second.retries = 0;
    Try(id);
  }
}

void DirectoryClient::Close(const Status& why) {
  while (!searches_.empty()) Finish(GrainId(searches_.begin()->first), why);
}

}  // namespace quern::cluster::internal
