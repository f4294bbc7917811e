// The Broker is the state of a hub's topics behind one lock: its subscriptions, the members that
// subscribe, and the streams in both directions. A message enters all buffers and streams under that
// lock, so all subscribers get it or none does, and all see one order.
//
// Thread-safe. It does no I/O: the network calls it, and sends the packets that it returns.

#ifndef QUERN_CHANNEL_SRC_TOPIC_BROKER_H_
#define QUERN_CHANNEL_SRC_TOPIC_BROKER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "topic/datacenter_links.h"
#include "topic/foreign_order.h"
#include "topic/in_streams.h"
#include "topic/own_stream.h"
#include "topic/routes.h"
#include "topic/signals.h"
#include "topic/subscribers.h"

namespace quern::topic {

class Broker {
 public:
  Broker(channel::WaitContext context, channel::DecodeScope decode_scope)
      : context_(std::move(context)), subscribers_(*totals_, std::move(decode_scope)) {}

  const channel::WaitContext& context() const { return context_; }
  const std::shared_ptr<Totals>& totals() const { return totals_; }
  Signals& signals() { return *signals_; }

  // ---- For the hub. The contracts are those of Topics.

  // Returns the error that Publish() would return without a wait.
  Status Check(const Publication& publication);
  // With `always`, the message is published at the deadline, and is lost where it finds no room.
  StatusOr<Published> Publish(const Publication& publication, Duration timeout, bool always);
  Status Subscribe(std::unique_ptr<Subscription> subscription);
  Status AwaitSubscribers(std::string_view topic, std::string_view type, size_t count,
                          Duration timeout);
  Status Flush(Duration timeout, bool cancellable);
  TopicStats Stats();
  Duration ExportWait();
  void Stop();

  // ---- For the network. Calls with an old `attachment` do nothing.

  // Ends the present attachment, and returns the number of the next.
  uint64_t NextAttachment();
  void EndAttachment(uint64_t attachment);

  // Makes the messages of this hub identifiable. Only the first call has an effect.
  void ChooseOrigin(Random& random);
  void OnMember(uint64_t attachment, const gossip::Member& member, Random& random);
  // Takes a packet that is an ack or is valid. An answer is appended to `out`.
  void OnPacket(uint64_t attachment, const gossip::MemberId& from, channel::v1::TopicPacket& packet,
                std::vector<PacketTo>* out);

  struct Round {
    uint64_t attachment = 0;
    std::string node;         // the own name
    size_t packet_bytes = 0;  // the largest packet of the network
    bool first = false;       // of this attachment
    bool tick = false;        // kProbeInterval has passed
  };
  struct Work {
    std::vector<PacketTo> packets;
    std::optional<std::vector<Interest>> interests;  // set if they have to be announced
    bool busy = false;                               // a tick has to follow
    bool flushed = true;
  };
  Work Serve(const Round& round);

  // ---- For the bridge to other datacenters

  void OpenBridge(const internal::BridgeHost& host);
  void CloseBridge();
  void SetLayout(const internal::BridgeLayout& layout);
  // Returns the answers. ServeBridge() has to follow.
  DatacenterLinks::Packets OnBridgePacket(const std::string& datacenter, const std::string& from,
                                          channel::v1::BridgePacket& packet);

  struct BridgeWork {
    DatacenterLinks::Packets packets;
    bool busy = false;  // a tick has to follow
  };
  BridgeWork ServeBridge(bool tick);

 private:
  struct Listeners {
    const Audience<Subscribers::Group>& here;
    const Audience<Route>& elsewhere;
  };

  void Reap() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  Listeners Find(std::string_view topic, std::string_view type)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  Status Refusal(const Publication& publication, const Listeners& listeners) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  StatusOr<Published> TryPublish(Publication publication, bool force);
  bool DeliverInbound(const Publication& publication) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool Import(Publication publication) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  Route* ExporterOf(const Publication& publication) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  size_t Export(Publication publication, Route* exporter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::optional<std::vector<Interest>> TakeInterests(bool always)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void SumInterests() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Detach() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void InterruptSubscribers() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const channel::WaitContext context_;
  const std::shared_ptr<Signals> signals_ = std::make_shared<Signals>();
  const std::shared_ptr<Totals> totals_ = std::make_shared<Totals>();

  absl::Mutex mutex_;
  Subscribers subscribers_ ABSL_GUARDED_BY(mutex_);
  Routes routes_ ABSL_GUARDED_BY(mutex_);
  InStreams inbound_ ABSL_GUARDED_BY(mutex_);
  DatacenterLinks links_ ABSL_GUARDED_BY(mutex_);
  OwnStream imports_ ABSL_GUARDED_BY(mutex_);
  ForeignOrder foreign_order_ ABSL_GUARDED_BY(mutex_);
  std::string last_bridge_ ABSL_GUARDED_BY(mutex_);  // from which the last foreign message came
  uint64_t origin_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t announced_foreign_ ABSL_GUARDED_BY(mutex_) = 0;  // DatacenterLinks::foreign_version()
  uint64_t summed_interests_ ABSL_GUARDED_BY(mutex_) =
      0;  // the versions of subscribers_ and routes_
  uint64_t last_subscription_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t attachment_ ABSL_GUARDED_BY(mutex_) = 0;
  bool attached_ ABSL_GUARDED_BY(mutex_) = false;
  size_t value_bytes_max_ ABSL_GUARDED_BY(mutex_) = topic_limits::kValueBytesMax;
  uint64_t published_ ABSL_GUARDED_BY(mutex_) = 0;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_BROKER_H_
