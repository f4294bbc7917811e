// The shapes between two members of a cluster. Only the other process hosts the receivers.

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "../remote/broker.h"
#include "board.h"
#include "quern/cluster_node.h"
#include "shapes.h"
#include "stage.h"

namespace quern::bench::shapes {

// A Question that its receiver passes on to a clerk in the asker's process.
struct Inquiry {
  Question question;
};

struct ClerkApi : Protocol<int64_t(Question)> {
  static constexpr std::string_view kKind = "clerk";
};
struct SessionApi : Protocol<void(Item)> {
  static constexpr std::string_view kKind = "session";
};
struct UserApi : Protocol<void(Item), int64_t(Question), int64_t(Inquiry)> {
  static constexpr std::string_view kKind = "user";
};

struct SpawnSessions {
  int64_t first = 0;
  int64_t count = 0;
};
struct MeetClerks {
  std::vector<Ref<ClerkApi>> clerks;
};
struct AwaitReports {
  int64_t reports = 0;
};
struct Mark {
  bool begins = false;
};
struct StewardApi : Protocol<std::vector<Ref<SessionApi>>(SpawnSessions), void(MeetClerks),
                             int64_t(AwaitReports), double(Mark)> {
  static constexpr std::string_view kKind = "steward";
};

namespace {

constexpr std::string_view kKeyPrefix = "user-";
constexpr int64_t kSessionsPerAsk = 5000;
constexpr Duration kAskTimeout = std::chrono::seconds(30);  // the default is too short for valgrind

std::string KeyOf(int64_t receiver) { return std::string(kKeyPrefix) + std::to_string(receiver); }

// The state that the receivers of the other process share.
struct Shared {
  Board board;
  std::vector<Ref<ClerkApi>> clerks;  // set before the first Inquiry
};

struct Clerk : Actor<ClerkApi> {
  int64_t On(const Question& m) { return m.value; }
};

class Session : public Actor<SessionApi> {
 public:
  explicit Session(Tally tally) : tally_(tally) {}
  void On(const Item& m) { tally_.Add(m.value + std::ssize(m.text), m.total); }

 private:
  Tally tally_;
};

class User : public Grain<UserApi> {
 public:
  explicit User(Shared* shared) : shared_(shared) {}

  Status OnActivate() override {
    tally_ = Tally(&shared_->board, std::stoll(key().substr(kKeyPrefix.size())));
    return absl::OkStatus();
  }
  void On(const Item& m) { tally_.Add(m.value + std::ssize(m.text), m.total); }
  int64_t On(const Question& m) {
    tally_.Add(m.value + std::ssize(m.text), m.total);
    return m.value + tally_.receiver();
  }
  StatusOr<int64_t> On(const Inquiry& m) {
    const StatusOr<int64_t> value = shared_->clerks[tally_.receiver() % kAskers].Ask(m.question);
    if (!value.ok()) return value.status();
    tally_.Add(*value + std::ssize(m.question.text), m.question.total);
    return *value + tally_.receiver();
  }

 private:
  Shared* const shared_;
  Tally tally_{nullptr, 0};
};

// Prepares and measures the other process.
class Steward : public Actor<StewardApi> {
 public:
  explicit Steward(Shared* shared) : shared_(shared) {}

  std::vector<Ref<SessionApi>> On(const SpawnSessions& m, Context& context) {
    std::vector<Ref<SessionApi>> sessions;
    sessions.reserve(m.count);
    for (int64_t i = m.first; i < m.first + m.count; ++i) {
      sessions.push_back(
          Must(context.system().Spawn<Session>(KeyOf(i), Tally(&shared_->board, i))));
    }
    return sessions;
  }
  void On(const MeetClerks& m) { shared_->clerks = m.clerks; }
  StatusOr<int64_t> On(const AwaitReports& m) {
    return Offload([&] { return shared_->board.Await(m.reports); });
  }
  double On(const Mark& m) { return MarkMeasuredPart(m.begins); }

 private:
  Shared* const shared_;
};

std::unique_ptr<ClusterNode> StartMember(const std::string& name, const std::string& nats,
                                         int workers, std::vector<HostedKind> kinds = {}) {
  ClusterNodeOptions options{.cluster = "bench",
                             .control_plane = nats,
                             .kinds = std::move(kinds),
                             .node = name,
                             .log = LogLevel::kError,
                             .read_environment = false,
                             .allow_old_nats_server = true};
  options.system.workers = workers;
  return Must(ClusterNode::Start(options));
}

// Both members, as the one with the senders sees them.
class TwoProcesses {
 public:
  explicit TwoProcesses(const Setup& setup)
      : setup_(setup),
        text_(setup.bytes, 'x'),
        other_({nats_.url(), std::to_string(setup.workers)}),
        node_(StartMember("near", nats_.url(), setup.workers)),
        stage_(node_->system(),
               {.await = [this](int64_t n) { return Must(AskSteward(AwaitReports{n})); },
                .mark = [this](bool begins) { return Must(AskSteward(Mark{begins})); }}) {
    Must(node_->WaitForMembers(2, kWaveTimeout));
    steward_ = Must(node_->Find<StewardApi>("//far/steward"));
  }
  // The last sender may still be inside the stage.
  ~TwoProcesses() { node_->system().WaitUntilQuiet(); }

  std::vector<Ref<SessionApi>> NewSessions() {
    std::vector<Ref<SessionApi>> all;
    for (int64_t first = 0; first < setup_.population; first += kSessionsPerAsk) {
      const int64_t count = std::min(kSessionsPerAsk, setup_.population - first);
      all.append_range(Must(AskSteward(SpawnSessions{first, count})));
    }
    return all;
  }

  // Activates the whole population.
  std::vector<Ref<UserApi>> NewUsers() {
    std::vector<Ref<UserApi>> users;
    users.reserve(setup_.population);
    for (int64_t i = 0; i < setup_.population; ++i)
      users.push_back(node_->Grain<UserApi>(KeyOf(i)));
    Setup all = setup_;
    all.size = setup_.population;
    stage_.Prepare(Plan::EachOnce(all, 0), kAskers,
                   [&](const Operation& o, Context&) { Ask(users[o.receiver], o); });
    return users;
  }

  void NewClerks() {
    MeetClerks meet;
    for (int i = 0; i < kAskers; ++i) {
      meet.clerks.push_back(Must(node_->Spawn<Clerk>("clerk-" + std::to_string(i))));
    }
    Must(AskSteward(std::move(meet)));
  }

  // Sends again after a moment if flow control refuses, as docs/use/wire.md says.
  template <typename Api>
  void Tell(const Ref<Api>& receiver, const Operation& o, Context& context) const {
    while (receiver.Tell(Item{o.value, o.total, text_}) == TellResult::kFull) {
      Must(context.Sleep(std::chrono::milliseconds(1)));
    }
  }

  void Ask(const Ref<UserApi>& user, const Operation& o) const {
    CheckAnswer(user.Ask(QuestionOf(o), kAskTimeout), o.value + o.receiver);
  }

  Question QuestionOf(const Operation& o) const { return {o.value, o.total, text_}; }
  Stage& stage() { return stage_; }

 private:
  template <typename M>
  auto AskSteward(M message) const
      -> decltype(std::declval<Ref<StewardApi>>().Ask(std::move(message))) {
    return steward_.Ask(std::move(message), kWaveTimeout);
  }

  const Setup setup_;
  const std::string text_;
  const Broker nats_;
  const OtherProcess other_;
  const std::unique_ptr<ClusterNode> node_;
  Stage stage_;
  Ref<StewardApi> steward_;
};

template <typename Api>
Outcome TellRefs(const Setup& setup, TwoProcesses& both, const std::vector<Ref<Api>>& refs) {
  return both.stage().Measure(
      setup, ScatteredItems, kTellers,
      [&](const Operation& o, Context& context) { both.Tell(refs[o.receiver], o, context); });
}

}  // namespace

void ServeReceivers(const std::vector<std::string>& arguments) {
  Shared shared;
  const auto node =
      StartMember("far", arguments.at(0), std::stoi(arguments.at(1)), {KindOf<User>({}, &shared)});
  Must(node->Spawn<Steward>("steward", &shared));
  ServeAt(node->Members().front().address);
}

Outcome RemoteActorTells(const Setup& setup) {
  TwoProcesses both(setup);
  return TellRefs(setup, both, both.NewSessions());
}

Outcome RemoteGrainTells(const Setup& setup) {
  TwoProcesses both(setup);
  return TellRefs(setup, both, both.NewUsers());
}

Outcome RemoteKeyTells(const Setup& setup) {
  TwoProcesses both(setup);
  both.NewUsers();
  return both.stage().Measure(setup, ScatteredItems, kTellers,
                              [&](const Operation& o, Context& context) {
                                both.Tell(context.Grain<UserApi>(KeyOf(o.receiver)), o, context);
                              });
}

Outcome RemoteAsks(const Setup& setup) {
  TwoProcesses both(setup);
  const auto users = both.NewUsers();
  return both.stage().Measure(setup, ScatteredItems, kAskers, [&](const Operation& o, Context&) {
    both.Ask(users[o.receiver], o);
  });
}

Outcome RemoteFirstAsks(const Setup& setup) {
  TwoProcesses both(setup);
  // The warm-up takes the keys behind those of the measurement.
  int64_t first = setup.size;
  const auto plan_of = [&](const Setup& sized) {
    return Plan::EachOnce(sized, std::exchange(first, 0));
  };
  return both.stage().Measure(setup, plan_of, kAskers, [&](const Operation& o, Context& context) {
    both.Ask(context.Grain<UserApi>(KeyOf(o.receiver)), o);
  });
}

Outcome RemoteNestedAsks(const Setup& setup) {
  TwoProcesses both(setup);
  both.NewClerks();
  const auto users = both.NewUsers();
  return both.stage().Measure(setup, ScatteredItems, kAskers, [&](const Operation& o, Context&) {
    CheckAnswer(users[o.receiver].Ask(Inquiry{both.QuestionOf(o)}, kAskTimeout),
                o.value + o.receiver);
  });
}

}  // namespace quern::bench::shapes
