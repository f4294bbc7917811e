// The letters and routes with which producers, outboxes and work pools use Parking. Thread-safe.

#ifndef QUERN_DURABLE_SRC_DELIVERY_PARKED_H_
#define QUERN_DURABLE_SRC_DELIVERY_PARKED_H_

#include <functional>
#include <string>

#include "delivery/send_window.h"
#include "quern/channel/internal/parking.h"
#include "quern/delivery/internal/producer_core.h"
#include "quern/delivery/internal/work_pool_core.h"

namespace quern::delivery {

// Parks a message of a SendWindow. `letter` has the fields that the message lacks.
void ParkMessage(System& system, durable::ParkedLetter letter, Overdue message,
                 const durable::Route::Done& done);

// Sends a batch to the consumer of a letter.
using AskConsumer = std::function<void(const durable::ParkedLetter& letter, Parcel parcel,
                                       Duration timeout, ConsumerLink::Done done)>;

// Returns a route for the letters of ParkMessage(). Each is a stream of its own: the consumer's mark
// has passed its former number, and a replay that is repeated is a duplicate.
durable::Route BatchRoute(std::string name, AskConsumer ask);

// Parks the jobs of one work pool. A pool without a name is known by its workers, so that a job never
// returns to another pool with the same type of jobs.
class JobParker {
 public:
  JobParker(const WorkPoolOptions& options, std::string label, JobType type);

  // Lets replays use the worker while the result is held. Returns null if the pool does not park.
  durable::RoutePtr Offer(System& system, const AnyWorker& worker) const;

  void Park(System& system, const AnyJob& job, const AnyWorker& worker, int tries,
            const Status& why, const durable::Route::Done& done) const;

 private:
  std::string RouteTo(const AnyWorker& worker) const;

  const bool parks_;
  const std::string name_;
  const std::string label_;
  const JobType type_;
};

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_PARKED_H_
