// Changes the view record: reads, edits and compare-and-sets it, and repeats that until it
// succeeds. Changes are made one at a time, in order.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_VIEW_WRITER_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_VIEW_WRITER_H_

#include <deque>
#include <functional>
#include <vector>

#include "membership/view_tracker.h"

namespace quern::cluster::internal {

class ViewWriter {
 public:
  // Edits the known fields of `record`. Returns true to write it, false if it already is as wanted,
  // or an error to end the change. `written_before` is true if an earlier attempt of this change,
  // whose outcome was unknown, turned out to have been applied.
  using Edit = std::function<StatusOr<bool>(v1::View* record, bool written_before)>;
  using Done = std::function<void(Status)>;
  // `tracker` learns every view that is read or written.
  ViewWriter(MembershipContext& context, ViewTracker& tracker)
      : context_(context), tracker_(tracker) {}

  // Queues a change.
  //   UNAVAILABLE          Not done within `timeout`. It may still be applied.
  //   FAILED_PRECONDITION  The view in the store does not descend from ours.
  //   DATA_LOSS            For all of `timeout` the store had no view, or an older one.
  //   INVALID_ARGUMENT     The edited view could not be read again.
  //   RESOURCE_EXHAUSTED   The store never takes a view of that size.
  void Change(Duration timeout, Edit edit, Done done);

  // Change the entry of this process. ABORTED if the view does not have it any more.
  void SetOwnState(v1::MemberState state, Duration timeout, Done done, bool drained = false);
  void SetOwnLease(uint64_t lease_id, Done done);

  // Removes the entry of this process. OK if there is none.
  void RemoveSelf(Done done);

  // Ends all queued changes with `why`.
  void Reset(const Status& why);

 private:
  struct Pending {
    Edit edit;
    Done done;
    Time deadline;
    std::vector<uint64_t> unanswered;  // nonces of writes with an unknown outcome
    int attempts = 0;
  };

  void Read();
  void OnRead(const StatusOr<Record>& read);
  bool WrittenBefore(const v1::View& record) const;
  void Write(v1::View record, uint64_t revision);
  void OnWritten(const v1::View& record, const CasResult& result);
  void Again(const Status& why);
  void Finish(const Status& status);

  MembershipContext& context_;
  ViewTracker& tracker_;
  std::deque<Pending> queue_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_VIEW_WRITER_H_
