// A BatchRunner runs batches of one cluster with the cheapest function that its database has. It notices when
// another process has begun to keep JSON or events there. Thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_BATCH_RUNNER_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_BATCH_RUNNER_H_

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "array.h"
#include "call.h"
#include "connection.h"
#include "known_records.h"
#include "locked_records.h"
#include "migrations.h"
#include "patch_bases.h"
#include "quern/runtime/random.h"

namespace quern::postgres {

// The error of a batch of kWriteAll quotes this text if one of its claims is stale.
inline constexpr char kStaleMember[] = "a grain of a transaction has a newer owner";

struct BatchResult {
  bool is_committed() const { return answer.outcome == Answer::Outcome::kCommitted; }

  Answer answer = {};
  std::vector<StatusOr<Row>> rows = {};  // one per call if it is committed
};

class BatchRunner {
 public:
  BatchRunner(std::string schema, std::string cluster, DatabaseFacts facts)
      : schema_(std::move(schema)), cluster_(std::move(cluster)), facts_(std::move(facts)) {}

  // Runs calls of one operation, as OrderBatch() leaves them. Blocks the thread.
  BatchResult Run(Connection& connection, const Calls& calls, Connection::Patience patience);

  // As LookForLocks(), for a batch that is about to run.
  StatusOr<std::vector<LockSight>> FindLocks(Connection& connection, const Calls& calls,
                                             Connection::Patience patience);

  // Must precede the first write with JSON or events. Fails as HistoryFacts::usable.
  Status UseHistory();
  // As PatchBases::Shorten().
  void Shorten(Call& call) { bases_.Shorten(call); }

  // Returns a number that rises before a claim is answered from a table that was emptied or replaced.
  uint64_t tables_seen() const { return tables_seen_; }
  const DatabaseFacts& facts() const { return facts_; }  // at the opening

 private:
  struct Batch {
    Connection& connection;
    const Calls& calls;
    Connection::Patience patience;
    bool is_atomic = false;  // a refused write rolls the statement back
  };

  Answer Invoke(const Batch& batch, const char* function, const Arguments& arguments);
  BatchResult Apply(const Batch& batch);
  BatchResult Claim(const Batch& batch);
  BatchResult Write(const Batch& batch);
  BatchResult WriteAll(const Batch& groups);
  BatchResult ReadRows(const Batch& batch);
  // Caches the records of the calls that have succeeded.
  void Note(const Batch& batch, const BatchResult& result, std::vector<KnownRecord> records);
  bool probes_history() const { return !has_history_ && facts_.history.usable.ok(); }

  const std::string schema_;
  const std::string cluster_;
  const DatabaseFacts facts_;
  const uint64_t seed_ = SystemRandom().Next();
  // Until a claim shows that the cluster has JSON or events, writes need not look at their tables.
  std::atomic<bool> has_history_ = false;
  std::atomic<uint64_t> table_file_ = 0;  // as the last claim has shown
  std::atomic<uint64_t> tables_seen_ = 0;
  KnownRecords known_;
  PatchBases bases_;
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_BATCH_RUNNER_H_
