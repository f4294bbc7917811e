#include "node/lifecycle.h"

namespace quern::gossip {
namespace {

Status BelongsToNode() {
  return absl::FailedPreconditionError("this member belongs to a node: stop the node instead");
}

}  // namespace

Status Lifecycle::Start(const GossipOptions& options, const GossipParts* parts) {
  // This wait cannot be cancelled, so the closure may refer to the caller's stack.
  return shared_.bridge->Call<Status>(Bridge::WaitKind::kFinal, [&](const Done& done) {
    if (parts != nullptr) return done(StartEngine(options, *parts));
    const StatusOr<GossipParts> own = own_io_->Open(options, logger_);
    done(own.ok() ? StartEngine(options, *own) : own.status());
  });
}

Status Lifecycle::StartEngine(const GossipOptions& options, const GossipParts& parts) {
  const MemberId id = IdOf(parts.carrier.self());
  shared_.roster = std::make_shared<Roster>(shared_.bridge, id, options.expected_members,
                                            parts.random.Fork("roster " + id.ToString()));
  shared_.roster->SetSelf({.id = id});
  shared_.sender = std::make_shared<Sender>(shared_.bridge, shared_.roster);
  shared_.dispatcher = std::make_shared<Dispatcher>(shared_.bridge, options.inbox);
  shared_.streams = parts.streams;
  shared_.secure = parts.secure;
  const auto expelled = [this](const Status& why) {
    BeginStop(/*announce=*/false,
              absl::UnavailableError("this member has stopped: " + std::string(why.message())));
  };
  engine_ = std::make_unique<Engine>(
      parts, Engine::Front{shared_.bridge, *shared_.roster, *shared_.sender, *shared_.dispatcher,
                           logger_, expelled});
  if (Status started = engine_->Start(options); !started.ok()) return started;
  host_ = parts.host;
  if (host_ != nullptr) host_->OnStart(shared_from_this());
  if (own_io_ != nullptr) {
    address_loss_.emplace(parts.executor, parts.carrier.self().address,
                          std::bind_front(&Lifecycle::OnAddressLost, this));
  }
  return absl::OkStatus();
}

// The member would refute each suspicion, and hold up the broadcasts of all others.
bool Lifecycle::OnAddressLost(const Status& why) {
  if (stopping_) return true;
  if (shared_.roster->live() < 2) return false;
  const std::string text(why.message());
  logger_.Log(LogLevel::kError, "this member stops, because no other can reach it",
              {{"why", text}});
  BeginStop(/*announce=*/false, absl::UnavailableError("this member has stopped: " + text));
  return true;
}

void Lifecycle::Rediscover() {
  shared_.bridge->Post([self = shared_from_this()] {
    if (self->engine_ != nullptr) self->engine_->Rediscover();
  });
}

Status Lifecycle::Stop(bool announce) {
  const auto stop = [self = shared_from_this(), announce](Done done) {
    if (self->result_.has_value()) return done(*self->result_);
    if (self->host_ != nullptr && !self->stopping_) return done(BelongsToNode());
    self->waiting_.push_back(std::move(done));
    if (self->stopping_) return;
    self->BeginStop(announce, absl::UnavailableError("this member has left its cluster"));
  };
  Status result;
  const auto wait = [&] { result = shared_.bridge->Call<Status>(Bridge::WaitKind::kFinal, stop); };
  announce ? HandlerQueue::Yield(wait) : wait();  // a leave waits for the next handlers
  if (result != BelongsToNode()) shared_.bridge->FinishHandlers();
  return result;
}

void Lifecycle::StopSoon(bool announce, const Status& why) {
  if (!result_.has_value() && !(announce && stopping_)) BeginStop(announce, why);
}

void Lifecycle::BeginStop(bool announce, const Status& why) {
  stopping_ = true;
  shared_.bridge->SetStopped(why);
  if (shared_.sender != nullptr) shared_.sender->queues().Close(why);
  // The engine calls this, and so it is destroyed in a later closure.
  const auto finish = [this](const Status& result) {
    shared_.bridge->Post([self = shared_from_this(), result] { self->FinishStop(result); });
  };
  announce ? engine_->Leave(finish) : finish(absl::OkStatus());
}

void Lifecycle::FinishStop(const Status& result) {
  if (result_.has_value()) return;
  result_ = result;
  address_loss_.reset();
  if (own_io_ != nullptr) own_io_->EndStreams();
  if (host_ != nullptr) std::exchange(host_, nullptr)->OnStop();
  if (engine_ != nullptr) {
    engine_.reset();
    shared_.roster->Close();
    shared_.dispatcher->Close();
  }
  if (own_io_ != nullptr) own_io_->Close();
  for (const Done& done : std::exchange(waiting_, {})) done(result);
}

}  // namespace quern::gossip
