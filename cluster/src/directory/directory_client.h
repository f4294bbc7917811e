// The caller's role: asks the owner of the partition where a grain is, and repeats that until it
// gets an answer or the deadline passes. During an outage of the control plane a dead owner stays in the
// view, so the hosts are asked as well whether the grain is active there.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_DIRECTORY_CLIENT_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_DIRECTORY_CLIENT_H_

#include <unordered_map>
#include <vector>

#include "directory/directory_core.h"

namespace quern::cluster::internal {

class DirectoryClient {
 public:
  explicit DirectoryClient(DirectoryCore& core) : core_(core) {}

  void Locate(const GrainId& id, const Epoch& stale, Time deadline,
              GrainDirectory::LocateDone done);
  // Asks the new owner for every search whose owner has changed.
  void OnView();
  // Answers all callers with `why`.
  void Close(const Status& why);

  size_t waiting() const { return waiting_; }

 private:
  struct Caller {
    Time deadline;
    GrainDirectory::LocateDone done;
    Executor::TimerId timer = 0;
  };
  struct Search {
    Epoch stale;
    std::vector<Caller> callers;
    remoting::ProcessId asking{};  // the member asked; zero while no request is in progress
    uint64_t attempt = 0;
    int64_t retries = 0;
    Time hosts_at = Time::min();  // when the hosts are asked next; Time::min(): not planned
    Status last = absl::UnavailableError("no owner known yet");
  };

  void Try(const GrainId& id);
  void OnReply(const GrainId& id, const StatusOr<v1::LocateReply>& reply);
  void AskHostsAfter(const GrainId& id, Search& search, Duration delay);
  void AskHost(const GrainId& id, const Member& host);
  void RetryLater(const GrainId& id, Search& search);
  void Finish(const GrainId& id, const StatusOr<Location>& result);
  void Expire(const GrainId& id);

  DirectoryCore& core_;
  std::unordered_map<GrainId, Search, GrainIdHash> searches_;
  size_t waiting_ = 0;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_DIRECTORY_CLIENT_H_
