// The state that the parts of a Membership share, and the protection against late callbacks.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_CONTEXT_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_CONTEXT_H_

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "control_plane/posted.h"
#include "quern/cluster/internal/typed_records.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/membership.h"
#include "quern/cluster/process_id.h"
#include "quern/runtime/check.h"
#include "quern/support/lifetime.h"

namespace quern::cluster::internal {

// The stages of an incarnation.
enum class Phase : uint8_t {
  kIdle,
  kLeasing,   // waits for the first successful renewal
  kEntering,  // adding itself to the view
  kEntered,   // in the view as joining; a renewal with the incarnation, then "active" follow
  kMember,
  kClosing,
  kOut,
};

struct MembershipContext {
  // Wraps `function` in a callback that any thread may call. It runs `function` on the executor,
  // unless the membership was destroyed before.
  template <typename Function>
  auto Posted(Function function) {
    return internal::Posted(executor, lifetime, std::move(function));
  }

  // Writes a record at the revision at which it was read; 0 creates it. `done` is posted as above.
  template <typename Done>
  void Write(ControlPlane& plane, Table table, const std::string& key, std::string value,
             uint64_t revision, Duration timeout, Done done) {
    WriteRecord(plane, table, key, std::move(value), revision, timeout, Posted(std::move(done)));
  }

  // Runs `closure` after `delay`, under the same conditions.
  Executor::TimerId After(Duration delay, std::function<void()> closure) {
    QUERN_DCHECK(executor.IsCallerSerialized());
    return executor.PostAfter(delay, lifetime.Guard(std::move(closure)));
  }

  // Returns the length by which a member's lease is judged: its own, or ours if it joined before
  // members announced a length.
  Duration LeaseLengthOf(const Member& member) const {
    return member.lease_length > Duration::zero() ? member.lease_length : options.lease.length;
  }

  // Returns the member in the latest known view, or nullptr.
  const Member* FindMember(const remoting::ProcessId& process) const {
    return view == nullptr ? nullptr : view->Find(process);
  }

  const remoting::ProcessId& self() const { return options.self.process_id; }
  std::string LeaseKey(const remoting::ProcessId& process) const {
    return keys.Key("lease", ToHex(process));
  }

  // Returns a random number other than zero.
  uint64_t Nonce() {
    uint64_t nonce = 0;
    while (nonce == 0) nonce = random.Next();
    return nonce;
  }

  MembershipOptions options;  // `self` changes with the join and with the view
  ControlPlane& records;
  ControlPlane& leases;
  Executor& executor;
  Clock& clock;
  Random& random;
  Logger& logger;
  MembershipPort* const port;
  const KeySpace keys{options.cluster_id, options.store.id};
  const std::string view_key = keys.Key("view", "main");
  ViewPtr view{};  // the latest known view; null before the first
  Phase phase = Phase::kIdle;
  support::Lifetime lifetime{};
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_CONTEXT_H_
