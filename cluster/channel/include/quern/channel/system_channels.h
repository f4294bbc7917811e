// SystemChannels is the hub behind System::Receive() and System::Send(). It has the clock and the
// logger of its System, stops with it, and appears in its metrics and dumps. A ClusterNode attaches
// it to the cluster. System::Service<SystemChannels>() returns it, for Stats() or Attach().
//
// Thread-safe.

#ifndef QUERN_CHANNEL_SYSTEM_CHANNELS_H_
#define QUERN_CHANNEL_SYSTEM_CHANNELS_H_

#include <memory>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/channel/hub.h"
#include "quern/runtime/system_service.h"

namespace quern {

class System;

class SystemChannels final : public SystemService, public Channels {
 public:
  // For System::Service().
  explicit SystemChannels(System& system);

  // Calls Channels::SetDurableStore(), and remembers the store. Messages are parked there, too.
  void SetDurableStore(const std::shared_ptr<DurableStore>& store);
  // Returns that store, for a DurableQueue<T>; null if there is none. A ClusterNode sets its own.
  std::shared_ptr<DurableStore> durable_store() const;

  // Lets actors finish the values of their Feeds (feed.h). The stop of the System does that itself; a
  // shutdown hook calls it if it must happen earlier. Idempotent. Blocks the thread.
  void FinishFeeds();
  // Replaces kFeedFinishTimeout. A ClusterNode passes its stop_handler_timeout if that is longer.
  void SetFeedFinishTimeout(Duration timeout);

  void Stop() override { Channels::Stop(); }
  void AddMetrics(MetricsSnapshot& snapshot) const override;
  void AddToDump(std::string& text) const override { text += Stats().ToString(); }
  void AddUnfinished(std::vector<internal::UnfinishedWork>& work) const override;

 private:
  System& system_;
  mutable absl::Mutex store_mutex_;
  std::weak_ptr<DurableStore> store_
      ABSL_GUARDED_BY(store_mutex_);  // the hub owns it, until it stops
};

}  // namespace quern

#endif  // QUERN_CHANNEL_SYSTEM_CHANNELS_H_
