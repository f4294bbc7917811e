#include "quern/channel/topics.h"

#include <algorithm>
#include <atomic>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "durable/parked_queues.h"
#include "quern/channel/internal/durable_checks.h"
#include "quern/gossip/gossip.h"
#include "quern/runtime/internal/cause.h"
#include "topic/bridge_network.h"
#include "topic/broker.h"
#include "topic/topic_log.h"
#include "topic/topic_network.h"

namespace quern {
namespace {

Status Refuse(std::string_view topic, const char* why) {
  return durable::Explain(absl::InvalidArgumentError(why), "topic", topic);
}

Status CheckTypeName(std::string_view topic, std::string_view type) {
  return durable::Explain(durable::CheckName("name of the type", type), "topic", topic);
}

StatusOr<Published> PublishAfterSaves(const std::shared_ptr<topic::Broker>& broker,
                                      const topic::Publication& publication) {
  if (Status valid = broker->Check(publication); !valid.ok()) return valid;
  channel::RunAfterSaves(
      [broker, name = std::string(publication.topic), type = std::string(publication.type),
       value = std::string(publication.value), sign = publication.sign, stays = publication.stays] {
        topic::Publication held{.topic = name, .type = type, .value = value, .sign = sign};
        held.stays = stays;
        broker->Publish(held, Duration::zero(), /*always=*/true).IgnoreError();
      });
  return Published();
}

}  // namespace

struct Topics::State {
  State(const TopicsOptions& options, channel::HubHooks given)
      : hooks(std::move(given)),
        own_logger(options.logger != nullptr
                       ? nullptr
                       : StderrLogger("topics", LogLevel::kWarn, LogFormat::kText, *options.clock)),
        logger(options.logger != nullptr ? *options.logger : *own_logger),
        broker(std::make_shared<topic::Broker>(
            channel::WaitContext{options.clock, hooks.simulated_wait}, hooks.decode_scope)) {}

  // Returns the log, which can no longer be replaced then.
  StatusOr<topic::TopicLog*> UseLog(std::string_view topic) {
    const absl::MutexLock lock(&mutex);
    if (log == nullptr) {
      return durable::Explain(
          absl::FailedPreconditionError("the hub has no durable store: call SetDurableStore(), or "
                                        "run the node with a NATS control plane"),
          "topic", topic);
    }
    log_used = true;
    return log.get();
  }

  topic::ClaimName ClaimOf(const SubscriptionOptions& options) {
    const absl::MutexLock lock(&mutex);
    return options.name.empty() ? nullptr : claim_name;
  }

  void Unlink() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
    broker->signals().SetNetwork(nullptr);
    if (link != nullptr) std::exchange(link, nullptr)->Remove();
    broker->EndAttachment(attachment);
  }

  const channel::HubHooks hooks;
  const std::unique_ptr<Logger> own_logger;
  Logger& logger;
  const std::shared_ptr<topic::Broker> broker;
  std::atomic<bool> in_datacenter{false};
  absl::Mutex mutex;
  std::shared_ptr<gossip::ExtensionLink> link ABSL_GUARDED_BY(mutex);
  uint64_t attachment ABSL_GUARDED_BY(mutex) = 0;
  std::unique_ptr<topic::TopicLog> log ABSL_GUARDED_BY(mutex);
  topic::ClaimName claim_name ABSL_GUARDED_BY(mutex);
  bool log_used ABSL_GUARDED_BY(mutex) = false;
  bool stopped ABSL_GUARDED_BY(mutex) = false;
};

Topics::Topics(const TopicsOptions& options, channel::HubHooks hooks)
    : state_(std::make_unique<State>(options, std::move(hooks))) {}

Topics::~Topics() { Stop(); }

void Topics::Attach(gossip::Gossip& gossip) {
  State& state = *state_;
  const absl::MutexLock lock(&state.mutex);
  if (state.stopped) return;
  state.Unlink();
  state.attachment = state.broker->NextAttachment();
  const auto network = std::make_shared<topic::TopicNetwork>(state.broker, state.attachment);
  state.link = gossip.Extend(gossip::ExtensionId::kTopics, network);
  // The Gossip keeps the extension for as long as it runs the closures of its link.
  state.broker->signals().SetNetwork(
      [link = state.link, raw = network.get()] { link->Post([raw] { raw->Serve(); }); });
  state.broker->signals().Poke();
}

void Topics::Detach() {
  state_->broker->Flush(topic_limits::kDetachWait, /*cancellable=*/false).IgnoreError();
  const absl::MutexLock lock(&state_->mutex);
  state_->Unlink();
}

std::unique_ptr<internal::TopicBridge> Topics::OpenBridge(internal::BridgeHost host) {
  return std::make_unique<topic::BridgeNetwork>(state_->broker, std::move(host));
}

Duration Topics::ExportWait() const { return state_->broker->ExportWait(); }

void Topics::SetNameClaims(topic::ClaimName claim) {
  const absl::MutexLock lock(&state_->mutex);
  state_->claim_name = std::move(claim);
}

void Topics::NoteDatacenter() { state_->in_datacenter = true; }

Status Topics::CheckScope(std::string_view pattern, const SubscriptionOptions& options) const {
  if (options.local || !topic::IsDurable(options) || !state_->in_datacenter)
    return absl::OkStatus();
  return durable::Explain(
      absl::FailedPreconditionError(
          "this node belongs to a datacenter, whose log lacks the messages of the others: set "
          "SubscriptionOptions::local or QUERN_LOCAL_SUBSCRIPTIONS=yes, and subscribe in each "
          "datacenter that publishes"),
      "topic", pattern);
}

Status Topics::SetDurableStore(std::shared_ptr<DurableStore> store, LogSpec log) {
  if (store == nullptr) return absl::InvalidArgumentError("topics: the durable store is null");
  if (Status valid = durable::CheckLog(log); !valid.ok()) {
    return durable::Explain(valid, "durable log", log.name);
  }
  if (log.name != durable::kDefaultLog && state_->hooks.on_queue != nullptr)
    state_->hooks.on_queue(log.name, durable::kLogType);
  auto next = std::make_unique<topic::TopicLog>(std::move(store), std::move(log),
                                                state_->broker->context());
  const absl::MutexLock lock(&state_->mutex);
  if (state_->stopped) return internal::StopError("topics: the hub has stopped");
  if (state_->log_used) {
    return absl::FailedPreconditionError("topics: another durable store has been used already");
  }
  state_->log.swap(next);
  return absl::OkStatus();
}

StatusOr<Published> Topics::PublishBytes(std::string_view topic, std::string_view type,
                                         std::string_view bytes, internal::Sign sign,
                                         const PublishOptions& options) {
  if (Status valid = ValidateTopic(topic); !valid.ok()) return valid;
  if (Status valid = CheckTypeName(topic, type); !valid.ok()) return valid;
  topic::Broker& broker = *state_->broker;
  topic::Publication publication{.topic = topic, .type = type, .value = bytes};
  publication.sign = internal::SignBeside(sign, bytes);
  publication.stays = options.this_datacenter_only;
  if (!options.durable && options.id.empty() && channel::SavesAwaitReply()) {
    return PublishAfterSaves(state_->broker, publication);
  }
  if (Status saved = channel::BeginSend(); !saved.ok()) return saved;
  if (state_->hooks.before_publish != nullptr) state_->hooks.before_publish();
  if (!options.durable) {
    if (!options.id.empty()) return Refuse(topic, "only a durable message can have an id");
    return broker.Publish(publication, options.timeout, /*always=*/false);
  }
  const Time deadline = broker.context().DeadlineAfter(options.timeout);
  if (Status valid = broker.Check(publication); !valid.ok()) return valid;
  const StatusOr<topic::TopicLog*> log = state_->UseLog(topic);
  if (!log.ok()) return log.status();
  const StatusOr<DurableWrite> written = (*log)->Append(publication, options);
  if (!written.ok()) return written.status();
  if (written->duplicate) return Published{.sequence = written->sequence, .duplicate = true};
  // The message is stored, so the call has succeeded whatever the other subscribers do.
  publication.log_sequence = written->sequence;
  const Duration left = deadline == kNever ? Duration::max() : deadline - broker.context().Now();
  Published published = broker.Publish(publication, left, /*always=*/true).value_or(Published());
  published.sequence = written->sequence;
  return published;
}

StatusOr<channel::ReceiveHandle> Topics::Open(
    std::string_view pattern, const topic::TopicType& type, const SubscriptionOptions& options,
    std::string listener, std::function<void()>* count_loss, bool resumes,
    std::shared_ptr<topic::Spool> spool, std::shared_ptr<topic::Cursor> cursor) {
  if (Status valid = ValidateTopicPattern(pattern); !valid.ok()) return valid;
  if (Status valid = CheckTypeName(pattern, type.message.wire_name()); !valid.ok()) return valid;
  if (options.buffer == 0 || options.buffer > kChannelBufferMax || options.buffer_bytes == 0) {
    return Refuse(pattern, "buffer is not between 1 and 16,777,216, or buffer_bytes is 0");
  }
  if (options.park_after != Duration::max() &&
      (options.park_after < Duration::zero() || options.tries > 0 || !topic::IsDurable(options) ||
       listener.empty())) {
    return Refuse(pattern,
                  "park_after is for the durable subscription of an actor or grain; it must not be "
                  "negative, and excludes tries");
  }
  if (Status valid = CheckScope(pattern, options); !valid.ok()) return valid;
  if (!options.name.empty()) listener = options.name;
  channel::ReceiveHandle handle;
  auto subscription = std::make_unique<topic::Subscription>(
      topic::Subscription::Setup{{type.message, std::string(pattern), state_->broker->context(),
                                  state_->hooks.decode_scope},
                                 type,
                                 options,
                                 std::move(listener),
                                 state_->broker->totals(),
                                 state_->logger,
                                 state_->hooks.on_queue,
                                 std::move(spool),
                                 std::move(cursor)},
      &handle);
  if (count_loss != nullptr) *count_loss = subscription->LossCounter();
  Status added;
  if (topic::IsDurable(options)) {
    const StatusOr<topic::TopicLog*> log = state_->UseLog(pattern);
    if (!log.ok()) return log.status();
    added = (*log)->Subscribe(std::move(subscription), options, state_->ClaimOf(options), resumes);
  } else {
    added = state_->broker->Subscribe(std::move(subscription));
  }
  if (!added.ok()) return added;
  return handle;
}

Status Topics::DropSubscription(const std::string& name) {
  const StatusOr<topic::TopicLog*> log = state_->UseLog(name);
  if (!log.ok()) return log.status();
  return (*log)->Drop(name, state_->ClaimOf({.name = name}));
}

StatusOr<Duration> Topics::NoteFailure(const std::string& subscriber, uint64_t sequence) {
  const StatusOr<topic::TopicLog*> log = state_->UseLog(subscriber);
  if (!log.ok()) return log.status();
  return (*log)->NoteFailure(subscriber, sequence);
}

Status Topics::AwaitSubscribers(std::string_view topic, std::string_view type, size_t count,
                                Duration timeout) {
  if (Status valid = ValidateTopic(topic); !valid.ok()) return valid;
  return state_->broker->AwaitSubscribers(topic, type, count, timeout);
}

Status Topics::Flush(Duration timeout) {
  return state_->broker->Flush(timeout, /*cancellable=*/true);
}

Topics::Losses Topics::losses() const {
  const topic::Totals& totals = *state_->broker->totals();
  return {totals.lost, totals.interruptions};
}

TopicStats Topics::Stats() const {
  TopicStats stats = state_->broker->Stats();
  {
    const absl::MutexLock lock(&state_->mutex);
    if (state_->log != nullptr) state_->log->AddTo(&stats);
  }
  std::ranges::stable_sort(stats.subscriptions, {}, &TopicStats::Subscription::pattern);
  return stats;
}

void Topics::Stop() {
  topic::TopicLog* log = nullptr;
  {
    const absl::MutexLock lock(&state_->mutex);
    if (std::exchange(state_->stopped, true)) return;
    log = state_->log.get();
  }
  Detach();
  state_->broker->Stop();
  if (log != nullptr) log->Stop();
}

}  // namespace quern
