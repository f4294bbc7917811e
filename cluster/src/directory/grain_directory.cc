#include "quern/cluster/grain_directory.h"

#include <functional>
#include <map>
#include <utility>

#include "directory/activation_host.h"
#include "directory/directory_client.h"
#include "directory/directory_core.h"
#include "directory/inspector.h"
#include "directory/local_adopter.h"
#include "directory/mover.h"
#include "directory/partition_owner.h"
#include "fault_injection.h"
#include "quern/runtime/check.h"

namespace quern::cluster {

using internal::ActivationHost;
using internal::Inspector;
using internal::PartitionOwner;

// Owns the roles. Parses messages, holds those that refer to a later view, and passes the others to
// the roles.
class GrainDirectory::Impl {
 public:
  // A message that refers to a later view. It is handled when that view arrives, or answered with
  // an error when it expires.
  struct Held {
    uint64_t version;
    Time expires;
    std::function<void()> run;
    Reply reply;
  };

  Impl(DirectoryOptions options, Executor& executor, Clock& clock, Random& random, Logger& logger,
       DirectoryPort* port)
      : core{std::move(options), executor, clock, random, port, logger} {
    for (const auto& [type, handler] : Handlers()) handler.connect(*this);
  }

  ~Impl() { core.lifetime.End(); }

  void OnMessage(const remoting::NodeIdentity& from, remoting::SystemBody body, Reply reply) {
    const auto found = Handlers().find(body.type);
    if (!reply) reply = [](StatusOr<remoting::SystemBody>) {};
    if (found == Handlers().end()) {
      return reply(absl::InvalidArgumentError("directory: unknown message " + body.type));
    }
    found->second.receive(*this, from, std::move(body), reply);
  }

  static bool Handles(std::string_view type) { return Handlers().contains(type); }

  internal::DirectoryCore core;
  internal::Forwarders forwarders{core};
  PartitionOwner owner{core, forwarders, [this] { adopter.UpdatePermit(); }};
  ActivationHost host{core, forwarders};
  internal::DirectoryClient client{core};
  Inspector inspector{core};
  internal::Mover mover{core, host};
  internal::LocalAdopter adopter{core, owner, host, client};
  std::vector<Held> held;

 private:
  struct Handler {
    std::function<void(Impl&)> connect;  // sets its element of DirectoryCore::handlers
    // Parses a message of another member.
    std::function<void(Impl&, const remoting::NodeIdentity&, remoting::SystemBody, const Reply&)>
        receive;
  };
  using NamedHandler = std::pair<const std::string, Handler>;

  // Returns the type name of the request M, and the handler that calls a function of a role.
  template <typename M, typename Response, typename Role>
  static NamedHandler On(Role Impl::* role,
                         void (Role::*handle)(const remoting::NodeIdentity&, const M&,
                                              const internal::ReplyTo<Response>&)) {
    using Typed = internal::CallHandler<M, Response>;
    auto connect = [role, handle](Impl& self) {
      std::get<Typed>(self.core.handlers) = std::bind_front(handle, &(self.*role));
    };
    auto receive = [](Impl& self, const remoting::NodeIdentity& from, remoting::SystemBody body,
                      const Reply& reply) {
      internal::ReplyTo<Response> pack = [reply](const StatusOr<Response>& response) {
        response.ok() ? reply(Pack(*response)) : reply(response.status());
      };
      self.Dispatch<M>(std::move(body), reply,
                       [&self, from, packed = std::move(pack)](const M& message) {
                         std::get<Typed>(self.core.handlers)(from, message, packed);
                       });
    };
    return {std::string(M::descriptor()->full_name()), {connect, receive}};
  }

  // Does the same for a notice, which is confirmed if it came as a call.
  template <typename M, typename Role>
  static NamedHandler On(Role Impl::* role,
                         void (Role::*handle)(const remoting::NodeIdentity&, const M&)) {
    using Typed = internal::NoticeHandler<M>;
    auto connect = [role, handle](Impl& self) {
      std::get<Typed>(self.core.handlers) = std::bind_front(handle, &(self.*role));
    };
    auto receive = [](Impl& self, const remoting::NodeIdentity& from, remoting::SystemBody body,
                      const Reply& reply) {
      self.Dispatch<M>(std::move(body), reply, [&self, from, reply](const M& message) {
        std::get<Typed>(self.core.handlers)(from, message);
        reply(remoting::SystemBody{.type = std::string(M::descriptor()->full_name())});
      });
    };
    return {std::string(M::descriptor()->full_name()), {connect, receive}};
  }

  static const std::map<std::string, Handler, std::less<>>& Handlers() {
    static const auto* handlers = new std::map<std::string, Handler, std::less<>>{
        On(&Impl::owner, &PartitionOwner::OnLocate),
        On(&Impl::host, &ActivationHost::OnActivate),
        On(&Impl::host, &ActivationHost::OnQuery),
        On(&Impl::owner, &PartitionOwner::OnReport),
        On(&Impl::host, &ActivationHost::OnSurplus),
        On(&Impl::host, &ActivationHost::OnReportWanted),
        On(&Impl::owner, &PartitionOwner::OnUnregister),
        On(&Impl::owner, &PartitionOwner::OnInspect),
        On(&Impl::owner, &PartitionOwner::OnMoveAnnounced),
        On(&Impl::forwarders, &internal::Forwarders::OnForwarding),
        On(&Impl::inspector, &Inspector::OnChoose),
        On(&Impl::inspector, &Inspector::OnLoad),
    };
    return *handlers;
  }

  // If the message refers to a later view, fetches that view first and runs `run` when it is here.
  template <typename M, typename Run>
  void Dispatch(remoting::SystemBody body, const Reply& reply, Run run) {
    StatusOr<M> message = Unpack<M>(std::move(body));
    if (!message.ok()) return reply(message.status());
    const uint64_t version = message->view_version();
    if (version > core.version()) {
      core.port->FetchView(version);
      if (held.size() >= core.options.held_messages_max) {
        return reply(
            absl::UnavailableError("view " + std::to_string(version) + " is not here yet"));
      }
      held.push_back({version, TimeAfter(core.clock.Now(), core.options.call_timeout),
                      [run, message = *std::move(message)] { run(message); }, reply});
      if (held.size() == 1) ExpireHeld();
      return;
    }
    if (core.view == nullptr) return reply(absl::UnavailableError("no view here yet"));
    run(*message);
  }

  // Answers the messages whose view does not arrive in time.
  void ExpireHeld() {
    core.After(core.options.call_timeout, [this] {
      const auto is_late = [now = core.clock.Now()](const Held& message) {
        return message.expires <= now;
      };
      for (const Held& message : internal::TakeIf(&held, is_late)) {
        message.reply(
            absl::UnavailableError("view " + std::to_string(message.version) + " did not arrive"));
      }
      if (!held.empty()) ExpireHeld();
    });
  }
};

GrainDirectory::GrainDirectory(DirectoryOptions options, Executor& executor, Clock& clock,
                               Random& random, Logger& logger, DirectoryPort* port)
    : impl_(std::make_unique<Impl>(std::move(options), executor, clock, random, logger, port)) {}
GrainDirectory::~GrainDirectory() = default;

void GrainDirectory::OnView(const ViewPtr& view, bool continuous) {
  QUERN_DCHECK(impl_->core.executor.IsCallerSerialized());
  internal::DirectoryCore& core = impl_->core;
  if (core.view != nullptr && view->version <= core.view->version) return;
  continuous =
      (continuous && core.view != nullptr && core.view->partition_count == view->partition_count) ||
      internal::Injected(internal::ProtocolFault::kOwnAcrossSkippedView);
  internal::PartitionMap next(view);
  impl_->adopter.LeaveView(continuous ? view.get() : nullptr, continuous ? &next : nullptr);
  const internal::PartitionMap before = std::exchange(core.map, std::move(next));
  const ViewPtr previous = std::exchange(core.view, view);
  core.identity.process_id = core.self;
  core.identity.node_id = core.self_member() == nullptr ? "" : core.self_member()->node_id;
  impl_->forwarders.OnView(continuous ? &before : nullptr);
  // The host must refuse orders of the old view before the owner places grains under the new one.
  impl_->host.OnView(continuous ? &before : nullptr);
  impl_->owner.OnView(continuous);
  impl_->client.OnView();
  impl_->mover.OnView(previous.get());
  impl_->adopter.UpdatePermit();
  const auto is_due = [&view](const Impl::Held& held) { return held.version <= view->version; };
  for (Impl::Held& held : internal::TakeIf(&impl_->held, is_due)) {
    core.After(Duration::zero(), std::move(held.run));
  }
}

void GrainDirectory::OnServingUntil(Time until) {
  QUERN_DCHECK(impl_->core.executor.IsCallerSerialized());
  const bool was_fenced = impl_->core.fenced();
  impl_->core.serving_until = until;
  impl_->core.local->SetServingUntil(until);
  if (was_fenced && !impl_->core.fenced()) impl_->owner.AdvanceAll();
  // The start barrier may have timed out, or fewer callers may wait now.
  impl_->adopter.UpdatePermit();
}

void GrainDirectory::SetOutage(bool outage) { impl_->core.outage = outage; }
void GrainDirectory::Freeze() {
  impl_->core.frozen = true;
  impl_->adopter.UpdatePermit();
}
void GrainDirectory::Retire() {
  impl_->core.retired = true;
  impl_->adopter.UpdatePermit();
}

void GrainDirectory::Close() {
  const Status gone = absl::UnavailableError("locate: this member has stopped; ask another one");
  impl_->adopter.Close();
  impl_->owner.Reset();
  impl_->client.Close(gone);
  for (const Impl::Held& held : std::exchange(impl_->held, {})) held.reply(gone);
}

bool GrainDirectory::Handles(std::string_view type) { return Impl::Handles(type); }
void GrainDirectory::OnMessage(const remoting::NodeIdentity& from, remoting::SystemBody body,
                               Reply reply) {
  QUERN_DCHECK(impl_->core.executor.IsCallerSerialized());
  impl_->OnMessage(from, std::move(body), std::move(reply));
}
void GrainDirectory::OnDeactivated(const GrainId& id, const Epoch& epoch) {
  QUERN_DCHECK(impl_->core.executor.IsCallerSerialized());
  impl_->host.OnDeactivated(id, epoch);
}
void GrainDirectory::KeepWhenWanted(const GrainId& id, const Epoch& ended,
                                    std::function<void()> report,
                                    std::function<void(const Epoch&)> starts) {
  impl_->host.WhenWanted(id, ended, [=, &impl = *impl_] {
    impl.mover.Keep(id, [=, &impl] {
      if (impl.host.EpochOf(id) != ended) return;
      impl.host.BeforeNextStart(id, starts);
      report();
    });
  });
}
void GrainDirectory::AnnounceForwarding(const GrainId& id, std::function<void()> done) {
  if (!impl_->host.Hosts(id)) return done();
  impl_->forwarders.Announce(id, HostedEpoch(id), std::move(done));
}
void GrainDirectory::AnnounceForwarding(const GrainId& id, const Epoch& epoch) {
  impl_->forwarders.KeepAnnounced(id, epoch);
}
void GrainDirectory::ForEachAnnounced(
    const std::function<void(const GrainId&, const Epoch&)>& visit) const {
  impl_->forwarders.ForEachOwn(visit);
}
Epoch GrainDirectory::HostedEpoch(const GrainId& id) const { return impl_->host.EpochOf(id); }
void GrainDirectory::Locate(const GrainId& id, const Epoch& stale, Time deadline, LocateDone done) {
  QUERN_DCHECK(impl_->core.executor.IsCallerSerialized());
  impl_->client.Locate(id, stale, deadline, std::move(done));
}

void GrainDirectory::Inspect(const GrainId& id, Time deadline, LocateDone done) {
  impl_->inspector.Inspect(id, deadline, std::move(done));
}
Explanation GrainDirectory::Explain(const GrainId& id, const Location* where) const {
  Explanation explanation = impl_->inspector.Explain(id, where);
  const internal::StartBarrier& barrier = impl_->owner.barrier();
  if (where == nullptr && !barrier.open()) {
    explanation.why += "; " + barrier.WhyClosed();
    explanation.next_node.clear();
  }
  return explanation;
}
bool GrainDirectory::CanMove(const GrainId& id) const { return impl_->mover.CanMove(id); }

DirectoryStats GrainDirectory::stats() const {
  DirectoryStats stats = impl_->core.stats;
  impl_->owner.FillStats(&stats);
  stats.locates_waiting += impl_->client.waiting();
  stats.entries += impl_->core.local->owned();
  stats.placements += impl_->core.local->placements();
  stats.hosted = impl_->host.size();
  return stats;
}
std::vector<DirectoryEntry> GrainDirectory::entries() const {
  std::vector<DirectoryEntry> all = impl_->owner.entries();
  using internal::LocalActivations;
  impl_->core.local->ForEach([&all](const GrainId& id, const LocalActivations::Record& record) {
    if (record.part == LocalActivations::Part::kHost) return;
    all.push_back({id, record.epoch, record.host, record.is_active});
  });
  return all;
}
std::vector<ActivationInfo> GrainDirectory::hosted() const { return impl_->host.hosted(); }

}  // namespace quern::cluster
