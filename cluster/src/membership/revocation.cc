#include "membership/revocation.h"

#include <utility>

#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster::internal {
namespace {

constexpr int kRevokeAttemptsMax = 3;

// One attempt to revoke a lease. Callbacks carry copies of it.
struct Revocation {
  void Read() const {
    context->records.Get(
        Table::kLease, context->LeaseKey(holder.process_id), context->options.record_timeout,
        context->Posted([self = *this](const StatusOr<Record>& read) { self.OnRead(read); }));
  }

  void OnRead(const StatusOr<Record>& read) const {
    if (absl::IsNotFound(read.status())) return done(absl::OkStatus());
    if (!read.ok()) return Again(std::string(read.status().message()));
    v1::Lease lease;
    if (!lease.ParseFromString(read->value) || lease.lease_id() != holder.lease_id) {
      return Again("the record is not the lease that the view names");
    }
    if (lease.state() != v1::Lease::STATE_LIVE) return done(absl::OkStatus());
    lease.set_counter(lease.counter() + 1);
    lease.set_nonce(context->Nonce());
    lease.set_state(v1::Lease::STATE_REVOKED);
    lease.set_evicted_by(context->options.self.node_id);
    lease.set_evidence(why);
    context->Write(context->records, Table::kLease, context->LeaseKey(holder.process_id),
                   lease.SerializeAsString(), read->revision, context->options.record_timeout,
                   [self = *this](const CasResult& result) { self.OnWritten(result); });
  }

  void OnWritten(const CasResult& result) const {
    if (result.outcome != CasOutcome::kApplied) return Again(result.detail);
    context->logger.Log(LogLevel::kWarn, "the lease of a member is revoked",
                        {{"node", holder.node_id}, {"why", why}});
    done(absl::OkStatus());
  }

  void Again(const std::string& trouble) const {
    Revocation next = *this;
    if (++next.attempts < kRevokeAttemptsMax) return next.Read();
    done(absl::UnavailableError("revoke the lease of " + holder.node_id + ": " + trouble));
  }

  MembershipContext* context;
  Member holder;
  std::string why;
  std::function<void(Status)> done;
  int attempts = 0;
};

}  // namespace

void RevokeLease(MembershipContext& context, const Member& holder, const std::string& why,
                 std::function<void(Status)> done) {
  Revocation{&context, holder, why, std::move(done)}.Read();
}

}  // namespace quern::cluster::internal
