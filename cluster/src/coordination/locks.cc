#include "quern/locks.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>

#include "coordination/lock_calls.h"

namespace quern {
namespace {

using cluster::About;
using cluster::AcquireLock;
using cluster::LockName;

Status NoGrant() { return absl::FailedPreconditionError("the guard holds no lock"); }

LockName NameOf(const std::string& name, LockScope scope) { return {.text = name, .scope = scope}; }

StatusOr<LockGuard> AcquirePermits(System& system, cluster::LockRequest::Terms terms, int permits,
                                   int capacity, const LockOptions& options) {
  if (permits < 1 || permits > capacity) {
    return About("acquire", terms.name,
                 absl::InvalidArgumentError(absl::StrCat(
                     permits, " of ", capacity, " permits; ask for at least 1 and at most all")));
  }
  terms.permits = static_cast<uint32_t>(permits);
  terms.capacity = static_cast<uint32_t>(capacity);
  return AcquireLock(system, std::move(terms), options);
}

}  // namespace

// ---- LockGuard

LockGuard::LockGuard(std::shared_ptr<cluster::LockRequest> request)
    : request_(std::move(request)) {}

LockGuard::~LockGuard() {
  if (request_ != nullptr) request_->Withdraw();
}

LockGuard& LockGuard::operator=(LockGuard&& other) noexcept {
  const LockGuard former(std::exchange(request_, std::exchange(other.request_, nullptr)));
  return *this;
}

FencingToken LockGuard::token() const { return request_ ? request_->token() : FencingToken(); }

Status LockGuard::status() const {
  return request_ ? About("", request_->terms().name, request_->status()) : NoGrant();
}

std::stop_token LockGuard::lost() const {
  if (request_ != nullptr) return request_->lost();
  std::stop_source ended;
  ended.request_stop();
  return ended.get_token();
}

Status LockGuard::HoldFor(Duration duration) const {
  return request_ ? About("", request_->terms().name, request_->HoldFor(duration)) : NoGrant();
}

Status LockGuard::Release(Duration timeout) {
  if (request_ == nullptr) return absl::OkStatus();
  request_->Withdraw();
  return About("release", request_->terms().name, request_->AwaitRemoval(timeout));
}

// ---- ClusterLock

StatusOr<LockGuard> ClusterLock::Acquire(const LockOptions& options) const {
  return AcquireLock(*system_, {.name = NameOf(name_, scope_)}, options);
}

StatusOr<LockGuard> ClusterLock::TryAcquire(const LockOptions& options) const {
  return AcquireLock(*system_, {.name = NameOf(name_, scope_), .queues = false}, options);
}

StatusOr<LockGuard> ClusterLock::AcquireShared(const LockOptions& options) const {
  return AcquireLock(*system_, {.name = NameOf(name_, scope_), .permits = 1}, options);
}

StatusOr<LockGuard> ClusterLock::TryAcquireShared(const LockOptions& options) const {
  return AcquireLock(*system_, {.name = NameOf(name_, scope_), .permits = 1, .queues = false},
                     options);
}

StatusOr<LockInfo> ClusterLock::Query(Duration timeout) const {
  auto state = cluster::ReadLock(NameOf(name_, scope_), cluster::PatienceOf(*system_, timeout));
  if (!state.ok()) return state.status();
  return std::move(state->info);
}

Status ClusterLock::Admit(FenceGate& gate, const FencingToken& token, Duration timeout) const {
  if (token.revision == 0 || token <= gate.highest) return gate.Admit(token);
  const auto state = cluster::ReadLock(
      NameOf(name_, scope_), cluster::PatienceOf(*system_, timeout), /*needs_record=*/true);
  if (!state.ok()) return state.status();
  const std::vector<LockHolder>& holders = state->info.holders;
  if (std::ranges::find(holders, token, &LockHolder::token) != holders.end()) {
    return gate.Admit(token);
  }
  const std::string what = "the token " + token.ToString();
  return About("check", NameOf(name_, scope_),
               token > state->newest
                   ? absl::FailedPreconditionError(what + " has not been granted")
                   : WithReason(absl::AbortedError(what + " belongs to no present holder"),
                                Reason::kStaleEpoch));
}

// ---- ClusterSemaphore

StatusOr<LockGuard> ClusterSemaphore::Acquire(int permits, const LockOptions& options) const {
  return AcquirePermits(*system_, {.name = NameOf(name_, scope_)}, permits, capacity_, options);
}

StatusOr<LockGuard> ClusterSemaphore::TryAcquire(int permits, const LockOptions& options) const {
  return AcquirePermits(*system_, {.name = NameOf(name_, scope_), .queues = false}, permits,
                        capacity_, options);
}

StatusOr<LockInfo> ClusterSemaphore::Query(Duration timeout) const {
  return ClusterLock(*system_, name_, scope_).Query(timeout);
}

}  // namespace quern
