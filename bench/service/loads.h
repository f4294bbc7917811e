// The loads of the benchmark. Each makes one run, checks its result, and prints its figures as a line of
// JSON. For the main thread.

#ifndef QUERN_BENCH_SERVICE_LOADS_H_
#define QUERN_BENCH_SERVICE_LOADS_H_

#include <chrono>
#include <string>

#include "database.h"

namespace quern::bench {

inline constexpr int kCallers = 64;
inline constexpr Duration kPollEvery = std::chrono::milliseconds(5);
inline constexpr Duration kCallTimeout = std::chrono::minutes(1);

struct Trial {
  Database* database = nullptr;
  std::string folder;
  int nodes = 1;
  int size = 0;
  Duration length = {};
};

// Order two of `size` products, and wait until the order is paid.
void CheckoutFromCpp(const Trial& trial);
void CheckoutThroughHttp(const Trial& trial);
void CheckoutInSql(const Trial& trial);
void CheckoutInTransaction(const Trial& trial);

// Change one of `size` accounts, or two in a transaction.
void SingleSaves(const Trial& trial);
void Transfers(const Trial& trial);
void TransfersInSql(const Trial& trial);

// Watches a node while `size` workflows sleep in PostgreSQL.
void SleepingWorkflows(const Trial& trial);
// Runs short workflows alone, and then beside `size` whose provider hangs.
void WorkflowsBesideHangingOnes(const Trial& trial);
// Runs an All() of a tenth of `size` steps, and then one of `size`.
void WideWorkflows(const Trial& trial);
// `size` callers fetch from a service that answers after 100 ms.
void SlowFetches(const Trial& trial);

// Calls `size` grains through HTTP with an idempotency key; with 0, a new grain each time. The grain
// records an event and sends one message through its outbox.
void DurableCalls(const Trial& trial);

// Makes `size` calls with an idempotency key to one grain, however long they take.
void ManyKeys(const Trial& trial);
// Changes one number in a state with `size` entries.
void LargeState(const Trial& trial);
// Changes one of the `size` entries of a StoredMap.
void LargeMap(const Trial& trial);

// Reads pages of an indexed query among 10,000 grains, and then among `size`.
void IndexedPages(const Trial& trial);

}  // namespace quern::bench

#endif  // QUERN_BENCH_SERVICE_LOADS_H_
