// The examples of docs/guide/talking.md.

#include <deque>
#include <iostream>

#include "tour.h"

void ShowTell(quern::System& system) {
  const auto stock = SpawnStock(system, 0);
  // begin: tell
  quern::TellResult result = stock.Tell(Deliver{"tea", 10});
  std::cout << quern::TellResultName(result) << "\n";

  stock.StopAndWait(5s).IgnoreError();
  result = stock.Tell(Deliver{"tea", 10});
  std::cout << quern::TellResultName(result) << "\n";
  // end: tell
}

void ShowAsk(quern::System& system) {
  const auto stock = SpawnStock(system, 1);
  // begin: ask
  const auto clerk = system.Spawn<Clerk>("clerk", stock).value();  // `stock` goes to Clerk()
  std::cout << clerk.Ask(Sell{"ann", "tea"}).value() << "\n";
  std::cout << clerk.Ask(Sell{"bob", "tea"}).status() << "\n";
  // end: ask
}

void ShowTimeout(quern::System& system) {
  // begin: timeout
  const auto slow = system.Spawn<Supplier>("slow", 250, 1h).value();
  std::cout << slow.Ask(Price{"tea"}, 50ms).status().code() << "\n";

  slow.StopAndWait(5s).IgnoreError();
  std::cout << slow.Ask(Price{"tea"}).status() << "\n";
  // end: timeout
}

void ShowSeveralAsks(quern::System& system) {
  // begin: several-asks
  const std::vector suppliers = {system.Spawn<Supplier>("near", 300).value(),
                                 system.Spawn<Supplier>("far", 280).value()};
  const auto buyer = system.Spawn<Buyer>("buyer", suppliers).value();
  std::cout << "best offer: " << buyer.Ask(Price{"tea"}).value() << "\n";

  suppliers[1].StopAndWait(5s).IgnoreError();
  std::cout << "without /far: " << buyer.Ask(Price{"tea"}).value() << "\n";
  // end: several-asks
}

// begin: desk
class Desk : public quern::Actor<ClerkApi> {
 public:
  explicit Desk(quern::Ref<StockApi> stock) : stock_(std::move(stock)) {}

  quern::StatusOr<std::string> On(const Sell& m, quern::Context& context) {
    auto clerk = context.Child<ClerkApi>(m.item);
    if (!clerk.ok()) clerk = context.Spawn<Clerk>(m.item, stock_);  // a child, at its first use
    if (!clerk.ok()) return clerk.status();
    return context.Forward(*clerk);
  }

 private:
  const quern::Ref<StockApi> stock_;
};
// end: desk

void ShowForward(quern::System& system) {
  const auto stock = SpawnStock(system, 2);
  // begin: forward
  const auto desk = system.Spawn<Desk>("desk", stock).value();
  std::cout << desk.Ask(Sell{"ann", "tea"}).value() << "\n";

  const auto clerk = system.Find<ClerkApi>("/desk/tea").value();
  std::cout << clerk.Ask(Sell{"bob", "tea"}).value() << "\n";
  // end: forward
}

// begin: waiting-list
struct WaitForTable {};
struct TableFree {
  int table = 0;
};
struct WaitingListApi : quern::Protocol<int(WaitForTable), void(TableFree)> {};

class WaitingList : public quern::Actor<WaitingListApi> {
 public:
  void On(const WaitForTable&, quern::Deferred<int> reply) { guests_.push_back(std::move(reply)); }

  void On(const TableFree& m) {
    bool seated = false;
    while (!seated && !guests_.empty()) {
      seated = guests_.front().Answer(m.table);  // false if that guest has given up
      guests_.pop_front();
    }
  }

 private:
  std::deque<quern::Deferred<int>> guests_;
};
// end: waiting-list

void ShowDeferred(quern::System& system) {
  // begin: deferred
  const auto list = system.Spawn<WaitingList>("list").value();
  quern::Pending<int> ann = list.AskAsync(WaitForTable{}, 10min);
  quern::Pending<int> bob = list.AskAsync(WaitForTable{}, 10min);
  ann.Cancel();
  list.Tell(TableFree{7});
  std::cout << "bob gets table " << bob.Await().value() << "\n";
  // end: deferred
}

// begin: board
struct Refresh {};
struct BoardApi : quern::Protocol<void(Refresh), int(Price)> {};

struct Refreshed {
  quern::StatusOr<int> cents;
};

class Board : public quern::Actor<BoardApi, void(Refreshed)> {  // Refreshed is private
 public:
  explicit Board(quern::Ref<SupplierApi> supplier) : supplier_(std::move(supplier)) {}

  quern::Status On(const Refresh&, quern::Context& context) {
    auto work = [supplier = supplier_] { return supplier.Ask(Price{"tea"}, 30s); };
    auto wrap = [](quern::StatusOr<int> cents) { return Refreshed{std::move(cents)}; };
    return context.PipeTo(Self(), work, wrap);  // returns at once
  }
  void On(const Refreshed& m) { cents_ = m.cents.value_or(cents_); }
  int On(const Price&) { return cents_; }

 private:
  const quern::Ref<SupplierApi> supplier_;
  int cents_ = 300;
};
// end: board

void ShowPipe(quern::System& system) {
  const auto supplier = system.Spawn<Supplier>("supplier", 280).value();
  // begin: pipe
  const auto board = system.Spawn<Board>("board", supplier).value();
  Pause(system, supplier);
  board.Tell(Refresh{});
  std::cout << "while the supplier is busy: " << board.Ask(Price{"tea"}).value() << "\n";

  supplier.Resume().IgnoreError();
  system.WaitUntilQuiet();
  std::cout << "afterwards: " << board.Ask(Price{"tea"}).value() << "\n";
  // end: pipe
}

// begin: door
struct Enter {
  std::string customer;
};
struct Open {};
struct DoorApi : quern::Protocol<std::string(Enter), void(Open)> {};

class Door : public quern::Actor<DoorApi> {
 public:
  quern::StatusOr<std::string> On(const Enter& m, quern::Context& context) {
    if (!open_) return context.Stash();
    return "welcome, " + m.customer;
  }
  void On(const Open&, quern::Context& context) {
    open_ = true;
    context.UnstashAll();
  }

 private:
  bool open_ = false;
};
// end: door

void ShowStash(quern::System& system) {
  // begin: stash
  const auto door = system.Spawn<Door>({.stash_capacity = 100}, "door").value();
  quern::Pending<std::string> early = door.AskAsync(Enter{"ann"});
  door.Tell(Open{});
  std::cout << early.Await().value() << "\n";
  // end: stash
}

// begin: table
struct Sit {
  std::string guest;
};
struct Leave {};
struct TableApi : quern::Protocol<std::string(Sit), void(Leave)> {};

class Table : public quern::Actor<TableApi> {
 public:
  struct Taken {
    static std::string On(Table& table, const Sit&) { return "taken by " + table.guest_; }
  };

  std::string On(const Sit& m) {
    guest_ = m.guest;
    Become<Taken>();
    return m.guest + " sits down";
  }
  void On(const Leave&) { Unbecome(); }

 private:
  std::string guest_;
};
// end: table

void ShowBecome(quern::System& system) {
  // begin: become
  const auto table = system.Spawn<Table>("table").value();
  std::cout << table.Ask(Sit{"ann"}).value() << "\n";
  std::cout << table.Ask(Sit{"bob"}).value() << "\n";
  table.Tell(Leave{});
  std::cout << table.Ask(Sit{"bob"}).value() << "\n";
  // end: become
}

void Talking() {
  Show("tell", ShowTell);
  Show("ask", ShowAsk);
  Show("timeout", ShowTimeout);
  Show("several-asks", ShowSeveralAsks);
  Show("forward", ShowForward);
  Show("deferred", ShowDeferred);
  Show("pipe", ShowPipe);
  Show("stash", ShowStash);
  Show("become", ShowBecome);
}
