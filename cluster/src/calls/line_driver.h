// A LineDriver owns the WaitingLines of a GrainCaller. It has their grains located, flushes their old routes, and
// sends or fails their calls. Thread-safe, except as GrainCaller says.

#ifndef QUERN_CLUSTER_SRC_NODE_LINE_DRIVER_H_
#define QUERN_CLUSTER_SRC_NODE_LINE_DRIVER_H_

#include <functional>
#include <memory>

#include <absl/functional/function_ref.h>

#include "calls/call_sender.h"
#include "calls/caller_shards.h"
#include "calls/first_asks.h"
#include "calls/line_encoder.h"
#include "calls/line_flushes.h"
#include "calls/location_expiry.h"
#include "calls/lock_routes.h"
#include "calls/outside_hosts.h"
#include "calls/parked_lines.h"

namespace quern::cluster {

// Replies and timers hold weak pointers, because they may arrive after its end.
class LineDriver : public std::enable_shared_from_this<LineDriver> {
 public:
  using Shard = CallerShards::Shard;
  using Flushed = GrainCaller::Flushed;

  LineDriver(const GrainCaller::Options& options, Locator& locator, remoting::Network& network,
             NetworkPort* local, Executor& executor, Clock& clock);

  CallSender& sender() { return *sender_; }
  CallerShards& shards() { return shards_; }
  const FirstAsks& first_asks() const { return first_asks_; }

  // These three act as those of GrainCaller.
  void Flush(const GrainId& id, const Epoch& addressed, Flushed done);
  void FlushTellsOf(const GrainId& sender, const Epoch& epoch, std::function<void()> done,
                    GrainCaller::OnStuck on_stuck);
  void Stop();

  // Queues a call. The first call in the line has the grain located. It also revokes direct delivery
  // to the grain, so that later messages cannot overtake the line.
  // If `first` is set to that call, the caller must call ActivateOrLocate() without the lock.
  void Wait(Shard& shard, GrainCallPtr call, GrainCallPtr* first = nullptr)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(shard.mutex);
  void ActivateOrLocate(const GrainId& id, Time until);
  // Returns true if more searches run than the executor should have.
  bool IsCrowded() const { return parked_.Room() <= 0; }
  // Returns true if Wait() sends the message past the line.
  bool SkipsLine(const RemoteMessage& message) const { return lock_routes_.Takes(message); }

 private:
  void Later(Duration pause, std::function<void(LineDriver&)> work);
  void GetInLine(const GrainCallPtr& call);
  void SendToLockHolder(const GrainCallPtr& call);
  bool HasStopped(const GrainId& id);
  bool MayHaveLostItsHost(const WaitingLine& line) const;
  bool AwaitsHost(const GrainId& id, const Location& location, Time until);
  void SendLater(const GrainId& id);
  void LocateAfter(Duration pause, const GrainId& id, WaitingLine& line);
  void ResolveAfter(Duration pause, const GrainId& id);
  std::function<void(StatusOr<Location>)> OnLocated(const GrainId& id, Time until, bool is_attempt);
  void EncodeAndSend(const GrainId& id, const Location& location);
  void Resolve(const GrainId& id);
  void OnInspected(const GrainId& id, const StatusOr<Location>& found);
  void WithLine(const GrainId& id, absl::FunctionRef<void(WaitingLine&)> change,
                bool on_executor = true);
  void SendLine(const GrainId& id, WaitingLine& line);
  void OnNotLocated(const GrainId& id, const Status& why, Time until);

  const GrainCaller::Options options_;
  Locator& locator_;
  remoting::Network& network_;
  NetworkPort* const local_;
  Executor& executor_;
  Clock& clock_;
  // This object is their only lasting owner, so their callbacks cannot outlive it.
  const std::shared_ptr<CallSender> sender_;
  const std::shared_ptr<RouteFlusher> flusher_;
  LineEncoder encoder_{network_};
  LocationCache& locations_ = sender_->locations();
  LocationExpiry expiry_{locations_, [this](Duration pause, const auto& work) {
                           Later(pause, [work](LineDriver&) { work(); });
                         }};
  const std::shared_ptr<OutsideHosts> outside_ =
      std::make_shared<OutsideHosts>(OutsideHosts::Parts{locator_, network_, clock_, locations_});
  const LockRoutes lock_routes_{
      {options_.inspect, *sender_, clock_, [this](const GrainCallPtr& call) { GetInLine(call); }}};
  const LineFlushes flushes_{
      {locator_, locations_, *flusher_,
       [this](const auto& work) { Later(Duration::zero(), [work](LineDriver&) { work(); }); },
       [this](const GrainId& id, const Epoch& route, const Location& reached) {
         WithLine(id, [&](WaitingLine& line) {
           line.OnFlushed(route, reached);
           if (line.is_paused() || (reached.epoch.IsZero() && MayHaveLostItsHost(line)))
             LocateAfter(Duration::zero(), id, line);
         });
       },
       [this](const GrainId& id, const Epoch& route) {
         WithLine(id, [&](WaitingLine& line) {
           line.OnNotFlushed(route);
           if (line.location() != nullptr || line.is_paused())
             LocateAfter(Duration::zero(), id, line);
         });
       }}};
  CallerShards shards_{
      [this](const auto& work) { Later(options_.tell_patience, [work](LineDriver&) { work(); }); }};
  const FirstAsks first_asks_{{network_, *sender_, shards_, expiry_, options_.placer,
                               [this](const GrainCallPtr& call) { GetInLine(call); }}};
  ParkedLines parked_{
      {shards_, clock_, options_.tell_patience,
       [this](Duration pause, const auto& work) { Later(pause, [work](LineDriver&) { work(); }); },
       [this](const GrainId& id) { Resolve(id); },
       [this](const GrainId& id, const Status& why) { OnNotLocated(id, why, kNever); }}};
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_LINE_DRIVER_H_
