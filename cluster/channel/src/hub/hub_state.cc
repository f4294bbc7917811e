#include "hub/hub_state.h"

#include <algorithm>
#include <string>
#include <utility>

#include <absl/cleanup/cleanup.h>

#include "local/network_ends.h"

namespace quern::channel {
namespace {

Clock& ClockOf(const ChannelsOptions& options) {
  return options.clock != nullptr ? *options.clock : SystemClock();
}

Status Stopped() { return absl::UnavailableError("the channels of this process have stopped"); }

auto OpenIn(ChannelCore& core, const SendOptions& options, uint64_t id) {
  return core.OpenSender(options, id);
}
auto OpenIn(ChannelCore& core, const ReceiveOptions& options, uint64_t id) {
  return core.OpenReceiver(options, id);
}

Status Serve(Wire& wire, const std::shared_ptr<SendEnd>& end) {
  return wire.AddOutlet(MakeOutlet(end));
}
Status Serve(durable::StoreBackend& backend, const std::shared_ptr<SendEnd>& end) {
  const std::shared_ptr<Outlet> outlet = MakeOutlet(end);
  outlet->SetReceivers(1, std::nullopt);
  return backend.AddOutlet(outlet);
}
template <typename Server>
Status Serve(Server& server, const std::shared_ptr<ReceiveEnd>& end) {
  return server.AddInlet(MakeInlet(end));
}

// Returns how many sends have ended without being accepted.
uint64_t Failed(ChannelCore& core) {
  const ChannelStats stats = core.Stats();
  return stats.rejected + stats.expired + stats.unknown;
}

// Ends a channel that the hub gives up. Its handles may outlive the logger.
void Retire(ChannelCore& core) {
  core.Shut({CloseCause::kStopped});
  core.loss_log().Close();
}

// Adds the numbers of a further durable end to those of its name.
void AddStats(const ChannelStats& from, ChannelStats* into) {
  into->senders += from.senders;
  into->receivers.insert(into->receivers.end(), from.receivers.begin(), from.receivers.end());
  into->waiting_sends += from.waiting_sends;
  into->accepted += from.accepted;
  into->rejected += from.rejected;
  into->expired += from.expired;
  into->unknown += from.unknown;
  into->received += from.received;
  into->lost += from.lost;
  into->unsettled += from.unsettled;
}

void AddNetwork(const WireSnapshot& wire, ChannelsStats* stats) {
  stats->network = {{"frames_sent", wire.frames_sent}, {"frames_received", wire.frames_received},
                    {"values_sent", wire.values_sent}, {"values_received", wire.values_received},
                    {"rewinds", wire.rewinds},         {"duplicates", wire.duplicates}};
  for (const RemoteEnd& end : wire.ends) {
    const auto of = std::ranges::lower_bound(stats->channels, end.channel, {}, &ChannelStats::name);
    if (of == stats->channels.end() || of->name != end.channel) continue;
    (end.kind == RemoteEnd::Kind::kReceiver ? of->remote_receivers : of->remote_senders)
        .push_back({end.node, end.type, end.credits, end.in_flight, end.suspect});
  }
}

}  // namespace

HubState::HubState(const ChannelsOptions& options, HubHooks hooks)
    : context_{&ClockOf(options), hooks.simulated_wait},
      hooks_(std::move(hooks)),
      own_logger_(options.logger != nullptr ? nullptr
                                            : StderrLogger("channels", LogLevel::kWarn,
                                                           LogFormat::kText, ClockOf(options))),
      logger_(options.logger != nullptr ? *options.logger : *own_logger_),
      random_(options.random != nullptr ? *options.random : SystemRandom()) {}

template <typename Handle, typename Options>
StatusOr<Handle> HubState::OpenEnd(std::string_view name, const ValueType& type,
                                   const Options& options) {
  const Identity identity{type, std::string(name), context_, hooks_.decode_scope};
  if (Status valid = Check(identity, options); !valid.ok()) return valid;
  const bool durable = options.delivery == DeliveryMode::kDurable;

  std::vector<ChannelTable::Entry> removed;
  const absl::Cleanup retire = [&removed] {  // without the mutex, because it may log
    for (const ChannelTable::Entry& unused : removed) Retire(*unused.core);
  };
  StatusOr<ChannelTable::Entry> entry;
  decltype(OpenIn(*entry->core, options, 0)) end;
  std::shared_ptr<Wire> wire;
  std::shared_ptr<durable::StoreBackend> backend;
  {
    const absl::MutexLock lock(&mutex_);
    if (stopped_) return Stopped();
    if (durable && durable_ == nullptr) {
      return identity.Error(
          absl::StatusCode::kFailedPrecondition,
          "it is durable, and the hub has no store: call SetDurableStore(), or run the node "
          "with a NATS control plane");
    }
    entry = table_.Find(identity, durable, random_.Next(), &removed);
    if (!entry.ok()) return entry.status();
    if (entry->is_new) entry->core->loss_log().Open(name, logger_, *context_.clock);
    if (entry->is_new && !durable) entry->core->SetNode(node_);
    end = OpenIn(*entry->core, options, random_.Next() | 1);
    if (!end.ok()) return end.status();
    wire = wire_;
    backend = durable_;
  }

  Handle handle(*end);
  Status served;
  if (durable) {
    served = Serve(*backend, *end);
    if (served.ok() && hooks_.on_queue != nullptr) hooks_.on_queue(name, type.wire_name());
  } else if (wire != nullptr && type.wire_name != nullptr) {
    served = Serve(*wire, *end);
  } else if (wire != nullptr && entry->is_new) {
    logger_.Log(LogLevel::kWarn, "the values of a channel cannot leave this process",
                {{"channel", name},
                 {"type", CppName(type)},
                 {"advice", "To reach other nodes, give the type a Codec and a kQuernName."}});
  }
  if (!served.ok()) return served;
  return handle;
}

StatusOr<ReceiveHandle> HubState::Open(std::string_view name, const ValueType& type,
                                       const ReceiveOptions& options) {
  return OpenEnd<ReceiveHandle>(name, type, options);
}

StatusOr<SendHandle> HubState::Open(std::string_view name, const ValueType& type,
                                    const SendOptions& options) {
  return OpenEnd<SendHandle>(name, type, options);
}

HubState::Ends HubState::TravellingEnds(bool with_durable) const {
  Ends ends;
  for (const ChannelTable::Entry& entry : table_.All()) {
    ChannelCore& core = *entry.core;
    if (core.identity().type.wire_name == nullptr || (entry.durable && !with_durable)) continue;
    const Locked locked(core);
    std::ranges::copy(core.roster().senders(), std::back_inserter(ends.senders));
    std::ranges::copy(core.roster().receivers(), std::back_inserter(ends.receivers));
  }
  return ends;
}

void HubState::SetNode(const NodeName& node) {
  node_ = node;
  for (const ChannelTable::Entry& entry : table_.All()) {
    if (!entry.durable) entry.core->SetNode(node);
  }
}

Status HubState::Attach(gossip::Gossip& gossip) {
  for (;;) {
    Detach();
    const absl::MutexLock lock(&mutex_);
    if (stopped_) return Stopped();
    if (gossip_ != nullptr || attaching_) continue;  // another thread has attached meanwhile
    gossip_ = &gossip;
    attaching_ = true;
    break;
  }
  const std::shared_ptr<Wire> wire = Wire::Attach(gossip, [weak = weak_from_this()] {
    if (const std::shared_ptr<HubState> hub = weak.lock()) hub->OnWireStopped();
  });
  const NodeName node = wire->node();
  Ends ends;
  {
    const absl::MutexLock lock(&mutex_);
    attaching_ = false;
    if (gossip_ != nullptr) {  // else it has stopped already
      wire_ = wire;
      SetNode(node);
      ends = TravellingEnds(/*with_durable=*/false);
    }
  }
  changed_.NotifyAll();
  return Connect(*wire, ends);
}

Status HubState::Connect(Wire& wire, const Ends& ends) {
  Status first;
  const auto note = [&](const Status& status) {
    if (status.ok()) return;
    logger_.Log(LogLevel::kWarn, "an end of a channel cannot join the cluster", {{"why", status}});
    first.Update(status);
  };
  for (const auto& end : ends.receivers) note(Serve(wire, end));
  for (const auto& end : ends.senders) {
    const Status status = Serve(wire, end);
    note(status);
    if (absl::IsInvalidArgument(status)) {
      MakeOutlet(end)->SetReceivers(0, CloseReason{CloseCause::kOtherType, status});
    }
  }
  return first;
}

void HubState::OnWireStopped() {
  std::shared_ptr<Wire> wire;
  Ends ends;
  {
    const absl::MutexLock lock(&mutex_);
    wire.swap(wire_);
    SetNode(nullptr);
    ends = TravellingEnds(/*with_durable=*/false);
  }
  for (const auto& end : ends.receivers) MakeInlet(end)->Unbind();
  for (const auto& end : ends.senders) MakeOutlet(end)->Unbind();
  {
    const absl::MutexLock lock(&mutex_);
    gossip_ = nullptr;
  }
  changed_.NotifyAll();
}

void HubState::Detach() {
  const auto detached = [this] {
    std::shared_ptr<Wire> wire;
    {
      const absl::MutexLock lock(&mutex_);
      if (gossip_ == nullptr && !attaching_) return true;
      wire = wire_;
    }
    if (wire != nullptr) wire->Detach();
    return false;
  };
  changed_.Await(context_, kNever, detached, /*cancellable=*/false);
}

void HubState::Stop() {
  Ends ends;
  std::shared_ptr<durable::StoreBackend> backend;
  std::vector<ChannelTable::Entry> entries;
  {
    const absl::MutexLock lock(&mutex_);
    if (std::exchange(stopped_, true)) return;
    ends = TravellingEnds(/*with_durable=*/true);
    backend.swap(durable_);
    entries = table_.All();
  }
  std::vector<uint64_t> failed_before;
  for (const ChannelTable::Entry& entry : entries) failed_before.push_back(Failed(*entry.core));
  const Time deadline = context_.DeadlineAfter(kChannelStopTimeout);
  for (const auto& end : ends.senders) {
    end->core->Await(end->flushers, deadline,
                     [&] { return end->unsettled == 0 || !end->remote(); });
  }
  Detach();
  if (backend != nullptr) backend->Stop();
  for (size_t i = 0; i < entries.size(); ++i) {
    ChannelCore& core = *entries[i].core;
    Retire(core);
    const uint64_t lost = Failed(core) - failed_before[i];
    if (lost == 0) continue;
    logger_.Log(LogLevel::kWarn, "a channel has stopped before its values were accepted",
                {{"channel", core.identity().name},
                 {"values", lost},
                 {"advice", "Call Flush() or Close() on the sender before the process stops."}});
  }
}

ChannelsStats HubState::Stats() const {
  std::vector<ChannelTable::Entry> entries;
  std::shared_ptr<Wire> wire;
  {
    const absl::MutexLock lock(&mutex_);
    entries = table_.All();
    wire = wire_;
  }

  ChannelsStats stats;
  for (const ChannelTable::Entry& entry : entries) {
    ChannelStats one = entry.core->Stats();
    one.durable = entry.durable;
    if (!stats.channels.empty() && stats.channels.back().name == one.name) {
      AddStats(one, &stats.channels.back());
    } else {
      stats.channels.push_back(std::move(one));
    }
  }
  if (wire != nullptr) AddNetwork(wire->Snapshot(), &stats);
  return stats;
}

gossip::Gossip* HubState::gossip() const {
  const absl::MutexLock lock(&mutex_);
  return wire_ != nullptr ? gossip_ : nullptr;
}

void HubState::SetDurableStore(std::shared_ptr<DurableStore> store) {
  std::shared_ptr<durable::StoreBackend> backend;
  if (store != nullptr) {
    backend = std::make_shared<durable::StoreBackend>(std::move(store), context_, logger_,
                                                      hooks_.on_stalled, hooks_.has_quarantine);
  }
  {
    const absl::MutexLock lock(&mutex_);
    if (!stopped_) durable_.swap(backend);
  }
  if (backend != nullptr) backend->Stop();
}

}  // namespace quern::channel
