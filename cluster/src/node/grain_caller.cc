#include "quern/cluster/grain_caller.h"

#include <algorithm>
#include <list>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "batch/batch_protocol.h"
#include "batch/batch_sender.h"
#include "node/grain_call.h"
#include "node/outgoing_message.h"
#include "quern/cluster/actor_address.h"
#include "quern/runtime/activation_outcome.h"
#include "quern/runtime/check.h"
#include "quern/runtime/dead_letter_hold.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/returned_messages.h"

namespace quern::cluster {

constexpr Duration kLocateLeadMax = std::chrono::milliseconds(100);
// A search that fails so close to its deadline has run out of time.
constexpr Duration kLateWithin = std::chrono::milliseconds(400);

// Replies and timers hold weak pointers, because they may arrive after the caller was destroyed.
class GrainCaller::Impl : public std::enable_shared_from_this<GrainCaller::Impl> {
 public:
  using CallPtr = std::shared_ptr<Call>;
  using Line = std::list<CallPtr>;  // mostly one call; an empty deque would allocate 600 bytes
  using IfFull = OutgoingMessage::IfFull;

  Impl(Options options, Locator& locator, remoting::Network& network, NetworkPort* local,
       Executor& executor, Clock& clock)
      : options_(options),
        locator_(locator),
        network_(network),
        local_(local),
        executor_(executor),
        clock_(clock),
        locations_(options.locations_max) {}

  TellResult Route(const GrainId& id, RemoteMessage message) {
    Shard& shard = ShardOf(id);
    DeadLetterHold hold;
    absl::MutexLock lock(&shard.mutex);
    if (shard.stopped) {
      std::move(message).Fail(
          quern::internal::StopError("call " + id.ToString() + ": this node has stopped"));
      return TellResult::kStopped;
    }
    const Epoch returned_by = quern::internal::ReturnedMessages::From(id);
    if (!returned_by.IsZero()) locations_.Erase(id, returned_by);
    const auto waiting = shard.waiting.find(id);
    if (waiting == shard.waiting.end()) {
      if (const quern::internal::Scratch<Location> location; locations_.Find(id, &*location)) {
        // No message is waiting, so one that goes straight to the activation cannot overtake
        // another.
        if (location->is_local) {
          if (auto told = DeliverHere(id, *location, message, DirectDelivery::kAllowed))
            return *told;
        } else {
          if (!message.expects_reply()) return TellThere(id, message, *location);
          AskThere(NewCall(shard, id, std::move(message)), *location);
          return TellResult::kAccepted;
        }
      }
    } else if (waiting->second.front()->lacks_credit && returned_by.IsZero()) {
      std::move(message).Fail(absl::ResourceExhaustedError(
          "call " + id.ToString() + ": too many earlier messages are not handled yet; slow down"));
      return TellResult::kFull;
    } else if (waiting->second.size() >= options_.waiting_per_grain_max) {
      std::move(message).Fail(absl::ResourceExhaustedError(
          "call " + id.ToString() + ": " + std::to_string(waiting->second.size()) +
          " messages already wait until it is located; slow down"));
      return TellResult::kFull;
    }
    if (Status fits = CheckSize(id, message); !fits.ok()) {
      std::move(message).Fail(std::move(fits));
      return TellResult::kUnreachable;
    }
    CallPtr call = NewCall(shard, id, std::move(message));
    call->stale = call->returned_by = returned_by;
    if (returned_by.IsZero() || waiting == shard.waiting.end()) {
      Wait(shard, std::move(call));
    } else {
      WaitInFront(shard, waiting->second, std::move(call));
    }
    return TellResult::kAccepted;
  }

  void RouteBatch(std::vector<GrainAsk> asks) {
    std::map<std::pair<remoting::ProcessId, std::string>, Group> groups;
    for (GrainAsk& ask : asks) {
      Location location;
      CallPtr call = CallIfElsewhere(ask, &location);
      if (call == nullptr) {
        Route(ask.target, std::move(ask.message));
        continue;
      }
      Group& group = groups[{location.peer.process_id, ask.target.kind}];
      group.peer = location.peer;
      group.calls.push_back(std::move(call));
      if (group.calls.size() == kBatchTargetsMax) AskTogether(std::exchange(group, {}));
    }
    for (auto& [place, group] : groups) {
      if (!group.calls.empty()) AskTogether(std::move(group));
    }
  }

  void Forget(const GrainId& id, const Epoch& epoch) { locations_.Erase(id, epoch); }

  void ForgetProcess(const remoting::ProcessId& process) { locations_.EraseProcess(process); }

  // Begins a new era. The old one is over when every call that holds its pointer has ended.
  std::function<bool()> EarlierCallsHaveEnded() {
    std::vector<std::weak_ptr<const int>> eras;
    for (Shard& shard : shards_) {
      absl::MutexLock lock(&shard.mutex);
      eras.push_back(std::exchange(shard.era, std::make_shared<const int>(0)));
    }
    return [eras = std::move(eras)] {
      return std::ranges::all_of(eras, [](const auto& era) { return era.expired(); });
    };
  }

  void Stop() {
    for (Shard& shard : shards_) {
      std::unordered_map<GrainId, Line, GrainIdHash> waiting;
      {
        absl::MutexLock lock(&shard.mutex);
        shard.stopped = true;
        waiting.swap(shard.waiting);
      }
      for (auto& [id, calls] : waiting) {
        FailAll(calls, absl::UnavailableError("call " + id.ToString() + ": this node stops"));
      }
    }
  }

 private:
  // Each grain belongs to one shard. Messages are queued and sent while its lock is held, so that
  // none can overtake those that wait. Some are refused there, so a DeadLetterHold surrounds the
  // lock: a subscriber to dead letters may send to a grain of the same shard.
  struct Shard {
    absl::Mutex mutex;
    std::unordered_map<GrainId, Line, GrainIdHash> waiting ABSL_GUARDED_BY(mutex);
    // The last call of WaitInFront(), until its line is taken. It saves a search per call.
    std::optional<Line::iterator> last_returned ABSL_GUARDED_BY(mutex);
    bool stopped ABSL_GUARDED_BY(mutex) = false;
    std::shared_ptr<const int> era ABSL_GUARDED_BY(mutex) = std::make_shared<const int>(0);
  };

  // Calls to grains of one kind on one node.
  struct Group {
    remoting::PeerAddress peer;
    std::vector<CallPtr> calls;
  };

  // Takes the message if it can be sent to another node now. Otherwise returns null.
  CallPtr CallIfElsewhere(GrainAsk& ask, Location* location) {
    Shard& shard = ShardOf(ask.target);
    absl::MutexLock lock(&shard.mutex);
    if (shard.stopped || shard.waiting.contains(ask.target) ||
        !locations_.Find(ask.target, location) || location->is_local) {
      return nullptr;
    }
    CallPtr call = NewCall(shard, ask.target, std::move(ask.message));
    call->asked = location->epoch;
    return call;
  }

  void AskTogether(Group group) {
    const auto calls = std::make_shared<const std::vector<CallPtr>>(std::move(group.calls));
    OutgoingMessage last(network_, calls->back()->message);  // has the latest deadline
    if (!last.encoded().ok()) {
      for (const CallPtr& call : *calls) std::move(call->message).Fail(last.encoded());
      return;
    }
    OutgoingBatch batch{
        .peer = std::move(group.peer),
        .ask = last.wire(),
        .targets = {},
        .on_reply =
            [weak = weak_from_this(), calls](size_t target, const remoting::UserReply& reply) {
              if (const auto self = weak.lock()) self->OnReply((*calls)[target], reply);
            },
        .on_unsent =
            [weak = weak_from_this(), calls](size_t target) {
              if (const auto self = weak.lock()) self->GetInLine((*calls)[target]);
            }};
    batch.ask.grain = calls->front()->id;
    for (const CallPtr& call : *calls) batch.targets.push_back({call->id.key, call->asked});
    SendBatch(network_, std::move(batch));
  }

  // Checks a tell whose grain is not located yet, but certain to be on another node, because its kind
  // is not hosted here. The sender would otherwise not learn that it is too large.
  Status CheckSize(const GrainId& id, const RemoteMessage& message) const {
    if (message.expects_reply() || (local_ != nullptr && local_->Hosts(id.kind))) return {};
    std::string body;
    if (Status encoded = EncodeBody(message, &body); !encoded.ok()) return encoded;
    if (body.size() <= network_.message_bytes_max()) return {};
    const std::string what = "tell " + id.ToString() + " " + std::string(message.type_name());
    return WhyNotSent(what, body.size(), TellResult::kUnreachable, {},
                      network_.message_bytes_max());
  }

  Shard& ShardOf(const GrainId& id) { return shards_[GrainIdHash()(id) % shards_.size()]; }

  CallPtr NewCall(Shard& shard, const GrainId& id, RemoteMessage message)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(shard.mutex) {
    auto call = quern::internal::SharedInBlock<Call>(id, std::move(message));
    call->era = shard.era;
    call->given_up =
        std::min(call->message.deadline(), TimeAfter(clock_.Now(), options_.tell_patience));
    return call;
  }

  // Queues a call. The first call in the queue has the grain located, after `pause`. It also
  // revokes direct delivery to the grain, so that later messages cannot overtake the queue.
  void Wait(Shard& shard, CallPtr call, Duration pause = Duration::zero())
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(shard.mutex) {
    const GrainId id = call->id;
    Line& line = shard.waiting[id];
    line.push_back(std::move(call));
    if (line.size() > 1) return;
    if (local_ != nullptr) local_->RevokeDirect(id);
    auto resolve = [weak = weak_from_this(), id] {
      if (const auto self = weak.lock()) self->Resolve(id);
    };
    if (pause == Duration::zero()) {
      executor_.Post(std::move(resolve));
    } else {
      executor_.PostAfter(pause, std::move(resolve));
    }
  }

  // Queues a call behind those that the same activation has returned, and in front of all others.
  static void WaitInFront(Shard& shard, Line& line, CallPtr call)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(shard.mutex) {
    const auto is_older = [&](const CallPtr& other) {
      return other->returned_by == call->returned_by && other->id == call->id;
    };
    const auto& last = shard.last_returned;
    const auto from = last.has_value() && is_older(**last) ? *last : line.begin();
    const auto place = std::find_if_not(from, line.end(), is_older);
    shard.last_returned = line.insert(place, std::move(call));
  }

  // Executor only.
  void Resolve(const GrainId& id) {
    QUERN_DCHECK(executor_.IsCallerSerialized());
    Time deadline = Time::min();
    Epoch stale;
    {
      Shard& shard = ShardOf(id);
      absl::MutexLock lock(&shard.mutex);
      const auto waiting = shard.waiting.find(id);
      if (waiting == shard.waiting.end()) return;
      for (const CallPtr& call : waiting->second) {
        deadline = std::max(deadline, call->given_up);
        stale = std::max(stale, call->stale);
      }
    }
    const Time until = deadline;
    // The search ends a little before the ask does, so that the asker learns why it has failed.
    if (const Time now = clock_.Now(); deadline > now) {
      deadline -= std::min((deadline - now) / 10, kLocateLeadMax);
    }
    locator_.Locate(id, stale, deadline,
                    [weak = weak_from_this(), id, until](StatusOr<Location> location) {
                      if (const auto self = weak.lock()) self->OnLocated(id, location, until);
                    });
  }

  void OnLocated(const GrainId& id, const StatusOr<Location>& location, Time until) {
    Shard& shard = ShardOf(id);
    Line calls;
    {
      DeadLetterHold hold;
      absl::MutexLock lock(&shard.mutex);
      const auto waiting = shard.waiting.find(id);
      if (waiting == shard.waiting.end()) return;
      calls.swap(waiting->second);
      shard.last_returned.reset();
      shard.waiting.erase(waiting);
      if (location.ok()) {
        locations_.Put(id, *location);
        if (!location->is_local) return SendLineThere(shard, std::move(calls), *location);
        return DeliverLineHere(shard, std::move(calls), *location);
      }
      const bool lacks_store = ReasonOf(location.status()) == Reason::kStorageUnavailable;
      const bool is_late =
          absl::IsUnavailable(location.status()) && until < clock_.Now() + kLateWithin;
      if (lacks_store || is_late) KeepTells(shard, &calls, lacks_store ? Time::min() : until);
    }
    FailAll(calls,
            quern::internal::WithCause(WithoutOutcomeMark(location.status()),
                                       quern::internal::ErrorCause::kNotStarted, id.ToString()));
  }

  // The store is away or busy, or the search has ended with the time of earlier calls. Asks fail, but
  // the senders of tells cannot try again, so those that outlast `after` wait in the queue, in order.
  void KeepTells(Shard& shard, Line* calls, Time after) ABSL_EXCLUSIVE_LOCKS_REQUIRED(shard.mutex) {
    Line failing;
    for (CallPtr& call : *calls) {
      const std::optional<Duration> pause = NextPause(*call);
      if (!pause || call->message.expects_reply() || call->given_up <= after) {
        failing.push_back(std::move(call));
      } else {
        Wait(shard, std::move(call), *pause);
      }
    }
    calls->swap(failing);
  }

  // More tells may have been accepted than the grain has credit for. Their senders cannot try again,
  // so the rest stays in the queue for as long as the grain makes progress.
  void SendLineThere(Shard& shard, Line calls, const Location& location)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(shard.mutex) {
    for (bool progress = false; !calls.empty(); calls.pop_front()) {
      Call& call = *calls.front();
      if (call.message.expects_reply()) {
        AskThere(calls.front(), location);
        continue;
      }
      if (progress) call.given_up = TimeAfter(clock_.Now(), options_.tell_patience);
      const std::optional<Duration> pause = NextPause(call);
      const TellResult sent =
          TellThere(call.id, call.message, location, pause ? IfFull::kKeep : IfFull::kFail);
      progress = progress || sent == TellResult::kAccepted;
      if (sent != TellResult::kFull || !pause) continue;
      return WaitForRoom(shard, std::move(calls), *pause);
    }
  }

  // Does the same for a mailbox on this node.
  void DeliverLineHere(Shard& shard, Line calls, const Location& location)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(shard.mutex) {
    for (bool progress = false; !calls.empty(); calls.pop_front()) {
      Call& call = *calls.front();
      if (local_ == nullptr || !local_->IsFull(call.id)) {
        progress = true;
      } else if (!call.message.expects_reply()) {
        if (progress) call.given_up = TimeAfter(clock_.Now(), options_.tell_patience);
        if (auto pause = NextPause(call)) return WaitForRoom(shard, std::move(calls), *pause);
      }
      DeliverInLine(shard, std::move(calls.front()), location);
    }
  }

  void WaitForRoom(Shard& shard, Line calls, Duration pause)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(shard.mutex) {
    calls.front()->lacks_credit = true;
    Line& line = shard.waiting[calls.front()->id];
    Wait(shard, std::move(calls.front()), pause);
    calls.pop_front();
    line.splice(line.end(), calls);
  }

  void DeliverInLine(Shard& shard, CallPtr call, const Location& location)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(shard.mutex) {
    if (DeliverHere(call->id, location, call->message, DirectDelivery::kNotAllowed)) return;
    call->stale = location.epoch;
    if (++call->redirects <= options_.redirects_max) return Wait(shard, std::move(call));
    // The asker can try again, but the sender of a tell does not learn that it was lost. The tell
    // therefore waits in the queue for the next activation, with growing pauses, because a grain
    // that becomes idle at once may end each time before the tell arrives.
    const std::optional<Duration> pause = NextPause(*call);
    if (!pause || call->message.expects_reply()) {
      return std::move(call->message).Fail(call->Lost());
    }
    Wait(shard, std::move(call), *pause);
  }

  std::optional<Duration> NextPause(Call& call) const {
    return call.NextPause(options_, clock_.Now());
  }

  // Returns nothing if the activation is no longer here; the message is then untouched.
  std::optional<TellResult> DeliverHere(const GrainId& id, const Location& location,
                                        RemoteMessage& message, DirectDelivery direct) {
    if (local_ == nullptr) return std::nullopt;
    using enum GrainDelivery::Outcome;
    const GrainDelivery delivery = local_->DeliverToGrain(id, location.epoch, message, direct);
    if (delivery.outcome == kAccepted || delivery.outcome == kRefused) return delivery.told;
    locations_.Erase(id, location.epoch);
    return std::nullopt;
  }

  TellResult TellThere(const GrainId& id, RemoteMessage& message, const Location& location,
                       IfFull if_full = IfFull::kFail) {
    OutgoingMessage out(network_, message);
    out.wire().grain = id;
    out.wire().target_epoch = location.epoch;
    const TellResult sent = out.Tell(location.peer, message, if_full);
    if (sent == TellResult::kUnreachable &&
        out.wire().body.size() <= network_.message_bytes_max()) {
      locations_.Erase(id, location.epoch);
    }
    return sent;
  }

  void AskThere(CallPtr call, const Location& location) {
    OutgoingMessage out(network_, call->message);
    out.wire().grain = call->id;
    out.wire().target_epoch = location.epoch;
    // The message may have waited for its location in vain. An asker that gives up later cancels the
    // ask by its number. If it does so at this very moment, the handler runs until the deadline.
    if (call->message.given_up()) return;
    if (!out.encoded().ok()) return std::move(call->message).Fail(out.encoded());
    call->asked = location.epoch;
    call->caller = weak_from_this();
    network_.AskBorrowed(location.peer, out.wire(),
                         [call = std::move(call)](remoting::UserReply& reply) {
                           if (const auto self = call->caller.lock()) self->OnReply(call, reply);
                         });
  }

  // Executor only.
  void OnReply(const CallPtr& call, const remoting::UserReply& reply) {
    const Epoch asked = call->asked;
    if (reply.status.ok()) return std::move(call->message).Complete(reply.body, reply.sender);
    // A reply that is signed by a grain comes from its handler. The message was run, whatever the
    // reason in the status says.
    const bool was_run = !reply.sender.grain.kind.empty();
    if (reply.from_peer && !was_run && ReasonOf(reply.status) == Reason::kMoved) {
      return Redirect(call, asked);
    }
    // The node cannot be reached, or has no lease. The next call locates the grain again.
    const bool is_network = !reply.from_peer && ReasonOf(reply.status) != Reason::kMessageTooLarge;
    if (is_network || absl::IsUnavailable(reply.status)) locations_.Erase(call->id, asked);
    if (!reply.from_peer && absl::IsUnavailable(reply.status))
      return RetryLater(call, reply.status);
    std::move(call->message).Fail(reply.status);
  }

  void Redirect(const CallPtr& call, const Epoch& asked) {
    locations_.Erase(call->id, asked);
    call->stale = asked;
    if (++call->redirects > options_.redirects_max)
      return std::move(call->message).Fail(call->Lost());
    GetInLine(call);
  }

  // The message is guaranteed not to have run, because the node is gone or cannot be reached. Wait
  // until the view reflects that, then locate the grain again.
  void RetryLater(const CallPtr& call, const Status& why) {
    const std::optional<Duration> pause = NextPause(*call);
    if (!pause) return std::move(call->message).Fail(why);
    executor_.PostAfter(*pause, [weak = weak_from_this(), call] {
      if (const auto self = weak.lock()) self->GetInLine(call);
    });
  }

  void GetInLine(const CallPtr& call) {
    Shard& shard = ShardOf(call->id);
    DeadLetterHold hold;
    absl::MutexLock lock(&shard.mutex);
    if (shard.stopped) {
      return std::move(call->message)
          .Fail(absl::UnavailableError("call " + call->id.ToString() + ": stopped"));
    }
    Wait(shard, call);
  }

  static void FailAll(Line& calls, const Status& status) {
    for (const CallPtr& call : calls) std::move(call->message).Fail(status);
  }

  const Options options_;
  Locator& locator_;
  remoting::Network& network_;
  NetworkPort* const local_;
  Executor& executor_;
  Clock& clock_;
  LocationCache locations_;
  std::array<Shard, 64> shards_;
};

GrainCaller::GrainCaller(Options options, Locator& locator, remoting::Network& network,
                         NetworkPort* local, Executor& executor, Clock& clock)
    : impl_(std::make_shared<Impl>(options, locator, network, local, executor, clock)) {}

GrainCaller::~GrainCaller() { impl_->Stop(); }

TellResult GrainCaller::Route(const GrainId& id, RemoteMessage message) {
  return impl_->Route(id, std::move(message));
}
void GrainCaller::RouteBatch(std::vector<GrainAsk> asks) { impl_->RouteBatch(std::move(asks)); }
void GrainCaller::Forget(const GrainId& id, const Epoch& epoch) { impl_->Forget(id, epoch); }
void GrainCaller::ForgetProcess(const remoting::ProcessId& process) {
  impl_->ForgetProcess(process);
}
std::function<bool()> GrainCaller::EarlierCallsHaveEnded() {
  return impl_->EarlierCallsHaveEnded();
}
void GrainCaller::Stop() { impl_->Stop(); }

}  // namespace quern::cluster
