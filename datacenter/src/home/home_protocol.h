// One node's part in the protocol by which homes fail over (docs/internals/datacenters.md). Every node is a
// member. It becomes a keeper, too, when the view says so. Executor only, except for Published().

#ifndef QUERN_DATACENTER_SRC_HOME_HOME_PROTOCOL_H_
#define QUERN_DATACENTER_SRC_HOME_HOME_PROTOCOL_H_

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "home/claims.h"
#include "home/home_context.h"
#include "home/home_keeper.h"
#include "home/home_member.h"
#include "quern/runtime/check.h"

namespace quern::datacenter {

class HomeProtocol {
 public:
  // Begins to ask for leases. Stop the context's executor before this object is destroyed.
  explicit HomeProtocol(HomeContext context) : context_(std::move(context)) {
    context_.table.Observe([this](const HomeInfo*, const HomeInfo&) {
      absl::MutexLock lock(&mutex_);
      published_ = context_.table.All();
    });
  }

  void OnView(const cluster::ViewInfo& view) {
    QUERN_DCHECK(context_.executor->IsCallerSerialized());
    context_.SetView(view);
    const bool keeps = std::ranges::count(context_.Keepers(), context_.self,
                                          &remoting::PeerAddress::process_id) > 0;
    if (keeps && keeper_ == nullptr) keeper_ = std::make_unique<HomeKeeper>(context_, evacuation_);
    if (keeper_ != nullptr) keeper_->OnView();
    member_.OnView();
  }

  // Follows a change of the registry, such as a drain.
  void OnDatacenters() {
    if (keeper_ != nullptr) keeper_->CheckSoon();
  }

  // Acts as Evacuation::Request().
  bool Evacuate(const HomeInfo& home) {
    QUERN_DCHECK(context_.executor->IsCallerSerialized());
    if (!evacuation_.Request(home)) return false;
    if (keeper_ != nullptr) keeper_->CheckSoon();
    return true;
  }

  // For a node that has left its cluster. If it was the last member, its homes can move at once.
  void OnLeft(const std::function<void()>& done) {
    QUERN_DCHECK(context_.executor->IsCallerSerialized());
    const bool was_last = std::ranges::all_of(context_.view.members, [this](const auto& member) {
      return member.address.process_id == context_.self;
    });
    if (!was_last) return done();
    // It was never a keeper if all members have left at the same time.
    if (keeper_ == nullptr) keeper_ = std::make_unique<HomeKeeper>(context_, evacuation_);
    keeper_->Close(done);
  }

  HomeContext& context() { return context_; }
  HomeTable& table() { return context_.table; }
  HomeMember& member() { return member_; }
  Claims& claims() { return claims_; }
  const Evacuation& evacuation() const { return evacuation_; }

  // Returns a copy of the table. Thread-safe.
  std::vector<HomeInfo> Published() const {
    absl::MutexLock lock(&mutex_);
    return published_;
  }

 private:
  HomeContext context_;
  HomeMember member_{context_};
  Claims claims_{context_};
  Evacuation evacuation_{context_};
  std::unique_ptr<HomeKeeper> keeper_;

  mutable absl::Mutex mutex_;
  std::vector<HomeInfo> published_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_HOME_PROTOCOL_H_
