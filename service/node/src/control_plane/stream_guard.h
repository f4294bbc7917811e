// The guard of the streams in which a node keeps durable queues and topics. For each stream, the control plane has a
// note with its marks, and with a loss that is not accepted (docs/internals/durable-work.md).
//
// Thread-safe, except for Stop(). Callbacks run on the executor.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_STREAM_GUARD_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_STREAM_GUARD_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/channel/internal/stream_witness.h"
#include "quern/cluster/store_guard.h"
#include "quern/support/scoped_executor.h"

namespace quern::internal {

// Stored. The fields are numbered by their order.
struct StreamNote {
  bool operator==(const StreamNote&) const = default;

  durable::StreamMarks marks() const { return {round, sequence, record, record_id, first, gaps}; }
  // Acts as StreamMarks::Add(). A later round has no loss.
  void Add(const durable::StreamMarks& other);

  uint64_t round = 0;
  uint64_t sequence = 0;
  std::string loss = {};
  uint64_t record = 0;
  uint64_t record_id = 0;
  uint64_t first = 0;
  uint64_t gaps = 0;
};

class StreamGuard final : public cluster::StoreGuard, public durable::StreamWitness {
 public:
  using Recalled = std::function<void(StatusOr<durable::StreamMarks>)>;

  // The references must live until Stop().
  struct Options {
    cluster::ControlPlane& plane;
    Executor& executor;
    std::string cluster;
    // That of the same control plane, or null. While it reports a loss, a note may be missing with its stream.
    std::shared_ptr<cluster::StoreGuard> plane_guard;
    bool accepts_losses = false;
    std::vector<std::string> accepted_losses = {};
    Logger& logger;
  };

  explicit StreamGuard(Options options);

  void Recall(std::string stream, Recalled done) override;
  void Note(const std::string& stream, const durable::StreamMarks& marks) override;
  void NoteLoss(std::string stream, uint64_t round, std::string sign) override;

  // Later calls get no answer. Executor only.
  void Stop() override { executor_->Stop(); }
  // Answers by what this node knows. Streams are checked when they are used.
  void Verify(Duration timeout, Done done) override;
  void AcceptLoss(Duration timeout, Accepted done) override;
  void AcceptLossById(std::string id, Duration timeout, Accepted done) override;
  void AcceptRestore(Duration timeout, Done done) override;
  void Flush(Duration timeout, Done done) override;
  void NoteWrite(cluster::CasOutcome /*outcome*/, bool /*creates*/) override {}
  void NoteVanished(uint64_t /*revision*/) override {}
  const std::string& name() const override { return name_; }
  cluster::StoreHealth health() const override;

 private:
  using Edit = std::function<void(StreamNote&)>;
  using IsMeant = std::function<bool(const std::string& loss)>;

  void Answer(const std::string& stream, const Recalled& done);
  void AcceptListed(IsMeant is_meant, Duration timeout, Accepted done);
  static Edit AcceptanceOf(std::string loss);

  void TakeMarks();
  void Merge(const std::string& stream, const StreamNote& note);
  void Read(const std::string& stream, std::function<void(const StatusOr<cluster::Record>&)> then);
  // Stores what this node knows of the stream, after `edit` unless that is null.
  void Write(const std::string& stream, const Edit& edit, const Done& done, int attempt = 1);
  void WriteAll(std::map<std::string, Edit> edits, const Done& done);
  void WriteUnstored(const Done& done);
  void WriteSoon();

  const Options options_;
  const std::string name_;
  const std::string prefix_;                                 // of the keys
  const std::shared_ptr<support::ScopedExecutor> executor_;  // shared with the plane's callbacks

  mutable absl::Mutex mutex_;
  std::map<std::string, durable::StreamMarks> reached_
      ABSL_GUARDED_BY(mutex_);  // not yet in `known_`
  std::map<std::string, std::string> losses_ ABSL_GUARDED_BY(mutex_);

  // Executor only.
  std::map<std::string, StreamNote> known_;
  std::set<std::string> unstored_;
  bool is_scheduled_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_STREAM_GUARD_H_
