// The routes that deliver to an account later: outboxes, producers, reminders, projections and topics.

#include <map>

#include "account.h"
#include "quern/delivery.h"
#include "quern/outbox.h"
#include "quern/runtime/history.h"
#include "quern/topics.h"

namespace quern::storm {

// The Api of a grain that accepts pieces, and sends them on.
struct OriginApi : Protocol<void(Job)> {
  static constexpr std::string_view kKind = "origin";
};

namespace {

class OutboxOrigin : public SiteGrain<OriginApi> {
 public:
  using SiteGrain::SiteGrain;

  Status On(const Job& job, Context& context) {
    CountMessage(job);
    return count_.Update([&](int64_t& count) {
      ++count;
      count_.Send(FindAccount(context.system(), site(), site().piece(job.id).key), job);
    });
  }

 private:
  StateWithOutbox<int64_t, Job> count_{this};
};

class HistoryOrigin : public SiteGrain<OriginApi> {
 public:
  using SiteGrain::SiteGrain;

  Status On(const Job& job) {
    CountMessage(job);
    return count_.Update([&](int64_t& count) {
      ++count;
      history_.Record(job);
    });
  }

 private:
  State<int64_t> count_{this};
  History<Job> history_{this};
};

class ProducerOrigin : public SiteGrain<OriginApi> {
 public:
  ProducerOrigin(const Site& its_site, System* system) : SiteGrain(its_site), system_(*system) {}

  Status OnActivate() override {
    if (Status started = SiteGrain::OnActivate(); !started.ok()) return started;
    producer_ =
        ReliableProducer<Job>::Open(system_, FindAccount(system_, site(), 0),
                                    {.name = id().ToString(), .durable = true, .epoch = epoch()});
    return producer_.status();
  }
  Status On(const Job& job) {
    CountMessage(job);
    Status sent = producer_->Send(job).status();
    if (absl::IsFailedPrecondition(sent)) DeactivateSoon();
    return sent;
  }

 private:
  System& system_;
  StatusOr<ReliableProducer<Job>> producer_;
};

// Each caller has an origin of its own, so one origin sends to troubled accounts and to others.
class OriginRoute : public AccountRoute {
 public:
  using AccountRoute::AccountRoute;

  void Host(const Process& process, Kinds& kinds) override {
    AccountRoute::Host(process, kinds);
    kinds.emplace_back([site = SiteOf(process)](System& system) {
      GrainOptions options = site.OptionsOfGrains("origin");
      const Feature feature = site.stream->feature;
      if (feature == Feature::kOutbox) return system.Host<OutboxOrigin>(options, site);
      if (feature == Feature::kProducer) return system.Host<ProducerOrigin>(options, site, &system);
      options.keep_events = true;
      return system.Host<HistoryOrigin>(options, site);
    });
    if (stream().feature != Feature::kProjection) return;
    kinds.emplace_back(ProjectToGrain<AccountApi, Job>({.name = "accounts",
                                                        .kind = SiteOf(process).Kind("origin"),
                                                        .poll_every = std::chrono::seconds(1)},
                                                       "0"));
  }

  Status Send(const Process& process, Piece& piece) override {
    AccountOf(*process.system, SharesReceiver(stream()) ? 0 : piece.key);
    const std::string key = std::to_string(process.node % 2 + 2 * static_cast<int>(piece.role));
    return process.system->Grain<OriginApi>(key, SiteOf(process).Kind("origin"))
        .Ask(Job{piece.id}, FromMillis(piece.timeout));
  }
};

class ProducerRoute : public AccountRoute {
 public:
  using AccountRoute::AccountRoute;

  Status Open(const Process& process) override {
    auto producer = ReliableProducer<Job>::Open(*process.system, AccountOf(*process.system, 0));
    if (!producer.ok()) return producer.status();
    producers_.emplace(&process, *std::move(producer));
    return absl::OkStatus();
  }
  Status Send(const Process& process, Piece& piece) override {
    return producers_.at(&process).Send(Job{piece.id}, FromMillis(piece.timeout)).status();
  }

 private:
  std::map<const Process*, ReliableProducer<Job>> producers_;
};

class ReminderRoute : public AccountRoute {
 public:
  using AccountRoute::AccountRoute;

  Status Send(const Process& process, Piece& piece) override {
    return AccountOf(*process.system, piece.key).Ask(Remind{piece.id}, FromMillis(piece.timeout));
  }
};

// The accounts subscribe once, before the load begins.
class TopicRoute : public AccountRoute {
 public:
  using AccountRoute::AccountRoute;

  Status Open(const Process& process) override {
    if (stage().is_subscribed) return absl::OkStatus();
    const std::string& datacenter = stage().ledger.datacenter_of.at(process.node);
    if (!followed_.insert(IsDurable(stream()) ? datacenter : "").second) return absl::OkStatus();
    std::vector<Pending<void>> asks;
    asks.reserve(stream().keys);
    for (int key = 0; key < stream().keys; ++key) {
      asks.push_back(AccountOf(*process.system, key).AskAsync(Follow{}, kLongTimeout));
    }
    Status result;
    for (const Status& followed : AwaitAll(asks)) result.Update(followed);
    return result;
  }

  Status Send(const Process& process, Piece& piece) override {
    const std::string topic = SiteOf(process).Kind("account") + "." + std::to_string(piece.key);
    const PublishOptions options{.timeout = FromMillis(piece.timeout),
                                 .durable = IsDurable(stream())};
    return process.system->topics().Publish(topic, Job{piece.id}, options).status();
  }

 private:
  std::set<std::string> followed_;  // each datacenter has its own durable log
};

}  // namespace

std::unique_ptr<Route> NewDeliveryRoute(Stage& stage, const Stream& stream) {
  switch (stream.feature) {
    case Feature::kProducer:
      if (!IsDurable(stream)) return std::make_unique<ProducerRoute>(stage, stream);
      [[fallthrough]];
    case Feature::kOutbox:
    case Feature::kProjection:
      return std::make_unique<OriginRoute>(stage, stream);
    case Feature::kReminder:
      return std::make_unique<ReminderRoute>(stage, stream);
    case Feature::kTopic:
    case Feature::kDurableTopic:
      return std::make_unique<TopicRoute>(stage, stream);
    default:
      return nullptr;
  }
}

}  // namespace quern::storm
