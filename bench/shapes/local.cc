// The shapes in one process.

#include <array>
#include <chrono>
#include <limits>
#include <numeric>
#include <stdexcept>
#include <string>
#include <vector>

#include "board.h"
#include "quern/topics.h"
#include "shapes.h"
#include "stage.h"

namespace quern::bench::shapes {
namespace {

// A system, its board and its stage.
class OneProcess {
 public:
  explicit OneProcess(const Setup& setup, Logger* logger = nullptr)
      : population_(setup.population),
        system_(OptionsOf(setup, logger)),
        stage_(system_, {.await = [this](int64_t reports) { return board_.Await(reports); }}) {}
  // The last sender may still be inside the stage.
  ~OneProcess() { system_.WaitUntilQuiet(); }

  // Returns the results of `spawn(name, tally)` for the whole population, once those have started.
  template <typename Spawn>
  auto Populate(const std::string& prefix, Spawn spawn) {
    std::vector<decltype(Must(spawn(prefix, Tally(nullptr, 0))))> refs;
    refs.reserve(population_);
    for (int64_t i = 0; i < population_; ++i) {
      refs.push_back(Must(spawn(prefix + std::to_string(i), Tally(&board_, i))));
    }
    system_.WaitUntilQuiet();
    return refs;
  }

  // Spawns the population from a class whose constructor takes a Tally.
  template <typename A>
  auto Populate() {
    return Populate("user-", [this](const std::string& name, Tally tally) {
      return system_.Spawn<A>(name, tally);
    });
  }

  System& system() { return system_; }
  Stage& stage() { return stage_; }

 private:
  static SystemOptions OptionsOf(const Setup& setup, Logger* logger) {
    SystemOptions options;
    options.workers = setup.workers;
    if (logger != nullptr) options.logger = logger;
    return options;
  }

  const int64_t population_;
  Board board_;
  System system_;
  Stage stage_;
};

struct ReaderApi : Protocol<void(TopicMessage<Item>)> {};

class Reader : public Actor<ReaderApi> {
 public:
  explicit Reader(Tally tally) : tally_(tally) {}
  void OnStart(Context& context) {
    Must(context.system().topics().Subscribe<Item>("prices.>", Self()));
  }
  void On(const TopicMessage<Item>& m) {
    tally_.Add(m.value.value + std::ssize(m.value.text), m.value.total);
  }

 private:
  Tally tally_;
};

struct ListenerApi : Protocol<void(Item)> {};

class Listener : public Actor<ListenerApi> {
 public:
  explicit Listener(Tally tally) : tally_(tally) {}
  void OnStart(Context& context) {
    subscription_ = Must(context.system().events().Subscribe<Item>(Self()));
  }
  void On(const Item& m) { tally_.Add(m.value + std::ssize(m.text), m.total); }

 private:
  Tally tally_;
  EventSubscription subscription_;
};

struct Order {
  int64_t total = 0;
  std::string customer;
  std::vector<std::string> tags;
  std::vector<int64_t> amounts;
};
struct LedgerApi : Protocol<void(Order)> {};

class Ledger : public Actor<LedgerApi> {
 public:
  explicit Ledger(Tally tally) : tally_(tally) {}
  void On(const Order& m) {
    int64_t sum = std::reduce(m.amounts.begin(), m.amounts.end()) + std::ssize(m.customer);
    for (const std::string& tag : m.tags) sum += std::ssize(tag);
    tally_.Add(sum, m.total);
  }

 private:
  Tally tally_;
};

// The state that outlives the restarts of an actor.
struct Crashes {
  Tally tally;
  int64_t total = 0;
};
struct Crash {
  int64_t total = 0;
};
struct FragileApi : Protocol<void(Crash)> {};

// Each new object counts itself, and sends itself the next Crash.
class Fragile : public Actor<FragileApi> {
 public:
  explicit Fragile(Crashes* crashes) : crashes_(crashes) {}
  void OnStart() {
    const int64_t total = crashes_->total;
    if (total > 0 && crashes_->tally.Add(1, total)) Self().Tell(Crash{total});
  }
  void On(const Crash& m) {
    crashes_->total = m.total;
    throw std::runtime_error("a planned crash");
  }

 private:
  Crashes* const crashes_;
};

struct Result {
  int64_t value = 0;
  int64_t total = 0;
};
struct ParentApi : Protocol<void(Item), void(Result)> {};
struct JobApi : Protocol<void(Item)> {};

class Job : public Actor<JobApi> {
 public:
  explicit Job(Ref<ParentApi> parent) : parent_(std::move(parent)) {}
  void On(const Item& m, Context& context) {
    parent_.Tell(Result{m.value + std::ssize(m.text), m.total});
    context.Stop();
  }

 private:
  const Ref<ParentApi> parent_;
};

class Parent : public Actor<ParentApi> {
 public:
  explicit Parent(Tally tally) : tally_(tally) {}
  void On(const Item& m, Context& context) { Must(context.SpawnUnnamed<Job>(Self())).Tell(m); }
  void On(const Result& m) { tally_.Add(m.value, m.total); }

 private:
  Tally tally_;
};

struct AlarmApi : Protocol<void(Item)> {};

class Alarm : public Actor<AlarmApi, void(Result)> {
 public:
  explicit Alarm(Tally tally) : tally_(tally) {}
  void On(const Item& m) {
    After(std::chrono::milliseconds(1 + m.value % 10),
          Result{m.value + std::ssize(m.text), m.total});
  }
  void On(const Result& m) { tally_.Add(m.value, m.total); }

 private:
  Tally tally_;
};

struct OracleApi : Protocol<int64_t(Question)> {};

class Back : public Actor<OracleApi> {
 public:
  explicit Back(Tally tally) : tally_(tally) {}
  int64_t On(const Question& m) {
    tally_.Add(m.value + std::ssize(m.text), m.total);
    return m.value + tally_.receiver();
  }

 private:
  Tally tally_;
};

class Front : public Actor<OracleApi> {
 public:
  explicit Front(Ref<OracleApi> back) : back_(std::move(back)) {}
  StatusOr<int64_t> On(const Question& m) { return back_.Ask(m); }

 private:
  const Ref<OracleApi> back_;
};

template <typename A>
Outcome TellItems(const Setup& setup) {
  OneProcess here(setup);
  const auto actors = here.Populate<A>();
  const std::string text(setup.bytes, 'x');
  return here.stage().Measure(setup, ScatteredItems, kTellers, [&](const Operation& o, Context&) {
    actors[o.receiver].Tell(Item{o.value, o.total, text});
  });
}

}  // namespace

Outcome Topic(const Setup& setup) {
  OneProcess here(setup);
  here.Populate<Reader>();
  const std::string text(setup.bytes, 'x');
  return here.stage().Measure(setup, Plan::Broadcast, 1, [&](const Operation& o, Context& context) {
    Must(context.system().topics().Publish("prices.gold", Item{o.value, o.total, text}));
  });
}

Outcome Events(const Setup& setup) {
  OneProcess here(setup);
  here.Populate<Listener>();
  const std::string text(setup.bytes, 'x');
  return here.stage().Measure(setup, Plan::Broadcast, 1, [&](const Operation& o, Context& context) {
    context.system().events().Publish(Item{o.value, o.total, text});
  });
}

Outcome Payloads(const Setup& setup) {
  OneProcess here(setup);
  const auto ledgers = here.Populate<Ledger>();
  const std::string text(setup.bytes, 'x');
  // The prefix and each tag have 20 bytes, and the fixed amounts add up to 28.
  const auto plan_of = [](const Setup& sized) { return Plan::Scattered(sized, sized.bytes + 108); };
  return here.stage().Measure(setup, plan_of, kTellers, [&](const Operation& o, Context&) {
    Order order{.total = o.total,
                .customer = "customer-of-the-shop" + text,
                .tags = {},
                .amounts = {o.value, 1, 2, 3, 4, 5, 6, 7}};
    static constexpr std::array kTags = {"delivery-before-noon", "wrapped-as-a-present",
                                         "paid-with-a-giftcard"};
    order.tags.assign(kTags.begin(), kTags.end());
    ledgers[o.receiver].Tell(std::move(order));
  });
}

Outcome Restarts(const Setup& setup) {
  std::vector<Crashes> crashes;
  crashes.reserve(setup.population);
  // As in the peers, a restart has no pause, no limit and no line in the log.
  OneProcess here(setup, &NullLogger());
  const auto at_once = Supervisor()
                           .Restarts(std::numeric_limits<int>::max(), std::chrono::seconds(1))
                           .Backoff({.min = Duration::zero(), .max = Duration::zero()});
  const auto actors = here.Populate("user-", [&](const std::string& name, Tally tally) {
    return here.system().Spawn<Fragile>({.supervisor = at_once}, name,
                                        &crashes.emplace_back(tally));
  });
  return here.stage().Measure(setup, Plan::Counted, kTellers, [&](const Operation& o, Context&) {
    if (o.first) actors[o.receiver].Tell(Crash{o.total});
  });
}

Outcome Children(const Setup& setup) { return TellItems<Parent>(setup); }

Outcome Timers(const Setup& setup) { return TellItems<Alarm>(setup); }

Outcome NestedAsks(const Setup& setup) {
  OneProcess here(setup);
  const auto backs = here.Populate<Back>();
  const auto fronts = here.Populate("front-", [&](const std::string& name, Tally tally) {
    return here.system().Spawn<Front>(name, backs[tally.receiver()]);
  });
  const std::string text(setup.bytes, 'x');
  return here.stage().Measure(setup, ScatteredItems, kAskers, [&](const Operation& o, Context&) {
    CheckAnswer(fronts[o.receiver].Ask(Question{o.value, o.total, text}), o.value + o.receiver);
  });
}

}  // namespace quern::bench::shapes
