#include "quern/testing/cas_workload.h"

#include <atomic>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include "quern/runtime/check.h"
#include "quern/runtime/random.h"
#include "quern/testing/control_plane_calls.h"

namespace quern::testing {
namespace {

using cluster::CasOutcome;
using Kind = CasOperation::Kind;

constexpr Duration kPatience = std::chrono::seconds(60);
constexpr Duration kPauseAfterFailure = std::chrono::milliseconds(5);
constexpr size_t kCallsAheadMax = 1000;

}  // namespace

class CasWorkload::Impl {
 public:
  Impl(const std::vector<cluster::ControlPlane*>& planes, CasWorkloadOptions options)
      : options_(std::move(options)), planes_(planes) {
    QUERN_CHECK(!planes.empty() && options_.records > 0);
    for (cluster::ControlPlane* const plane : planes) {
      for (int i = 0; i < options_.clients_per_plane; ++i) {
        clients_.emplace_back([this, plane, client = clients_.size()] { Compete(*plane, client); });
      }
    }
  }

  bool Await(CasOutcome outcome, size_t count) {
    std::unique_lock lock(mutex_);
    const size_t goal = writes_[outcome] + count;
    history_max_ = SIZE_MAX;
    changed_.notify_all();
    const bool reached =
        changed_.wait_for(lock, kPatience, [&] { return writes_[outcome] >= goal; });
    history_max_ = history_.size() + kCallsAheadMax;
    return reached;
  }

  void EndClients() {
    {
      const std::lock_guard lock(mutex_);
      stopping_ = true;
    }
    changed_.notify_all();
    for (std::thread& client : std::exchange(clients_, {})) client.join();
  }

  std::vector<CasOperation> Stop() {
    EndClients();
    ControlPlaneCalls calls(*planes_.front());
    for (int i = 0; i < options_.records; ++i)
      Perform(calls, {.key = Key(static_cast<uint64_t>(i))});
    return history_;
  }

 private:
  std::string Key(uint64_t number) const { return options_.prefix + "." + std::to_string(number); }

  bool Continues() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return stopping_ || history_.size() < history_max_; });
    return !stopping_;
  }

  void Compete(cluster::ControlPlane& plane, size_t client) {
    const std::unique_ptr<Random> random = SeededRandom(options_.seed * 1000 + client);
    ControlPlaneCalls calls(plane, options_.timeout);
    std::map<std::string, uint64_t> known;  // the last revision that this client saw; 0: missing
    for (uint64_t turn = 0; Continues(); ++turn) {
      const std::string key = Key(random->Below(static_cast<uint64_t>(options_.records)));
      if (random->Below(4) != 0) {
        const CasOperation read = Perform(calls, {.key = key});
        if (read.outcome == CasOutcome::kApplied) known[key] = read.revision;
      }
      const Kind kind = known[key] == 0         ? Kind::kCreate
                        : random->Below(5) == 0 ? Kind::kDelete
                                                : Kind::kUpdate;
      const CasOperation write =
          Perform(calls, {.kind = kind,
                          .key = key,
                          .value = std::to_string(client) + "-" + std::to_string(turn),
                          .expected = known[key]});
      if (write.outcome == CasOutcome::kApplied)
        known[key] = kind == Kind::kDelete ? 0 : write.revision;
    }
  }

  // Makes the call and records it, unless it is unsent.
  CasOperation Perform(ControlPlaneCalls& calls, CasOperation op) {
    op.began = ++counter_;
    if (op.kind == Kind::kGet) {
      const StatusOr<cluster::Record> read = calls.Get(op.key);
      if (read.ok()) std::tie(op.value, op.revision) = std::tie(read->value, read->revision);
      if (!read.ok() && !absl::IsNotFound(read.status())) op.outcome = CasOutcome::kUnsent;
    } else {
      const cluster::CasResult result = op.kind == Kind::kCreate ? calls.Create(op.key, op.value)
                                        : op.kind == Kind::kDelete
                                            ? calls.Delete(op.key, op.expected)
                                            : calls.Update(op.key, op.value, op.expected);
      op.outcome = result.outcome;
      op.revision = result.outcome == CasOutcome::kApplied ? result.revision : 0;
    }
    op.ended = ++counter_;
    std::unique_lock lock(mutex_);
    if (op.outcome == CasOutcome::kUnsent) {
      changed_.wait_for(lock, kPauseAfterFailure, [this] { return stopping_; });
      return op;
    }
    history_.push_back(op);
    if (op.kind != Kind::kGet) ++writes_[op.outcome];
    changed_.notify_all();
    return op;
  }

  const CasWorkloadOptions options_;
  const std::vector<cluster::ControlPlane*> planes_;
  std::atomic<uint64_t> counter_{0};
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<CasOperation> history_;
  size_t history_max_ = kCallsAheadMax;
  std::map<CasOutcome, size_t> writes_;
  bool stopping_ = false;
  std::vector<std::thread> clients_;
};

CasWorkload::CasWorkload(const std::vector<cluster::ControlPlane*>& planes,
                         CasWorkloadOptions options)
    : impl_(std::make_unique<Impl>(planes, std::move(options))) {}

CasWorkload::~CasWorkload() { impl_->EndClients(); }

bool CasWorkload::AwaitApplied(size_t count) { return impl_->Await(CasOutcome::kApplied, count); }
bool CasWorkload::AwaitUnknown(size_t count) { return impl_->Await(CasOutcome::kUnknown, count); }
std::vector<CasOperation> CasWorkload::Stop() { return impl_->Stop(); }

}  // namespace quern::testing
