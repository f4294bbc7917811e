#include "etcd_calls.h"

#include <utility>

#include <absl/strings/str_cat.h>

#include "etcd_limits.h"
#include "quern/runtime/check.h"

namespace quern::cluster {
namespace {

Status Closed() { return absl::CancelledError("the control plane is being destroyed"); }

}  // namespace

void EtcdCalls::Read(const etcd::v1::RangeRequest& request, Time deadline, Done done) {
  Add({.request = request.SerializeAsString(), .deadline = deadline, .done = std::move(done)});
}

void EtcdCalls::Write(const etcd::v1::TxnRequest& request, Time deadline, Done done) {
  Add({.writes = true,
       .request = request.SerializeAsString(),
       .deadline = deadline,
       .done = std::move(done)});
}

void EtcdCalls::Add(Call call) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  if (closed_) return call.done({EtcdError::kUnsent, Closed()});
  if (waiting_.size() >= kEtcdBacklogMax) {
    return call.done({EtcdError::kUnsent, absl::UnavailableError(absl::StrCat(
                                              kEtcdBacklogMax, " calls already wait for etcd"))});
  }
  const uint64_t id = ++last_id_;
  call.timer =
      executor_.PostAfter(call.deadline - SystemClock().Now(), [this, id] { GiveUp(id, false); });
  calls_.emplace(id, std::move(call));
  waiting_.insert(id);
  Pump();
}

void EtcdCalls::Pump() {
  while (!closed_ && link_.ready() && !waiting_.empty() &&
         calls_.size() - waiting_.size() < kEtcdInFlightMax) {
    const uint64_t id = waiting_.extract(waiting_.begin()).value();
    Call& call = calls_.at(id);
    ++call.attempts;
    call.stream = link_.Call(
        call.writes ? kEtcdTxn : kEtcdRange, call.request,
        [this, id](const GrpcEnd& end, std::string bytes) { OnAnswer(id, end, std::move(bytes)); });
  }
}

void EtcdCalls::OnAnswer(uint64_t id, const GrpcEnd& end, std::string response) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  Call& call = found->second;
  const EtcdError error = ErrorOf(end);
  if (error == EtcdError::kNone) return Finish(id, {.response = std::move(response)});
  const bool curable =
      end.unsent || error == EtcdError::kMemberUnfit || error == EtcdError::kToken ||
      (!call.writes && error == EtcdError::kOther && absl::IsUnavailable(end.status));
  if (!curable || call.attempts >= kEtcdAttemptsMax) {
    return Finish(id, {error, absl::UnavailableError(end.status.message())});
  }
  call.stream = 0;
  waiting_.insert(id);
  Pump();
}

void EtcdCalls::GiveUp(uint64_t id, bool closing) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  const int32_t stream = found->second.stream;
  const bool unsent = stream == 0 || link_.Cancel(stream);
  const EtcdError error = unsent ? EtcdError::kUnsent : EtcdError::kOther;
  if (closing) return Finish(id, {error, Closed()});
  if (!link_.ready() && unsent) {
    return Finish(id, {error, absl::UnavailableError("cannot reach etcd: " +
                                                     std::string(link_.trouble().message()))});
  }
  Finish(id,
         {error, absl::DeadlineExceededError("no answer in time from etcd at " + link_.address())});
}

void EtcdCalls::Finish(uint64_t id, EtcdAnswer answer) {
  const auto node = calls_.extract(id);
  waiting_.erase(id);
  executor_.Cancel(node.mapped().timer);
  Pump();
  node.mapped().done(std::move(answer));
}

void EtcdCalls::Close() {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  closed_ = true;
  while (!calls_.empty()) GiveUp(calls_.begin()->first, true);
}

}  // namespace quern::cluster
