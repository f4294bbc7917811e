// Renews this process's lease. Only the process itself renews the record, and only an evictor takes
// it away. A renewal counts from the moment it was sent, no matter when the answer arrives.
//
// A missing record does not mean eviction: the store expires records that have not changed for
// long, and it may have lost its last writes. The lease is then replaced under a new id. The view
// decides, because it names the id of the lease that counts. An evictor that took the old lease
// has no effect once the new id is in the view, and a member that was removed from the view cannot
// write a new id.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_LEASE_KEEPER_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_LEASE_KEEPER_H_

#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "membership/context.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster::internal {

class LeaseKeeper {
 public:
  // An attempt to renew the lease.
  struct Renewal {
    uint64_t nonce = 0;
    Time sent;
    uint64_t incarnation = 0;
    uint64_t lease_id = 0;
    uint64_t view_version = 0;
  };
  struct Callbacks {
    // Called when a renewal succeeded. The record is now at `revision`.
    std::function<void(const Renewal& renewal, uint64_t revision)> won;
    // Called when the lease is lost for good: evicted, or written by another process.
    std::function<void(const Status& why)> lost;
    // Writes this lease id into the view, then calls Replaced() or NotReplaced().
    std::function<void(uint64_t lease_id)> replace;
  };

  LeaseKeeper(MembershipContext& context, Callbacks callbacks)
      : context_(context), callbacks_(std::move(callbacks)) {}

  // Creates the record and starts to renew it.
  void Start();

  // Sets the incarnation that renewals carry. The next renewal is sent at once.
  void SetIncarnation(uint64_t incarnation);

  // Renews at once if the view has grown by an eighth since the last renewal, which names its version.
  // Until then evictors must assume a peer lease in the smaller view, where fewer are a majority.
  void OnView(const View& view);

  // Sets the members that later renewals name as unreachable.
  void SetUnreachable(std::vector<remoting::ProcessId> processes) {
    unreachable_ = std::move(processes);
  }

  // Reports that the view now names this lease.
  void Replaced(uint64_t lease_id);

  // Reports that the view could not be changed. The replacement is tried again later.
  void NotReplaced();

  // Stops renewing and marks the record closed. `done` may be called late or with an error if the
  // store does not answer; the lease then runs out.
  void Close(std::function<void(Status)> done);

  // Stops renewing.
  void Stop();

  // Returns why the last renewal failed, for logs.
  const std::string& trouble() const { return trouble_; }

 private:
  void Renew();
  void OnRenewed(const v1::Lease& record, const Renewal& renewal, const CasResult& result);
  void ReadBack();
  void OnRead(const StatusOr<Record>& read);
  void ContinueAt(uint64_t revision, const v1::Lease& record);
  void Won(const Renewal& renewal, uint64_t revision, const v1::Lease& record);
  void Lost(const std::string& why);
  void Missing(const std::string& what);
  void Replace();
  void Schedule(Duration delay);
  void Retry();

  MembershipContext& context_;
  const Callbacks callbacks_;
  bool running_ = false;
  bool in_flight_ = false;
  bool renew_again_ = false;  // the renewal in progress lacks the new incarnation or view
  uint64_t incarnation_ = 0;
  v1::Lease record_;       // as this process last wrote it
  uint64_t revision_ = 0;  // expected by the next renewal; 0: no record
  std::deque<Renewal> unanswered_;
  bool has_forgotten_ = false;  // older ones were dropped from unanswered_
  Time last_sent_;
  uint64_t sent_version_ = 0;    // of the view, in the last renewal that was sent
  Time last_won_ = Time::min();  // when the last successful renewal was sent
  uint64_t lease_id_ = 0;
  Time replace_began_;
  // Since then the view has named our lease id, but no renewal under that id has succeeded.
  // Time::min(): one has.
  Time unwritten_since_ = Time::min();
  std::string trouble_;
  std::vector<remoting::ProcessId> unreachable_;
  Executor::TimerId timer_ = 0;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_LEASE_KEEPER_H_
