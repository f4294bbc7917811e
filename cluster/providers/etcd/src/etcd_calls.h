// The calls of a plane that have one answer. Each waits for the link and for its turn, is sent again
// if that is safe, and ends at its deadline. I/O thread only.

#ifndef QUERN_CLUSTER_SRC_ETCD_CALLS_H_
#define QUERN_CLUSTER_SRC_ETCD_CALLS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "etcd_link.h"

namespace quern::cluster {

struct EtcdAnswer {
  EtcdError error = EtcdError::kNone;
  // As ControlPlane::Get() has them: UNAVAILABLE, DEADLINE_EXCEEDED or CANCELLED.
  Status status = {};
  std::string response = {};
};

class EtcdCalls {
 public:
  using Done = std::function<void(EtcdAnswer)>;

  EtcdCalls(Executor& executor, EtcdLink& link) : executor_(executor), link_(link) {}

  // A read may be repeated after any failure, a write only if it has not run.
  void Read(const etcd::v1::RangeRequest& request, Time deadline, Done done);
  void Write(const etcd::v1::TxnRequest& request, Time deadline, Done done);

  // Sends the calls that wait. Call it when the link has become ready.
  void Pump();

  // Ends all calls, and later ones at once.
  void Close();

 private:
  struct Call {
    bool writes = false;
    std::string request;
    Time deadline;
    Done done;
    Executor::TimerId timer = 0;
    int32_t stream = 0;  // 0 while it waits
    int attempts = 0;
  };

  void Add(Call call);
  void OnAnswer(uint64_t id, const GrpcEnd& end, std::string response);
  // Ends a call that has no answer.
  void GiveUp(uint64_t id, bool closing);
  void Finish(uint64_t id, EtcdAnswer answer);

  Executor& executor_;
  EtcdLink& link_;
  std::map<uint64_t, Call> calls_;
  std::set<uint64_t> waiting_;  // the oldest first
  uint64_t last_id_ = 0;
  bool closed_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_ETCD_CALLS_H_
