// A node with something to see for each command of `quern`. QUERN_* variables configure it. It prints
// "ready" and the address of its admin port.

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <optional>
#include <string>
#include <string_view>

#include "quern/channels.h"
#include "quern/cluster_node.h"
#include "quern/delivery.h"
#include "quern/named_actors.h"
#include "quern/quern.h"
#include "quern/runtime/check.h"
#include "quern/topics.h"
#include "zoo.pb.h"

namespace zoo {

using std::chrono_literals::operator""h;
using std::chrono_literals::operator""ms;

struct Deposit {
  int32_t cents = 0;
};
struct Balance {};
struct Withdraw {
  int32_t cents = 0;
};
struct Note {
  std::string text;
};
struct LastNote {};
struct Header {
  std::string name;
};
struct Nap {};
struct AccountApi
    : quern::Protocol<int32_t(Deposit), int32_t(Balance), int32_t(Withdraw), void(Note),
                      std::string(LastNote), std::string(Header), int32_t(Nap)> {
  static constexpr std::string_view kKind = "account";
};

class Account : public quern::Grain<AccountApi> {
 public:
  int32_t On(const Deposit& m) { return cents_ += m.cents; }
  int32_t On(const Balance&) { return cents_; }
  quern::StatusOr<int32_t> On(const Withdraw& m) {
    if (m.cents > cents_) return absl::FailedPreconditionError("too little money; " + note_);
    return cents_ -= m.cents;
  }
  void On(const Note& m) { note_ = m.text; }
  std::string On(const LastNote&) { return note_; }
  std::string On(const Header& m, quern::Context& context) {
    return std::string(context.Header(m.name));
  }
  int32_t On(const Nap&, quern::Context& context) { return context.Sleep(1h).ok(); }

 private:
  int32_t cents_ = 0;
  std::string note_;
};

struct LibraryApi : quern::Protocol<Receipt(Book)> {
  static constexpr std::string_view kKind = "library";
};

struct Library : quern::Grain<LibraryApi> {
  Receipt On(const Book& book) {
    Receipt receipt;
    receipt.set_title(book.title());
    receipt.set_authors(book.authors_size());
    return receipt;
  }
};

struct Tie {
  std::string other;
};
struct Pull {};
struct KnotApi : quern::Protocol<void(Tie), int32_t(Pull)> {
  static constexpr std::string_view kKind = "knot";
};

// Two knots that are tied to each other wait for each other.
struct Knot : quern::Grain<KnotApi> {
  void On(const Tie& m, quern::Context& context) {
    const quern::Ref<AccountApi> arrived = context.Grain<AccountApi>("knots");
    arrived.Tell(Deposit{1});
    while (arrived.Ask(Balance{}).value_or(0) < 2) {
      if (!context.Sleep(10ms).ok()) return;
    }
    context.Grain<KnotApi>(m.other).Ask(Pull{}, {.timeout = 1h}).IgnoreError();
  }
  int32_t On(const Pull&) { return 0; }
};

struct Open {
  std::string prefix;
  int32_t count = 0;
};
struct Lose {};
struct Hire {
  std::string name;
};
struct KeeperApi : quern::Protocol<int32_t(Open), int32_t(Lose), int32_t(Hire), void(Note)> {
  static constexpr std::string_view kKind = "keeper";
};

struct Keeper : quern::Actor<KeeperApi> {
  // Activates accounts, and returns how many have answered.
  int32_t On(const Open& m, quern::Context& context) {
    int32_t opened = 0;
    for (int32_t i = 0; i < m.count; ++i) {
      opened += context.Grain<AccountApi>(m.prefix + std::to_string(i)).Ask(Balance{}).ok();
    }
    return opened;
  }

  // Causes a dead letter.
  int32_t On(const Lose&, quern::Context& context) {
    const quern::Ref<KeeperApi> gone = context.Spawn<Keeper>("gone").value();
    gone.StopAndWait(1h).IgnoreError();
    gone.Tell(Note{});
    return 0;
  }

  int32_t On(const Hire& m, quern::Context& context) { return context.Spawn<Keeper>(m.name).ok(); }
  void On(const Note&) {}
};

struct GuideApi : quern::Protocol<void(Note)> {
  static constexpr std::string_view kKind = "guide";
  using Arguments = std::string;
};

struct Guide : quern::Actor<GuideApi> {
  explicit Guide(const std::string& /*arguments*/) {}
  quern::Status OnStart(quern::Context& context) {
    return context.system().topics().Subscribe<Note>("notes", Self());
  }
  void On(const Note&) {}
};

// Withdraws from accounts without money: a pool and a durable channel park that, and another pool
// keeps trying.
class Debts {
 public:
  explicit Debts(quern::System& system)
      : parks_(Pool::Open(system, {.name = "debts", .park_after = 0ms}).value()),
        retries_(Pool::Open(system).value()),
        feed_(system.Receive<Withdraw>("bills\x1b", {.delivery = kDurable, .tries_max = 1})
                  .value()
                  .ReceiveInto(system.Grain<AccountApi>("billed"))
                  .value()) {
    system.Grain<AccountApi>("owing").Ask(Note{"\x1b[2J"}).IgnoreError();
    parks_.AddWorker(system.Grain<AccountApi>("owing")).IgnoreError();
    for (const int32_t cents : {1, 2, 4, 1000}) parks_.Submit({cents}).IgnoreError();
    retries_.AddWorker(system.Grain<AccountApi>("broke")).IgnoreError();
    retries_.Submit({1}).IgnoreError();
    system.Send<Withdraw>("bills\x1b", {.delivery = kDurable}).value().Send(Withdraw{5}).Wait();
  }

 private:
  using Pool = quern::WorkPool<Withdraw, int32_t>;
  static constexpr quern::DeliveryMode kDurable = quern::DeliveryMode::kDurable;

  Pool parks_;
  Pool retries_;
  quern::Feed feed_;
};

// Overtakes the abandoned name "gone" in a short log of topics, and fills the log for the name "slow".
void FillTopicLog(quern::System& system) {
  const auto store = system.Service<quern::SystemChannels>().durable_store();
  const quern::LogSpec log{.name = "short", .records_max = 8};
  quern::Topics& topics = system.topics();
  const auto publish = [&](const char* topic) {
    return topics.Publish(topic, "news", {.durable = true}).status();
  };
  QUERN_CHECK(topics.SetDurableStore(store, log).ok());
  store->SavePosition(log, "gone", 1, std::chrono::seconds(60), [](const quern::Status&) {});
  topics.Subscribe<std::string>("quiet", {.name = "slow"}).value().Close();
  for (int i = 0; i < 20; ++i) QUERN_CHECK(publish("busy").ok());
  for (int i = 0; i < 6; ++i) QUERN_CHECK(publish(i == 0 ? "quiet" : "busy").ok());
}

// Three releases of one state. The first is stored as earlier versions of Quern did, without a layout.
struct Coins {
  int32_t cents = 0;
};
struct BareCoins : Coins {};
struct LaterCoins {
  int32_t limit = 0;
  int32_t cents = 0;
};

struct PurseApi : quern::Protocol<int32_t(Deposit)> {
  static constexpr std::string_view kKind = "purse";
};
template <typename T>
struct Purse : quern::Grain<PurseApi> {
  quern::StatusOr<int32_t> On(const Deposit& m) {
    return coins.Update([&](T& changed) { return changed.cents += m.cents; });
  }
  quern::State<T> coins{this};
};

}  // namespace zoo

template <>
struct quern::Codec<zoo::BareCoins> {
  static void Encode(const zoo::Coins& coins, std::string* out) {
    Codec<zoo::Coins>::Encode(coins, out);
  }
  static Status Decode(std::string_view bytes, zoo::Coins* coins) {
    return Codec<zoo::Coins>::Decode(bytes, coins);
  }
};

int main() {
  const bool has_guide = std::getenv("QUERN_ZOO_GUIDE") != nullptr;
  quern::ClusterNodeOptions options = {.kinds = {quern::KindOf<zoo::Account>(),
                                                 quern::KindOf<zoo::Library>(),
                                                 quern::KindOf<zoo::Knot>()}};
  if (has_guide) options.kinds.emplace_back(quern::NamedKindOf<zoo::Guide>());
  const char* const purses = std::getenv("QUERN_ZOO_PURSES");
  const std::string_view release = purses == nullptr ? "" : purses;
  if (release == "1") options.kinds.emplace_back(quern::KindOf<zoo::Purse<zoo::BareCoins>>());
  if (release == "2") options.kinds.emplace_back(quern::KindOf<zoo::Purse<zoo::Coins>>());
  if (release == "3") options.kinds.emplace_back(quern::KindOf<zoo::Purse<zoo::LaterCoins>>());
  auto node = quern::ClusterNode::Start(options);
  if (!node.ok()) {
    std::cerr << node.status().message() << "\n";
    return 1;
  }
  (*node)->Spawn<zoo::Keeper>("keeper").value();
  if (has_guide) quern::SpawnNamed<zoo::GuideApi>((*node)->system(), "main", "").value();
  for (int i = 0; release == "1" && i < 300; ++i) {
    (*node)->Grain<zoo::PurseApi>(std::to_string(i)).Ask(zoo::Deposit{5000}).value();
  }
  std::optional<zoo::Debts> debts;
  if (std::getenv("QUERN_ZOO_DEBTS") != nullptr) debts.emplace((*node)->system());
  if (std::getenv("QUERN_ZOO_FULL_LOG") != nullptr) zoo::FillTopicLog((*node)->system());
  quern::System::CatchSignals();  // one may follow the next line at once
  std::cout << "ready " << (*node)->admin_address() << std::endl;
  return (*node)->RunUntilSignal().ok() ? 0 : 1;
}
