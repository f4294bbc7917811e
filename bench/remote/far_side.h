// The other process of the remote workloads: a cluster with actors that count and answer. This
// process is a client or a member of that cluster, with actors of its own.
//
//   FarSide far(setup, shape);
//   Ref<SinkApi> sink = far.NewSink();
//
// Used by the main thread. A failure ends the program.

#ifndef QUERN_BENCH_REMOTE_FAR_SIDE_H_
#define QUERN_BENCH_REMOTE_FAR_SIDE_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "must.h"
#include "quern/bench/other_process.h"
#include "quern/cluster_client.h"
#include "quern/cluster_node.h"
#include "sink.h"
#include "workloads.h"

namespace quern::bench {

inline constexpr Duration kPatience = std::chrono::minutes(1);
inline constexpr int64_t kMib = 1 << 20;

class Broker;

class FarSide {
 public:
  FarSide(const Setup& setup, Shape shape);
  ~FarSide();

  // Spawns an actor in the other process. The nodes take turns.
  Ref<SinkApi> NewSink();
  std::vector<Ref<SinkApi>> NewSinks(int64_t count);

  Ref<SinkGrainApi> Grain() { return here().Grain<SinkGrainApi>("one"); }

  // Sends `bytes` through a new stream, and returns when the other process has counted them all.
  void Stream(int64_t bytes);

  // Times `work`, which returns its number of messages. The figures are the CPU time per message,
  // the I/O thread's share of it and the growth of resident memory, for each process.
  Outcome Measure(const std::function<int64_t()>& work);

  // Runs `work` twice. The figures are each process's allocations per message of the second run.
  Outcome MeasureAllocations(const std::function<int64_t()>& work);

  System& here() { return member_ != nullptr ? member_->system() : client_->system(); }
  int port() const;

 private:
  const int nodes_;
  const std::string key_file_;  // empty without TLS
  const std::unique_ptr<Broker> nats_;
  const OtherProcess process_;
  std::unique_ptr<ClusterNode> member_;
  std::unique_ptr<ClusterClient> client_;  // unless it is a member
  int sinks_ = 0;
  Ref<SinkApi> meter_;
};

}  // namespace quern::bench

#endif  // QUERN_BENCH_REMOTE_FAR_SIDE_H_
