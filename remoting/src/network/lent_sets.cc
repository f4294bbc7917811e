#include "network/lent_sets.h"

#include <algorithm>
#include <string>
#include <utility>

namespace quern::remoting {
namespace {

// The kernel shows 15 bytes of a thread's name.
std::string LaneThreadName(const std::string& node, size_t number) {
  const std::string end = "-lane" + std::to_string(number);
  return node.substr(0, 15 - end.size()) + end;
}

Status NoDescriptorForLanes() {
  return absl::ResourceExhaustedError(
      "cannot start the I/O threads, because no file descriptor is left (ulimit -n)");
}

}  // namespace

Status LentSets::Start(size_t count, LaneHandler* handler, const LaneSet::FlushOnExecutor& flush) {
  const size_t threads = std::min(count, static_cast<size_t>(home_.wire.io_threads));
  while (threads_.size() < threads) {
    std::unique_ptr<LaneThread> thread = LaneThread::New();
    if (thread == nullptr) return NoDescriptorForLanes();
    threads_.push_back(std::move(thread));
  }
  for (size_t i = 0; i < count; ++i) {
    if (!AddSet(*threads_[i % threads], handler, flush)) return NoDescriptorForLanes();
  }
  for (size_t i = 0; i < threads; ++i) {
    Status started = threads_[i]->Start(LaneThreadName(home_.local.identity.node_id, i),
                                        [handler] { return handler->OnLaneThread(); });
    if (!started.ok()) return started;
  }
  for (const std::unique_ptr<NetworkContext>& env : contexts_) home_.lent.push_back(env.get());
  return absl::OkStatus();
}

bool LentSets::AddSet(LaneThread& thread, LaneHandler* handler,
                      const LaneSet::FlushOnExecutor& flush) {
  const size_t index = sets_.size();
  const std::shared_ptr<LaneLoop> loop =
      thread.NewLoop(home_.wire.batching, [this, index] { return sets_[index]->Drain(); });
  if (loop == nullptr) return false;
  // NOLINTNEXTLINE(modernize-make-unique): it cannot be moved, and has no constructor
  std::unique_ptr<NetworkContext> env(new NetworkContext{.transport = nullptr,
                                                         .executor = home_.executor,
                                                         .clock = home_.clock,
                                                         .random = nullptr,
                                                         .handler = home_.handler,
                                                         .logger = home_.logger,
                                                         .connect_timeout = home_.connect_timeout,
                                                         .outbox = home_.outbox->NewSibling(loop),
                                                         .local = home_.local,
                                                         .budget = home_.budget,
                                                         .fence = home_.fence,
                                                         .loop = loop.get(),
                                                         .lock = &loop->lock(),
                                                         .lane_handler = handler,
                                                         .reader = index});
  env->local.buffers = env->outbox->buffers();
  sets_.push_back(std::make_unique<LaneSet>(*env, flush));
  contexts_.push_back(std::move(env));
  return true;
}

void LentSets::Drain() {
  for (const std::unique_ptr<LaneSet>& set : sets_) {
    const HolderIfAny lock(set->env().lock);
    set->Drain();
  }
  RunErrands();
}

void LentSets::RunErrands() {
  for (const std::unique_ptr<LaneSet>& set : sets_) set->RunErrands();
}

void LentSets::Stop() {
  for (const std::unique_ptr<LaneThread>& thread : threads_) thread->Stop();
}

}  // namespace quern::remoting
