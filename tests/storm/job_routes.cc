// The routes of jobs that any worker can do: durable queues, channels and work pools.

#include <map>

#include "account.h"
#include "quern/channel/durable_queue.h"
#include "quern/channels.h"
#include "quern/delivery.h"
#include "worker.h"

namespace quern::storm {
namespace {

constexpr size_t kDeadLettersMax = 1000;

DeliveryMode ModeOf(const Stream& stream) {
  return IsDurable(stream) ? DeliveryMode::kDurable : DeliveryMode::kAtLeastOnce;
}

// A worker that takes its jobs from the channel with the name of its stream.
class Puller : public Worker {
 public:
  Status OnStart(Context& context) {
    if (Status started = Worker::OnStart(context); !started.ok()) return started;
    const Stream& stream = *context.Dependency<Site>()->stream;
    ReceiveOptions options;
    options.delivery = ModeOf(stream);
    auto jobs = context.system().Receive<Job>(NameOf(stream.feature), options);
    if (!jobs.ok()) return jobs.status();
    auto feed = jobs->ReceiveInto(Self());
    if (!feed.ok()) return feed.status();
    feed_ = *std::move(feed);
    return absl::OkStatus();
  }

 private:
  Feed feed_;
};

class ChannelRoute : public Route {
 public:
  using Route::Route;

  Status Open(const Process& process) override {
    const std::string name = NameOf(stream().feature);
    SpawnOptions options = SiteOf(process).OptionsOfActors();
    options.start_tries = 100;  // its start needs the store, and nothing would spawn it again
    const auto puller = process.system->Spawn<Puller>(options, name);
    if (!puller.ok()) return puller.status();
    pullers_[&process] = *puller;
    auto sender = process.system->Send<Job>(name, {.timeout = FromMillis(stream().timeout_ms),
                                                   .delivery = ModeOf(stream()),
                                                   .stay_open = true});
    if (!sender.ok()) return sender.status();
    senders_.emplace(&process, *std::move(sender));
    return absl::OkStatus();
  }

  Status Send(const Process& process, Piece& piece) override {
    const Receipt receipt = senders_.at(&process).Send(Job{piece.id}).Wait();
    // A channel in memory also rejects a job whose handler has begun and failed.
    piece.was_in_doubt = receipt.outcome() == SendOutcome::kUnknown || !IsDurable(stream());
    return receipt.status();
  }

  void Act(const Process& process, EventKind /*stash*/, bool begins) override {
    if (!begins) pullers_[&process].Tell(Reopen{});
  }

  Status FindSetAside(const Process& process) override {
    if (!IsDurable(stream())) return absl::OkStatus();
    const DurableQueue<Job> queue(process.system->Service<SystemChannels>().durable_store(),
                                  NameOf(stream().feature));
    const auto letters = queue.DeadLetters(1, kDeadLettersMax);
    if (!letters.ok()) return letters.status();
    for (const DeadJob<Job>& letter : *letters) {
      stage().GiveUp(letter.value.value().id, absl::AbortedError(letter.reason));
    }
    return absl::OkStatus();
  }

 private:
  std::map<const Process*, Ref<WorkerApi>> pullers_;
  std::map<const Process*, Sender<Job>> senders_;
};

// Each process has a pool.
class WorkPoolRoute : public AccountRoute {
 public:
  using AccountRoute::AccountRoute;

  Status Open(const Process& process) override {
    const auto report = [&stage = stage()](const Job& job, const Status& outcome) {
      stage.GiveUp(job.id, outcome);
    };
    auto pool = WorkPool<Job>::Open(*process.system, {.name = "pool"}, report);
    if (!pool.ok()) return pool.status();
    Shop& shop = shops_.emplace(&process, Shop{*std::move(pool)}).first->second;
    for (int i = 0; i < kPoolSize; ++i) {
      if (HasActors(stream())) {
        const auto actor = process.system->Spawn<Worker>(SiteOf(process).OptionsOfActors(),
                                                         "worker-" + std::to_string(i));
        if (!actor.ok()) return actor.status();
        shop.actors.push_back(*actor);
        shop.workers.emplace_back(*actor);
      } else {
        shop.workers.emplace_back(AccountOf(*process.system, i));
      }
      if (Status added = shop.pool.AddWorker(shop.workers.back()); !added.ok()) return added;
    }
    return absl::OkStatus();
  }

  // A worker of each process also joins the pools of the others, if it finds them.
  void Connect(const Process& process) override {
    if (stream().variant != 2) return;
    for (const std::string& peer : std::vector(process.peers)) {
      const auto pool = process.system->Find<WorkPoolApi>(peer + "/pool", std::chrono::seconds(1));
      if (pool.ok()) JoinWorkPool(*pool, shops_.at(&process).actors.back()).IgnoreError();
    }
  }

  Status Send(const Process& process, Piece& piece) override {
    return shops_.at(&process).pool.Submit(Job{piece.id}, FromMillis(piece.timeout));
  }

  void Act(const Process& process, EventKind kind, bool begins) override {
    AccountRoute::Act(process, kind, begins);
    const Shop& shop = shops_.at(&process);
    for (size_t i = 1; kind == EventKind::kResize && i < shop.workers.size(); ++i) {
      const WorkPool<Job>::Worker& worker = shop.workers[i];
      (begins ? shop.pool.RemoveWorker(worker) : shop.pool.AddWorker(worker)).IgnoreError();
    }
    if (kind != EventKind::kStash || begins) return;
    for (const Ref<WorkerApi>& actor : shop.actors) actor.Tell(Reopen{});
  }

 private:
  struct Shop {
    WorkPool<Job> pool;
    std::vector<WorkPool<Job>::Worker> workers = {};
    std::vector<Ref<WorkerApi>> actors = {};
  };

  std::map<const Process*, Shop> shops_;
};

}  // namespace

std::unique_ptr<Route> NewJobRoute(Stage& stage, const Stream& stream) {
  if (stream.feature == Feature::kWorkPool) return std::make_unique<WorkPoolRoute>(stage, stream);
  if (!IsOneOf(stream.feature, {Feature::kQueue, Feature::kChannel})) return nullptr;
  return std::make_unique<ChannelRoute>(stage, stream);
}

}  // namespace quern::storm
