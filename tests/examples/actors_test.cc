// The examples in the headers about actors: how they are written, and what a handler may do.
// tools/lint compares each with the header that is named above it.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <concepts>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/quern.h"
#include "quern/runtime/any_actor.h"
#include "quern/runtime/function_actor.h"
#include "quern/runtime/pipe.h"
#include "quern/runtime/stop_token.h"
#include "quern/testing/step_system.h"

namespace actor_examples {

using namespace std::chrono_literals;
using quern::testing::StepSystem;
using ::testing::ElementsAre;

// ---- protocol.h

struct Get {};
struct Add {
  int64_t amount = 0;
};

struct CounterApi : quern::Protocol<int64_t(Get), void(Add)> {
  static constexpr std::string_view kKind = "counter";  // grains, and actors spawned by kind
};
static_assert(quern::Accepts<CounterApi, Add>);
static_assert(std::same_as<quern::ReplyOf<CounterApi, Get>, int64_t>);

// ---- actor.h

struct Tick {};
struct Counter : quern::Actor<CounterApi, void(Tick)> {
  int64_t On(const Get&) { return total_; }
  void On(const Add& m) { total_ += m.amount; }
  void On(const Tick&) { ++total_; }
  quern::TimerId tick_ = Every(1s, Tick{});
  int64_t total_ = 0;
};

TEST(ActorExample, CountsMessagesAndTicks) {
  StepSystem system;
  auto counter = system.Spawn<Counter>("counter").value();

  counter.Tell(Add{2});
  system.RunFor(3500ms);

  EXPECT_EQ(counter.Ask(Get{}).value(), 5);
}

struct Knock {};
struct Unlock {};
struct DoorApi : quern::Protocol<std::string(Knock), void(Unlock)> {};

struct Door : quern::Actor<DoorApi> {
  struct Open {
    static std::string On(Door&, const Knock&) { return "come in"; }
  };
  std::string On(const Knock&) { return "who is there?"; }
  void On(const Unlock&) { Become<Open>(); }
};

TEST(ActorExample, ChangesItsBehaviour) {
  StepSystem system;
  auto door = system.Spawn<Door>("door").value();

  EXPECT_EQ(door.Ask(Knock{}).value(), "who is there?");
  door.Tell(Unlock{});
  EXPECT_EQ(door.Ask(Knock{}).value(), "come in");
}

// ---- context.h and spawner.h

struct Work {};
struct WorkerApi : quern::Protocol<std::string(Work)> {};
struct Worker : quern::Actor<WorkerApi> {
  explicit Worker(std::string input) : input_(std::move(input)) {}
  std::string On(const Work&) { return input_; }
  std::string input_;
};
struct Line {
  std::string text;
};
struct LogApi : quern::Protocol<void(Line)> {};
struct Log : quern::Actor<LogApi> {
  explicit Log(std::string folder) : folder_(std::move(folder)) {}
  void On(const Line&) {}
  std::string folder_;
};

struct Start {
  std::string input;
};
struct StarterApi : quern::Protocol<void(Start)> {};
struct Starter : quern::Actor<StarterApi> {
  quern::Status On(const Start& m, quern::Context& context) {
    auto worker = context.Spawn<Worker>("worker-1", m.input);
    if (!worker.ok()) return worker.status();
    context.Grain<CounterApi>("starts").Tell(Add{1});
    return absl::OkStatus();
  }
};

TEST(ContextExample, SpawnsAChild) {
  StepSystem system;
  auto starter = system.Spawn<Starter>("starter").value();

  ASSERT_TRUE(starter.Ask(Start{"a.csv"}).ok());

  auto worker = system.Find<WorkerApi>("/starter/worker-1");
  EXPECT_EQ(worker.value().Ask(Work{}).value(), "a.csv");
}

// Runs `body` as the handler of an actor.
struct Run {};
struct RunnerApi : quern::Protocol<void(Run)> {};
template <typename Body>
void InHandler(quern::System& system, Body body) {
  auto runner = quern::SpawnFunction<RunnerApi>(
      system, "runner", [&body](const Run&, quern::Context& context) { return body(context); });
  EXPECT_TRUE(runner.value().Ask(Run{}).ok());
}

TEST(SpawnerExample, SpawnsUnderTheRootAndUnderAnActor) {
  StepSystem system;
  InHandler(system, [&](quern::Context& context) {
    const std::string input = "a.csv";
    auto log = system.Spawn<Log>("log", "/var/log/shop");  // quern::StatusOr<quern::Ref<LogApi>>
    auto worker = context.SpawnUnnamed<Worker>(input);     // in a handler: a child
    context.Grain<CounterApi>("starts").Tell(Add{1});
    EXPECT_EQ(log.value().path(), "/log");
    EXPECT_TRUE(worker.value().path().starts_with("/runner/")) << worker.value().path();
  });
}

// ---- death_watch.h

struct Hire {
  quern::Ref<WorkerApi> worker;
};
struct BossApi : quern::Protocol<void(Hire)> {};

struct Boss : quern::Actor<BossApi> {
  quern::Status On(const Hire& m, quern::Context& context) {
    return context.Watch(*this, m.worker);
  }
  void On(const quern::Terminated& m) { vacant_.push_back(m.path); }
  std::vector<std::string> vacant_;
};

TEST(DeathWatchExample, NotesWhichActorHasStopped) {
  StepSystem system;
  auto worker = system.Spawn<Worker>("worker", "").value();
  EXPECT_TRUE(system.Spawn<Boss>("boss").value().Ask(Hire{worker}).ok());

  Boss boss;  // outside a System, a plain object
  boss.On(quern::Terminated{.path = "/worker"});
  EXPECT_THAT(boss.vacant_, ElementsAre("/worker"));
}

// ---- deferred.h

struct Fetch {
  std::string url;
};
struct Page {
  std::string text;
};
struct HttpClient {
  template <typename Done>
  void Get(const std::string& url, Done done) {
    done("the page " + url);
  }
};
struct FetcherApi : quern::Protocol<Page(Fetch)> {};
struct Fetcher : quern::Actor<FetcherApi> {
  void On(const Fetch& m, quern::Deferred<Page> page) {
    client_.Get(m.url, [page = std::move(page)](std::string body) mutable {
      page.Answer(Page{std::move(body)});
    });
  }
  HttpClient client_;
};

TEST(DeferredExample, AnswersFromACallback) {
  StepSystem system;
  auto fetcher = system.Spawn<Fetcher>("fetcher").value();

  EXPECT_EQ(fetcher.Ask(Fetch{"/tea"}).value().text, "the page /tea");
}

// ---- extensions.h

struct Quote {
  std::string item;
};
struct PriceTable {
  double PriceOf(const std::string& item) const { return item == "tea" ? 2.5 : 0; }
};
struct ShopApi : quern::Protocol<double(Quote)> {};

struct Shop : quern::Actor<ShopApi> {
  double On(const Quote& m, quern::Context& context) {
    return context.Dependency<PriceTable>()->PriceOf(m.item);
  }
};

TEST(ExtensionsExample, GivesActorsAnObjectOfTheProgram) {
  auto prices = std::make_shared<PriceTable>();
  auto system = quern::System::Start({.extensions = quern::Extensions().With(prices)}).value();
  EXPECT_EQ(system->Spawn<Shop>("shop").value().Ask(Quote{"tea"}).value(), 2.5);
}

// ---- any_actor.h

TEST(AnyActorExample, SpreadsMessagesOfAnyApi) {
  StepSystem system;
  const std::vector<quern::Ref<WorkerApi>> workers = {system.Spawn<Worker>("a", "one").value(),
                                                      system.Spawn<Worker>("b", "two").value()};
  struct Spread : quern::AnyActor {
    explicit Spread(std::vector<quern::Ref<WorkerApi>> to) : to_(std::move(to)) {}
    void OnAny(const quern::AnyMessage&, quern::Context& context) {
      (void)context.Forward(to_[next_++ % to_.size()]);
    }
    std::vector<quern::Ref<WorkerApi>> to_;
    size_t next_ = 0;
  };
  auto spread = quern::As<WorkerApi>(system.Spawn<Spread>("spread", workers).value());
  EXPECT_EQ(spread.Ask(Work{}).value(), "one");
  EXPECT_EQ(spread.Ask(Work{}).value(), "two");
}

// ---- function_actor.h

struct Greet {
  std::string name;
};
struct Count {};
struct GreeterApi : quern::Protocol<std::string(Greet), int(Count)> {};
struct Ping {};
struct PingApi : quern::Protocol<bool(Ping)> {};

TEST(FunctionActorExample, AnswersWithTheFunctionOfTheMessage) {
  StepSystem system;
  InHandler(system, [&](quern::Context& context) {
    auto greeter = quern::SpawnFunction<GreeterApi>(
        system, "greeter", [](const Greet& m) { return "Hello, " + m.name + "!"; },
        [count = 0](const Count&) mutable { return ++count; });
    auto quiet = quern::SpawnFunction<PingApi>(context, [](const Ping&) { return true; });
    EXPECT_EQ(greeter.value().Ask(Greet{"Ada"}).value(), "Hello, Ada!");
    EXPECT_EQ(greeter.value().Ask(Count{}).value(), 1);
    EXPECT_TRUE(quiet.value().Ask(Ping{}).value());
  });
}

// ---- handler_status.h

struct Order {
  int total = 0;
};
struct Receipt {
  int total = 0;
};
struct Counted {};
struct TillApi : quern::Protocol<Receipt(Order), void(Counted)> {};
struct Till : quern::Actor<TillApi> {
  quern::StatusOr<Receipt> On(const Order& m, quern::Context& context) {
    if (counting_) return context.Stash();  // the reply comes when it is handled again
    return Receipt{m.total};
  }
  void On(const Counted&, quern::Context& context) {
    counting_ = false;
    context.UnstashAll();
  }
  bool counting_ = true;
};

TEST(HandlerStatusExample, PutsAMessageAside) {
  StepSystem system;
  auto till = system.Spawn<Till>({.stash_capacity = 10}, "till").value();

  quern::Pending<Receipt> receipt = till.AskAsync(Order{5});
  system.RunUntilIdle();
  EXPECT_FALSE(receipt.ready());
  till.Tell(Counted{});

  EXPECT_EQ(receipt.Await().value().total, 5);
}

// ---- pipe.h

struct Row {
  int value = 0;
};

namespace rows {

struct Fetch {
  int id = 0;
};
struct RowsApi : quern::Protocol<Row(Fetch)> {};
struct Rows : quern::Actor<RowsApi> {
  Row On(const Fetch& m) { return Row{10 * m.id}; }
};

struct Load {
  int id = 0;
};
struct Loaded {
  quern::StatusOr<Row> row;
};
struct Last {};
struct LoaderApi : quern::Protocol<void(Load), int(Last)> {};
struct Loader : quern::Actor<LoaderApi, void(Loaded)> {
  explicit Loader(quern::Ref<RowsApi> rows) : rows_(std::move(rows)) {}
  quern::Status On(const Load& m, quern::Context& context) {
    auto load = [rows = rows_, id = m.id] { return rows.Ask(Fetch{id}); };  // StatusOr<Row>
    auto loaded = [](quern::StatusOr<Row> row) { return Loaded{std::move(row)}; };
    return context.PipeTo(Self(), load, loaded, {.timeout = 200ms});
  }
  void On(const Loaded& m) { last_ = m.row.value().value; }
  int On(const Last&) { return last_; }
  quern::Ref<RowsApi> rows_;
  int last_ = 0;
};

TEST(PipeExample, TheResultArrivesAsAMessage) {
  StepSystem system;
  auto loader = system.Spawn<Loader>("loader", system.Spawn<Rows>("rows").value()).value();

  ASSERT_TRUE(loader.Ask(Load{4}).ok());
  system.RunUntilIdle();

  EXPECT_EQ(loader.Ask(Last{}).value(), 40);
}

}  // namespace rows

// ---- stop_token.h

struct Import {
  std::vector<Row> rows;
};
struct TableApi : quern::Protocol<void(Import)> {};
struct Table : quern::Actor<TableApi> {
  explicit Table(int* sum) : sum_(sum) {}
  void Insert(const Row& row) { *sum_ += row.value; }
  quern::Status On(const Import& m, quern::Context& context) {
    for (const Row& row : m.rows) {
      if (context.stop_token().stop_requested()) return context.stop_token().status();
      Insert(row);
    }
    return absl::OkStatus();
  }
  int* sum_;
};

TEST(StopTokenExample, ALoopRunsToItsEndIfItIsNotStopped) {
  StepSystem system;
  int sum = 0;

  EXPECT_TRUE(system.Spawn<Table>("table", &sum).value().Ask(Import{{Row{1}, Row{2}}}).ok());

  EXPECT_EQ(sum, 3);
}

// ---- timer.h

namespace sensor {

struct Start {};
struct Stop {};
struct Read {};
struct SensorApi : quern::Protocol<void(Start), void(Stop), int(Read)> {};

struct Tick {};
struct Sensor : quern::Actor<SensorApi, void(Tick)> {
  void On(const Start&) { tick_ = Every(1s, Tick{}); }
  void On(const Stop&) { Cancel(tick_); }
  void On(const Tick&) { ++readings_; }
  int On(const Read&) { return readings_; }
  quern::TimerId tick_ = 0;
  int readings_ = 0;
};

TEST(TimerExample, TicksUntilItIsCancelled) {
  StepSystem system;
  auto sensor = system.Spawn<Sensor>("sensor").value();

  sensor.Tell(Start{});
  system.RunFor(3500ms);
  sensor.Tell(Stop{});
  system.RunFor(10s);

  EXPECT_EQ(sensor.Ask(Read{}).value(), 3);
}

}  // namespace sensor
}  // namespace actor_examples
