// The StoreBackend serves the ends of a hub that were opened with DeliveryMode::kDurable. Each channel
// is the queue of its name. It uses the ends as the network uses others (local/seam.h), but each of them
// stands alone: nothing passes between them within the process.
//
// Thread-safe. The hub holds no lock during these calls.

#ifndef QUERN_CHANNEL_SRC_DURABLE_STORE_BACKEND_H_
#define QUERN_CHANNEL_SRC_DURABLE_STORE_BACKEND_H_

#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "durable/store_task.h"
#include "local/seam.h"
#include "quern/channel/durable_store.h"
#include "quern/runtime/logger.h"
#include "wait/parker.h"

namespace quern::durable {

// The types of HubHooks::on_stalled and has_quarantine.
using OnStalled = std::function<void(std::string_view queue, Duration lasting)>;
using HasQuarantine = std::function<bool()>;

class StoreBackend {
 public:
  StoreBackend(std::shared_ptr<DurableStore> store, const channel::WaitContext& context,
               Logger& logger, OnStalled on_stalled, HasQuarantine has_quarantine)
      : context_(context),
        logger_(logger),
        on_stalled_(std::move(on_stalled)),
        has_quarantine_(std::move(has_quarantine)),
        tasks_(std::move(store), context) {}

  // These run within Channels::Send() and Receive(), which return their errors. An outlet arrives with
  // SetReceivers(1) already called.
  Status AddOutlet(const std::shared_ptr<channel::Outlet>& outlet);
  Status AddInlet(const std::shared_ptr<channel::Inlet>& inlet);

  // Finishes or gives back all values that it has taken, and drops its ends. Called once.
  void Stop() { tasks_.Stop(); }

 private:
  Status Start(const QueueSpec& queue, channel::NetworkEnd& end,
               const std::shared_ptr<StoreTask>& task);

  const channel::WaitContext context_;
  Logger& logger_;
  const OnStalled on_stalled_;
  const HasQuarantine has_quarantine_;
  StoreTasks tasks_;
};

}  // namespace quern::durable

#endif  // QUERN_CHANNEL_SRC_DURABLE_STORE_BACKEND_H_
