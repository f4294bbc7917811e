// A state store that is not a part of the control plane has a record of the cluster that uses it. A
// StoreUserWatch decides from that record whether a node may use the store (docs/internals/stores.md).
// It does no I/O. Owner only.

#ifndef QUERN_NODE_SRC_STATE_STORE_STORE_USER_H_
#define QUERN_NODE_SRC_STATE_STORE_STORE_USER_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "quern/datacenter/internal/plane_epochs.h"
#include "quern/runtime/clock.h"

namespace quern::internal {

// Stored. The fields are numbered by their order, so new ones go to the end.
struct StoreUser {
  uint64_t store_id = 0;           // random; a dump of the database keeps it
  PlaneMark plane = {};            // no epoch in the store is of a later incarnation or era
  uint64_t renewal = 0;            // random, and new with each write
  Duration lease = {};             // the record is renewed several times within it
  bool released = true;            // the last node has left
  std::string node = {};           // the last writer, for people
  bool plane_is_embedded = false;  // so the store has all that lasts; older nodes leave it out
};

class StoreUserWatch {
 public:
  enum class Verdict : uint8_t {
    kOwn,    // this cluster is the user
    kFree,   // it may become the user, once its epochs are above those of the record
    kWait,   // the user may still run
    kTaken,  // another cluster runs on the store
  };

  // `plane` must have been read after `user`.
  Verdict Judge(const StoreUser& user, const PlaneMark& plane, Time now);

  // Begins the wait again. While the store is unavailable, its user cannot renew either.
  void OnStoreFailed() { foreign_.reset(); }

 private:
  struct Sight {
    uint64_t renewal = 0;
    Time since;
  };

  std::set<uint64_t> own_ids_;  // a recovery gives a control plane a new id
  std::optional<Sight> foreign_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_STORE_USER_H_
