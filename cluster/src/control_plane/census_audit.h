// One process's audits of a store: each reads the census and counts the states, and writes a loss, its
// acceptance or a higher count into the census.
//
// A count may come from a replica that lags. So a low one counts only if it includes a write that this
// process has just made, that of the probe: a record in Table::kState that exists for this purpose.
// The probe also proves that the table has gone back, if it gets a revision that a save has had before.
//
// Executor only. No callback runs after this object is destroyed.

#ifndef QUERN_CLUSTER_SRC_CONTROL_PLANE_CENSUS_AUDIT_H_
#define QUERN_CLUSTER_SRC_CONTROL_PLANE_CENSUS_AUDIT_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "census.h"
#include "creation_tally.h"
#include "quern/cluster/store_guard.h"
#include "quern/support/scoped_executor.h"

namespace quern::cluster::internal {

class CensusAudit {
 public:
  enum class Accepts : uint8_t { kNothing, kLoss, kRestore };

  struct Request {
    bool reads_census = true;  // false: the last read is recent enough
    bool counts_anew = false;  // also if the plane allows to reuse the last count
    bool stores_count = false;
    bool tests_writes = false;
    Accepts accepts = Accepts::kNothing;
    std::vector<std::string> accepted_ids = {};  // of losses that it accepts in any case
  };

  struct Result {
    // ABORTED: the store answers, but with stale records, or other processes write them.
    // RESOURCE_EXHAUSTED: the store is full. UNAVAILABLE: a call has failed for another reason.
    Status status = {};
    std::string accepted = {};      // the sign of the loss that this audit has accepted
    bool has_written = false;       // a write to Table::kState has succeeded
    bool has_stored_count = false;  // the census has a count that this audit has made, or more
  };

  // The references must outlive it, and the executor must be stopped before it is destroyed. `on_sign` is
  // called as soon as a loss shows, before it is written. known() has the loss if it is proven.
  CensusAudit(ControlPlane& plane, std::shared_ptr<support::ScopedExecutor> executor,
              const StoreGuardOptions& options, std::function<void()> on_sign);

  // Runs one audit; one at a time.
  void Run(const Request& request, std::function<void(const Result&)> done);

  // Takes proof of a loss, which the next audit writes into the census.
  void NoteLoss(const std::string& sign);

  // Takes the revision of an acknowledged save. A later acceptance or restore voids it.
  void NoteSaved(uint64_t revision) { saved_revision_ = std::max(saved_revision_, revision); }
  uint64_t saved_revision() const { return saved_revision_; }
  // Returns true if the census does not show that the table has reached that revision.
  bool has_unstored_revision() const { return saved_revision_ > known_.settled_revision(); }

  // Takes the revision of a write that has added a record to the count.
  void NoteCreated(uint64_t revision) { creations_.Add(revision); }

  // Returns the census with all that this process knows. It has no id before the first audit.
  const v1::StateCensus& known() const { return known_; }

 private:
  void Look();
  void Read(const std::string& key, std::function<void(const Record&)> take);
  void Count();
  void OnAnswer(const Status& status);
  bool ReadsCensus() const { return request_.reads_census || looks_ > 1; }
  // Returns the count without the records that are being deleted.
  uint64_t CountThatStays() const;
  uint64_t ReachedRevision() const { return std::max(saved_revision_, known_.settled_revision()); }
  void Adopt(const v1::StateCensus& census);
  void Judge();
  void OnFewRecords();
  void Accept();
  void StoreCount();
  void EndUnlessDisputed();
  void Probe();
  // `reached` is a revision that the table had before that write.
  void OnProbed(bool created, uint64_t reached, const CasResult& result);
  void Write(const v1::StateCensus& census, std::function<void(const CasResult&)> then);
  // Looks again, unless the store has not answered the write.
  void LookAfter(const CasResult& write);
  void End(Status status);

  ControlPlane& plane_;
  const std::shared_ptr<support::ScopedExecutor> executor_;  // shared with the plane's callbacks
  const StoreGuardOptions& options_;
  const std::function<void()> on_sign_;
  const std::string key_;  // of the census, and in Table::kState of the probe

  v1::StateCensus known_;
  bool has_adopted_ = false;  // until then, `known_` has only what a KnownCensus has
  uint64_t saved_revision_ = options_.known.revision;
  CreationTally creations_;
  CensusSight sight_;
  bool has_seen_probe_ = false;
  bool was_recreated_ = false;  // the plane's last report
  Time count_lasts_until_ = Time::min();
  std::optional<Duration> count_timeout_;  // once a count has succeeded
  int late_counts_ = 0;                    // before that

  // The present audit.
  Request request_;
  Result result_;
  std::function<void(const Result&)> done_;
  int looks_ = 0;
  uint64_t probed_at_ = 0;  // the revision of the probe's last write
  int low_counts_ = 0;      // that have included such a write

  // The present look.
  KnownCensus before_;  // as known when it began
  int unanswered_ = 0;
  Status failure_;
  std::optional<RecordCount> count_;  // empty if the plane was not asked, or cannot count
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_CONTROL_PLANE_CENSUS_AUDIT_H_
