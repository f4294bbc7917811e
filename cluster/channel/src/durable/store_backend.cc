#include "durable/store_backend.h"

#include <utility>

#include "durable/job_taker.h"
#include "durable/job_writer.h"
#include "quern/channel/internal/durable_checks.h"

namespace quern::durable {
namespace {

Status Refuse(const QueueSpec& queue, const char* why) {
  return Explain(absl::InvalidArgumentError(why), "durable queue", queue.name);
}

}  // namespace

Status StoreBackend::AddOutlet(const std::shared_ptr<channel::Outlet>& outlet) {
  const QueueSpec queue{.name = outlet->name(), .type = outlet->type_name()};
  const ReceiverChoice choice = outlet->options().choice;
  if (choice == ReceiverChoice::kByKey || choice == ReceiverChoice::kBroadcast) {
    return Refuse(queue, "its jobs go to any receiver that is free; use a durable topic instead");
  }
  return Start(queue, *outlet, std::make_shared<JobWriter>(tasks_.link(), queue, outlet, context_));
}

Status StoreBackend::AddInlet(const std::shared_ptr<channel::Inlet>& inlet) {
  const ReceiveOptions& options = inlet->options();
  // By default the taker counts the tries, and a copy has one delivery more (job_history.h).
  const QueueSpec queue{.name = inlet->name(),
                        .type = inlet->type_name(),
                        .visibility = options.visibility,
                        .tries_max = options.tries_max == kTriesAutomatic ? kDurableTriesDefault + 1
                                                                          : options.tries_max};
  if (options.prefetch == 0 || options.prefetch > durable_limits::kPrefetchMax) {
    return Refuse(queue, "prefetch is not between 1 and 1024");
  }
  if (options.retry_delay > durable_limits::kVisibilityMax) {
    return Refuse(queue, "retry_delay is longer than 24 h");
  }
  if (options.retry_delay < Duration::zero()) return Refuse(queue, "retry_delay is negative");
  if (options.extend_up_to < Duration::zero() && options.extend_up_to != kExtensionAutomatic) {
    return Refuse(queue, "extend_up_to is negative; for no limit use quern::Duration::max()");
  }
  return Start(queue, *inlet,
               std::make_shared<JobTaker>(tasks_.link(), queue, inlet, logger_, on_stalled_,
                                          has_quarantine_));
}

// The first call checks the options and the type, and shows that the store can be reached.
Status StoreBackend::Start(const QueueSpec& queue, channel::NetworkEnd& end,
                           const std::shared_ptr<StoreTask>& task) {
  const auto depth = tasks_.Call<StatusOr<QueueDepth>>([&](DurableStore& store, auto done) {
    store.Depth(queue, durable_limits::kCallTimeout, std::move(done));
  });
  if (!depth.ok()) return depth.status();
  end.Bind(task->Waker());
  return tasks_.Add(task);
}

}  // namespace quern::durable
