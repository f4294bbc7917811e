// The LaneLoops that one worker has used. The worker writes their postponed messages, and waits for
// their sockets when it is idle. It forgets a loop when another worker takes that over, or when a wait
// brings nothing; then it sleeps on its futex again.
//
// One epoll_wait() for all idle workers would let the kernel choose the reader. But only a signal
// could then wake a certain worker, and a suspended handler cannot change its worker.
//
// Owner only, except Wake().

#ifndef QUERN_REMOTING_SRC_LANES_WORKER_SOCKETS_H_
#define QUERN_REMOTING_SRC_LANES_WORKER_SOCKETS_H_

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "lanes/lane_loop.h"
#include "lanes/socket_poller.h"
#include "quern/runtime/internal/worker_io.h"

namespace quern::remoting {

class WorkerSockets final : public quern::internal::WorkerIo {
 public:
  // Returns the object of the calling worker, and creates it if necessary. Null on other threads, and
  // if no descriptor is available.
  static WorkerSockets* OfThread();

  explicit WorkerSockets(std::shared_ptr<SocketPoller> poller) : poller_(std::move(poller)) {}
  ~WorkerSockets() override;
  WorkerSockets(const WorkerSockets&) = delete;
  WorkerSockets& operator=(const WorkerSockets&) = delete;

  void OnSent(LaneLoop& loop);

  bool Flush(bool others_idle) override;
  void Wait(std::optional<Duration> timeout) override;
  void Wake() override { poller_->Wake(); }
  void Read() override;
  void Serve(bool others_idle) override;

 private:
  struct Visited {
    std::shared_ptr<LaneLoop> loop;
    bool has_sent = true;   // since the last visit
    bool unwritten = true;  // the messages may still be in the outbox
    bool is_next = false;   // LaneWatch::Wait::kNext
    bool to_read = false;
    int empty_reads = 0;  // in a row, between turns
  };

  void WriteAll();
  void WaitForDescriptors(std::optional<Duration> timeout);
  LaneWatch::Visit VisitOf(Visited& visited, Time now) const;

  const std::shared_ptr<SocketPoller> poller_;
  std::vector<Visited> loops_;
  std::vector<pollfd> descriptors_;
  ReadySockets ready_;  // of the only loop, if the spin has found some
  bool others_idle_ = false;
  Time served_at_{};
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_LANES_WORKER_SOCKETS_H_
