// Clients that compete for a few records of a control plane and record their history, while the
// test injects faults.
//
//   quern::testing::CasWorkload workload({&first, &second});
//   workload.AwaitApplied(100);
//   Interrupt();
//   workload.AwaitApplied(100);
//   quern::Status verdict = quern::testing::CheckLinearizable(workload.Stop());
//
// Each client is a thread. It reads a record, then creates, updates or deletes it, at times with an
// old revision. For a single thread; the planes must outlive it.

#ifndef QUERN_TESTING_CAS_WORKLOAD_H_
#define QUERN_TESTING_CAS_WORKLOAD_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/testing/linearizability.h"

namespace quern::testing {

struct CasWorkloadOptions {
  int clients_per_plane = 3;
  // The records are <prefix>.0, <prefix>.1 and so on in Table::kControl. They must not exist yet.
  std::string prefix = "workload";
  int records = 3;
  Duration timeout = std::chrono::milliseconds(250);  // of each call
  uint64_t seed = 1;
};

class CasWorkload {
 public:
  // Starts the clients.
  explicit CasWorkload(const std::vector<cluster::ControlPlane*>& planes,
                       CasWorkloadOptions options = {});
  ~CasWorkload();
  CasWorkload(const CasWorkload&) = delete;
  CasWorkload& operator=(const CasWorkload&) = delete;

  // Wait until `count` more writes have been applied, or have had an unknown outcome. Return false
  // after 60 seconds. Once a wait is over, the clients make a thousand more calls at most, and
  // continue with the next wait. So the history stays short on a fast store.
  bool AwaitApplied(size_t count);
  bool AwaitUnknown(size_t count);

  // Ends the clients, reads each record once more, and returns the history.
  std::vector<CasOperation> Stop();

 private:
  class Impl;

  const std::unique_ptr<Impl> impl_;
};

}  // namespace quern::testing

#endif  // QUERN_TESTING_CAS_WORKLOAD_H_
