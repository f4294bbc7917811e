// Encodes the calls of a WaitingLine beside the executor, once their grain has turned out to be on
// another node. The executor renews the lease, so it must not wait for a user's codec.
//
// Thread-safe; hold the lock of the line.

#ifndef QUERN_CLUSTER_SRC_NODE_LINE_ENCODER_H_
#define QUERN_CLUSTER_SRC_NODE_LINE_ENCODER_H_

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include <absl/synchronization/mutex.h>

#include "calls/outgoing_message.h"
#include "calls/waiting_line.h"
#include "quern/remoting/internal/worker_lanes.h"

namespace quern::cluster {

class LineEncoder {
 public:
  explicit LineEncoder(remoting::Network& network) : network_(network) {}

  // Returns true if the line is encoding from now on. Then `done` follows on another thread, unless
  // Stop() comes first. A simulated node has no such thread, and encodes while it sends.
  bool Begin(WaitingLine& line, std::function<void()> done) {
    std::function<void()> encode = Take(line, std::move(done));
    line.SetEncoding(encode && remoting::RunBesideExecutor(network_, std::move(encode)));
    return line.is_encoding();
  }

  // Returns the work of Begin(), or null if there is none. The caller runs it without the lock of the line.
  std::function<void()> Take(WaitingLine& line, std::function<void()> done) {
    std::vector<GrainCallPtr> calls = line.TakeForEncoding();
    if (calls.empty()) return nullptr;
    line.SetEncoding(true);
    return [gate = gate_, calls = std::move(calls), done = std::move(done)] {
      const absl::ReaderMutexLock lock(&gate->mutex);
      if (gate->stopped) return;
      for (const GrainCallPtr& call : calls) EncodeInAdvance(call->message);
      done();
    };
  }

  // Waits for the present encodings. Afterwards no other thread uses a call.
  void Stop() {
    const absl::MutexLock lock(&gate_->mutex);
    gate_->stopped = true;
  }

 private:
  struct Gate {
    absl::Mutex mutex;
    bool stopped = false;
  };

  remoting::Network& network_;
  const std::shared_ptr<Gate> gate_ = std::make_shared<Gate>();  // shared with the encodings
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_LINE_ENCODER_H_
