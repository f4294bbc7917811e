// A node whose accounts send each other money through their outboxes, for backup_test.py and state_test.py.
// QUERN_* variables configure it. It prints "ready", answers each line of its
// input with one line, and stops at the end of that.
//
//   open N     puts 1,000 cents into each of N accounts
//   run N      keeps transferring between them
//   more N     waits for N further transfers
//   audit N    waits until their outboxes are empty, and prints their sum
//   pad N      gives the account 0 a note of N bytes
//   widen N    gives N accounts a note of 8,000 bytes
//   send N     queues the jobs 0 to N - 1
//   take N     takes N jobs, and prints them
//   job N      queues the job <N>, adds a cent to the account 0 and then to 1, and finishes the job
//   cart N     adds N to a global cart and to a mirrored one, and prints both
//   diary N    records N events, and prints the numbers of replayed and of projected events, and of diaries
//              that a query finds; it needs QUERN_BANK_DIARY
//   pay N      makes N transfers from the account 0 to 1; with QUERN_BANK_CLOSED they stay in the outbox
//   balance N  prints that of one account, and calls no other
//   stock N    adds a cent to each of N boxes of the vault
//   keyed N    does so for one box with each of N idempotency keys, and prints the sum of the replies
//   churn N    keeps adding to 200 of N boxes at a time, which counts as a transfer
//   token N    prints the sortable token of a lock, which is global unless N is 0
//   publish N  publishes N durable messages, and prints the sequence of the last one
//   read N     prints the sequences of the next N messages of the subscription "audit"
//   spread 0   starts a singleton and an eager grain with a schedule; it needs QUERN_BANK_BRANCH
//   close N    clears the account N
//   park N     parks a message for the customer N, and one from its outbox
//   count 0    prints the numbers of boxes and of marks, the cents in the boxes, and those in the state

#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <future>
#include <iostream>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "quern/channel/internal/parking.h"
#include "quern/channels.h"
#include "quern/cluster/wake_event.h"
#include "quern/cluster_node.h"
#include "quern/locks.h"
#include "quern/named_actors.h"
#include "quern/outbox.h"
#include "quern/projection.h"
#include "quern/quern.h"
#include "quern/query.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/check.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/journal.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/stored_map.h"
#include "quern/schedules.h"
#include "quern/topics.h"

namespace bank {

struct Deposit {
  int64_t cents = 0;
};
struct Transfer {
  std::string to;
};
struct Credit {
  int64_t cents = 0;
};
struct Balance {};
struct Unconfirmed {};
struct Close {};
struct Pad {
  int64_t bytes = 0;
};
struct AccountApi
    : quern::Protocol<void(Deposit), void(Transfer), quern::Confirmation(quern::Batch<Credit>),
                      int64_t(Balance), int64_t(Unconfirmed), void(Pad), void(Close)> {
  static constexpr std::string_view kKind = "account";
};

struct Funds {
  int64_t cents = 0;
  std::string note;
  quern::Marks marks;
};

struct Account : quern::Grain<AccountApi> {
  quern::Status On(const Deposit& m) {
    return funds.Update([&](Funds& changed) { changed.cents += m.cents; });
  }
  quern::Status On(const Transfer& m, quern::Context& context) {
    return funds.Update([&](Funds& changed) {
      changed.cents -= 7;
      funds.Send(context.Grain<AccountApi>(m.to), Credit{7});
    });
  }
  quern::StatusOr<quern::Confirmation> On(const quern::Batch<Credit>& batch) {
    if (std::getenv("QUERN_BANK_CLOSED") != nullptr) return absl::UnavailableError("closed");
    return funds.SaveThen(
        funds->marks.Apply(batch, [&](const Credit& credit) { funds->cents += credit.cents; }));
  }
  int64_t On(const Balance&) { return funds->cents; }
  quern::Status On(const Close&) { return funds.Clear(); }
  int64_t On(const Unconfirmed&) { return static_cast<int64_t>(funds.stats().unconfirmed); }
  quern::Status On(const Pad& m) {
    return funds.Update(
        [&](Funds& changed) { changed.note.assign(static_cast<size_t>(m.bytes), 'x'); });
  }

  quern::StateWithOutbox<Funds, Credit> funds{this};
};

struct CartApi : quern::Protocol<int64_t(Deposit)> {
  static constexpr std::string_view kKind = "cart";
};
struct MirroredCartApi : quern::Protocol<int64_t(Deposit)> {
  static constexpr std::string_view kKind = "mirrored-cart";
};
template <typename Api>
struct Cart : quern::Grain<Api> {
  quern::StatusOr<int64_t> On(const Deposit& m) {
    return sum.Update([&](Deposit& changed) { return changed.cents += m.cents; });
  }
  quern::State<Deposit> sum{this};
};

struct Stock {
  int first = 0;
  int boxes = 0;
};
struct VaultApi : quern::Protocol<int64_t(Stock), std::string(Balance)> {
  static constexpr std::string_view kKind = "vault";
};
struct Box {
  int64_t cents = 0;
  std::string label;
};
struct Vault : quern::Grain<VaultApi> {
  quern::StatusOr<int64_t> On(const Stock& m) {
    for (int i = m.first; i < m.first + m.boxes; ++i) {
      Box& box = boxes.Edit(i);
      box = {box.cents + 1, std::string(200, 'x')};
    }
    total.set_mark("box " + std::to_string(m.first), static_cast<uint64_t>(total->cents) + 1);
    return total.SaveThen(total->cents += m.boxes);
  }
  std::string On(const Balance&) {
    int64_t cents = 0;
    for (const auto& [number, box] : boxes) cents += box.cents;
    return std::to_string(boxes.size()) + " " + std::to_string(total.marks().size()) + " " +
           std::to_string(cents) + " " + std::to_string(total->cents);
  }
  quern::State<Deposit> total{this};
  quern::StoredMap<int, Box> boxes{this, "boxes"};
};

struct DiaryApi : quern::Protocol<int64_t(Deposit)> {
  static constexpr std::string_view kKind = "diary";
};
struct Entries {
  int64_t count = 0;
  void Apply(const Credit& /*event*/) { ++count; }
};
struct Diary : quern::Grain<DiaryApi> {
  quern::StatusOr<int64_t> On(const Deposit& m) {
    if (quern::Status replayed = entries.Rebuild(); !replayed.ok()) return replayed;
    for (int64_t i = 0; i < m.cents; ++i) entries.Record(Credit{1});
    return entries.SaveThen(entries->count);
  }
  quern::Journal<Entries, Credit> entries{this};
};

using DiaryBatch = quern::Batch<quern::Recorded<Credit>>;
struct ReaderApi : quern::Protocol<quern::Confirmation(DiaryBatch), int64_t(Balance)> {
  static constexpr std::string_view kKind = "reader";
};
struct Reader : quern::Grain<ReaderApi> {
  quern::StatusOr<quern::Confirmation> On(const DiaryBatch& batch) {
    return read.SaveThen(read->marks.Apply(batch, [&](const auto& /*event*/) { ++read->cents; }));
  }
  int64_t On(const Balance&) { return read->cents; }
  quern::State<Funds> read{this};
};

quern::Projection Reading() {
  return quern::ProjectToGrain<ReaderApi, Credit>({.name = "reading", .kind = "diary"}, "r");
}

struct Move {
  std::string street;
};
struct CustomerApi : quern::Protocol<std::string(Move), void(quern::ScheduleTick)> {
  static constexpr std::string_view kKind = "customer";
};
// Keeps its street in its state, in a map, in a schedule and in its reply.
struct Customer : quern::Grain<CustomerApi> {
  quern::StatusOr<std::string> On(const Move& m) {
    const quern::Status set = quern::SetSchedule(
        Self(), "card", quern::When::After(std::chrono::hours(1)), {.data = m.street});
    if (!set.ok()) return set;
    former.Set(m.street, *address = m);
    return address.SaveThen(m.street);
  }
  void On(const quern::ScheduleTick&) {}
  quern::State<Move> address{this};
  quern::StoredMap<std::string, Move> former{this, "former"};
};

struct BranchApi : quern::Protocol<void(Balance), void(quern::ScheduleTick)> {
  static constexpr std::string_view kKind = "branch";
};
struct Branch : quern::Grain<BranchApi> {
  void On(const Balance&) {}
  void On(const quern::ScheduleTick&) {}
};
struct ClerkApi : quern::Protocol<void(Balance)> {
  static constexpr std::string_view kKind = "clerk";
  using Arguments = std::string;
};
struct Clerk : quern::Actor<ClerkApi> {
  explicit Clerk(const std::string& /*desk*/) {}
  void On(const Balance&) {}
};

constexpr int kTellers = 4;
constexpr auto kPatience = std::chrono::seconds(50);
constexpr auto kDurable = quern::DeliveryMode::kDurable;

class Bank {
 public:
  explicit Bank(quern::System& system) : system_(system) {}
  ~Bank() {
    stops_ = true;
    for (std::thread& teller : tellers_) teller.join();
  }

  std::string Do(const std::string& command, int n) {
    if (command == "audit") return std::to_string(Audit(n));
    if (command == "token") return Token(n);
    if (command == "publish") return std::to_string(Publish(n));
    if (command == "read") return Read(n);
    if (command == "take") return Take(n);
    if (command == "cart") return Add<CartApi>(n) + " " + Add<MirroredCartApi>(n);
    if (command == "diary") return Write(n);
    if (command == "balance") return std::to_string(At(n).Ask(Balance{}, kPatience).value());
    if (command == "stock") return vault().Ask(Stock{0, n}, kPatience).status().ToString();
    if (command == "keyed") return std::to_string(StockWithKeys(n));
    if (command == "count") {
      const quern::StatusOr<std::string> counts = vault().Ask(Balance{}, kPatience);
      return counts.value_or(counts.status().ToString());
    }
    if (command == "churn") tellers_.emplace_back([this, n] { KeepStocking(n); });
    for (int i = 0; command == "pay" && i < n; ++i) {
      QUERN_CHECK(At(0).Ask(Transfer{"1"}, kPatience).ok());
    }
    if (command == "close") return At(n).Ask(Close{}, kPatience).ToString();
    if (command == "pad") return At(0).Ask(Pad{n}, kPatience).ToString();
    for (int i = 0; command == "open" && i < n; ++i) {
      QUERN_CHECK(At(i).Ask(Deposit{1000}, kPatience).ok());
    }
    for (int i = 0; command == "widen" && i < n; ++i) {
      QUERN_CHECK(At(i).Ask(Pad{8000}, kPatience).ok());
    }
    for (int i = 0; command == "run" && i < kTellers; ++i) {
      tellers_.emplace_back([this, i, n] { KeepTransferring(i, n); });
    }
    for (const int goal = transfers_ + n; command == "more" && transfers_ < goal;) {
      transferred_.Wait(kPatience);
    }
    if (command == "spread") Spread();
    if (command == "send") Send(n);
    if (command == "job") SendAndFinish(n);
    if (command == "park") Park("customer/" + std::to_string(n));
    return "OK";
  }

 private:
  quern::Ref<AccountApi> At(int number) {
    return system_.Grain<AccountApi>(std::to_string(number));
  }

  quern::Ref<VaultApi> vault() { return system_.Grain<VaultApi>("v"); }

  int64_t StockWithKeys(int count) {
    int64_t sum = 0;
    for (int i = 0; i < count; ++i) {
      const std::string key = std::to_string(i);
      const quern::HeaderScope scope({{quern::kIdempotencyKeyHeader, key}});
      sum += vault().Ask(Stock{i, 1}, kPatience).value();
    }
    return sum;
  }

  void KeepStocking(int boxes) {
    constexpr int kAtOnce = 200;
    for (int first = 0; !stops_; first = (first + 7919) % (boxes - kAtOnce)) {
      if (vault().Ask(Stock{first, kAtOnce}, kPatience).ok()) ++transfers_;
      transferred_.Signal();
    }
  }

  // The two accounts of a transfer are far apart in the order of the keys, so in different pages of a read.
  void KeepTransferring(int teller, int accounts) {
    for (int from = teller; !stops_; from = (from + 37) % accounts) {
      const Transfer transfer{std::to_string((from + accounts / 2) % accounts)};
      if (At(from).Ask(transfer, kPatience).ok()) ++transfers_;
      transferred_.Signal();
    }
  }

  int64_t Audit(int accounts) {
    for (int i = 0; i < accounts; ++i) {
      while (At(i).Ask(Unconfirmed{}, kPatience).value() > 0) std::this_thread::yield();
    }
    int64_t sum = 0;
    for (int i = 0; i < accounts; ++i) sum += At(i).Ask(Balance{}, kPatience).value();
    return sum;
  }

  template <typename Api>
  std::string Add(int cents) {
    const quern::StatusOr<int64_t> sum = system_.Grain<Api>("c").Ask(Deposit{cents}, kPatience);
    return sum.ok() ? std::to_string(*sum) : sum.status().ToString();
  }

  std::string Write(int count) {
    const size_t found = quern::Query<DiaryApi, Entries>(system_).value().rows.size();
    const int64_t replayed = system_.Grain<DiaryApi>("d").Ask(Deposit{count}, kPatience).value();
    QUERN_CHECK(Reading().AwaitCaughtUp(system_, kPatience).ok());
    const int64_t projected = system_.Grain<ReaderApi>("r").Ask(Balance{}, kPatience).value();
    return std::to_string(replayed) + " " + std::to_string(projected) + " " + std::to_string(found);
  }

  std::string Token(int global) {
    const auto scope = global == 0 ? quern::LockScope::kDatacenter : quern::LockScope::kGlobal;
    const auto guard = quern::ClusterLock(system_, "books", scope).Acquire({.timeout = kPatience});
    return guard.value().token().ToSortable();
  }

  uint64_t Publish(int count) {
    const quern::PublishOptions durable{.timeout = kPatience, .durable = true};
    uint64_t last = 0;
    while (count-- > 0) last = system_.topics().Publish("rates.eu", "up", durable).value().sequence;
    return last;
  }

  std::string Read(int count) {
    const quern::SubscriptionOptions options{
        .replay = quern::Replay::FromStart(), .name = "audit", .local = true};
    const auto rates = system_.topics().Subscribe<std::string>("rates.eu", options).value();
    std::string sequences;
    while (count-- > 0)
      sequences += std::to_string(rates.Receive(kPatience).value().sequence) + " ";
    rates.Close();
    return sequences;
  }

  void Spread() {
    const auto branch = system_.Grain<BranchApi>("b");
    QUERN_CHECK(branch.Ask(Balance{}, kPatience).ok());
    QUERN_CHECK(
        quern::SetSchedule(branch, "audit", quern::When::Every(std::chrono::hours(1))).ok());
    QUERN_CHECK(quern::SpawnSingleton<ClerkApi>(system_, "c", "desk").ok());
  }

  void Park(const std::string& grain) {
    using Letter = quern::durable::ParkedLetter;
    for (const Letter& letter :
         {Letter{.receiver = grain},
          Letter{.source = "outbox of " + grain + " to account/0", .receiver = "account/0"}}) {
      const auto parked = std::make_shared<std::promise<quern::Status>>();
      system_.Service<quern::durable::Parking>().Park(
          letter, 1, absl::UnavailableError("closed"),
          [parked](const quern::Status& status) { parked->set_value(status); });
      QUERN_CHECK(parked->get_future().get().ok());
    }
  }

  void Send(int count) {
    const auto jobs = system_.Send<std::string>("letters", {.delivery = kDurable}).value();
    for (int i = 0; i < count; ++i) QUERN_CHECK(jobs.Send(std::to_string(i)).accepted());
  }

  void SendAndFinish(int number) {
    const auto jobs = system_.Send<std::string>("letters", {.delivery = kDurable}).value();
    QUERN_CHECK(jobs.Send("<" + std::to_string(number) + ">").accepted());
    for (const int account : {0, 1}) QUERN_CHECK(At(account).Ask(Deposit{1}, kPatience).ok());
    Take(1);
  }

  std::string Take(int count) {
    const auto jobs = system_.Receive<std::string>("letters", {.delivery = kDurable}).value();
    std::string taken;
    for (const std::string& job : jobs) {
      taken += job + " ";
      if (--count == 0) break;
    }
    jobs.Close();
    return taken;
  }

  quern::System& system_;
  std::atomic<bool> stops_{false};
  std::atomic<int> transfers_{0};
  quern::cluster::WakeEvent transferred_;
  std::vector<std::thread> tellers_;
};

}  // namespace bank

int main() {
  quern::MemoryStateStore own_store;
  quern::ClusterNodeOptions options = {
      .kinds = {quern::KindOf<bank::Account>(), quern::SchedulesKind(),
                quern::KindOf<bank::Vault>({.keep_replies = std::chrono::hours(1)}),
                quern::KindOf<bank::Cart<bank::CartApi>>(),
                quern::KindOf<bank::Cart<bank::MirroredCartApi>>(
                    {.placement = {.home_state = quern::HomeState::kMirrored}})}};
  if (std::getenv("QUERN_BANK_OWN_STORE") != nullptr) {
    options.kinds.push_back(
        quern::KindOf<bank::Cart<bank::CartApi>>({.kind = "own-cart", .state_store = &own_store}));
  }
  if (std::getenv("QUERN_BANK_DIARY") != nullptr) {
    options.kinds.insert(options.kinds.end(),
                         {quern::KindOf<bank::Diary>({.keep_events = true, .keep_json = true}),
                          quern::KindOf<bank::Reader>(), bank::Reading()});
  }
  if (std::getenv("QUERN_BANK_CUSTOMERS") != nullptr) {
    options.kinds.push_back(quern::KindOf<bank::Customer>({.keep_replies = std::chrono::hours(1)}));
  }
  if (std::getenv("QUERN_BANK_BRANCH") != nullptr) {
    options.kinds.insert(
        options.kinds.end(),
        {quern::KindOf<bank::Branch>({.placement = {.relocation = quern::Relocation::kEager}}),
         quern::NamedKindOf<bank::Clerk>()});
  }
  const auto node = quern::ClusterNode::Start(options);
  if (!node.ok()) {
    std::cerr << node.status().message() << "\n";
    return 1;
  }
  {
    bank::Bank bank((*node)->system());
    std::cout << "ready" << std::endl;
    int n = 0;
    for (std::string command; std::cin >> command >> n;) {
      std::cout << bank.Do(command, n) << std::endl;
    }
  }
  return (*node)->Stop().ok() ? 0 : 1;
}
