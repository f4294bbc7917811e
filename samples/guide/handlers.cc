// The examples of docs/guide/handlers.md. The classes in the namespace `wrong` have mistakes on
// purpose; do not copy them.

#include <absl/synchronization/notification.h>
#include <quern/runtime/fiber_sync.h>

#include <cstdlib>
#include <iostream>
#include <mutex>

#include "tour.h"

// begin: till
struct Pay {
  std::string customer;
};
struct TillApi : quern::Protocol<std::string(Pay)> {};

struct Till : quern::Actor<TillApi> {
  explicit Till(quern::Ref<SupplierApi> supplier) : supplier_(std::move(supplier)) {}
  const quern::Ref<SupplierApi> supplier_;
};
// end: till

struct Ledger {
  std::mutex mutex;
  std::recursive_mutex recursive_mutex;
  quern::FiberMutex fiber_mutex;
  int cents = 0;
};
Ledger ledger;

// A library whose call blocks its thread until the customer has typed a PIN.
struct CardReader {
  std::string ReadPin() {
    asked.Notify();
    typed.WaitForNotification();
    return "paid";
  }
  absl::Notification asked, typed;
};

struct Brackets {
  std::string text;
};
struct ParserApi : quern::Protocol<size_t(Brackets)> {};

// Returns how many brackets are open at the beginning of `text`, by recursion.
size_t Depth(std::string_view text) {
  return text.starts_with('(') ? 1 + Depth(text.substr(1)) : 0;
}

struct Billed {
  quern::StatusOr<std::string> bill;
};
Billed ToMessage(quern::StatusOr<std::string> bill) { return {std::move(bill)}; }

struct BillingApi : quern::Protocol<void(Pay)> {};
struct Billing : quern::Actor<BillingApi, void(Billed)> {
  explicit Billing(quern::Ref<SupplierApi> supplier) : supplier_(std::move(supplier)) {}
  void On(const Billed& m) { bills_[m.bill.value()] += 1; }
  void OnStop() {
    for (const auto& [bill, count] : bills_) std::cout << count << " x " << bill << "\n";
  }
  const quern::Ref<SupplierApi> supplier_;
  std::map<std::string, int> bills_;
};

std::string Bill(const std::string& customer, int cents) {
  return customer + " pays " + std::to_string(cents);
}

namespace wrong {

struct LockingTill : Till {
  using Till::Till;
  // begin: lock-wrong
  std::string On(const Pay& m) {
    const std::lock_guard lock(ledger.mutex);               // a std::mutex that all tills share
    const int cents = supplier_.Ask(Price{"tea"}).value();  // WRONG: waits with the lock
    ledger.cents += cents;
    return Bill(m.customer, cents);
  }
  // end: lock-wrong
};

struct SummingTill : Till {
  using Till::Till;
  // begin: recursive-wrong
  std::string On(const Pay&) {
    const std::lock_guard lock(ledger.recursive_mutex);  // WRONG: excludes only other threads
    const int before = ledger.cents;
    ledger.cents = before + supplier_.Ask(Price{"tea"}).value();
    return "the ledger has " + std::to_string(ledger.cents);
  }
  // end: recursive-wrong
};

struct RememberingTill : Till {
  using Till::Till;
  // begin: thread-local-wrong
  std::string On(const Pay& m) {
    thread_local std::string customer;
    customer = m.customer;
    const int cents = supplier_.Ask(Price{"tea"}).value();
    return Bill(customer, cents);  // WRONG: other handlers have used the thread since
  }
  // end: thread-local-wrong
};

struct CardTill : quern::Actor<TillApi> {
  explicit CardTill(CardReader* reader) : reader_(reader) {}
  // begin: blocking-wrong
  std::string On(const Pay&) {
    return reader_->ReadPin();  // WRONG: blocks the worker until the customer has typed
  }
  // end: blocking-wrong
  CardReader* const reader_;
};

struct Parser : quern::Actor<ParserApi> {
  // begin: stack-wrong
  size_t On(const Brackets& m) {
    return Depth(m.text);  // WRONG: the sender decides how deep this recursion goes
  }
  // end: stack-wrong
};

// begin: view-wrong
struct Label {
  const char* text;  // WRONG: points to memory of the sender
};
// end: view-wrong

struct PipingTill : Billing {
  using Billing::Billing, Billing::On;
  // begin: capture-wrong
  quern::Status On(const Pay& m, quern::Context& context) {
    customer_ = m.customer;
    auto work = [this] {  // WRONG: the actor continues to handle messages
      const int cents = supplier_.Ask(Price{"tea"}).value();
      return Bill(customer_, cents);
    };
    return context.PipeTo(Self(), work, ToMessage);
  }
  // end: capture-wrong
  std::string customer_;
};

struct ReentrantTill : Till {
  using Till::Till;
  // begin: reentrant-wrong
  std::string On(const Pay& m) {
    if (left_ == 0) return m.customer + " gets nothing";
    const int cents = supplier_.Ask(Price{"tea"}).value();
    --left_;  // WRONG: the check above is stale
    return Bill(m.customer, cents);
  }
  // end: reentrant-wrong
  int left_ = 1;
};

struct PatientTill : Till {
  using Till::Till;
  // begin: retry-wrong
  std::string On(const Pay& m) {
    quern::StatusOr<int> cents;
    while (!cents.ok()) cents = supplier_.Ask(Price{"tea"});  // WRONG: also after CANCELLED
    return Bill(m.customer, *cents);
  }
  // end: retry-wrong
};

struct Reseller : quern::Actor<SupplierApi> {
  explicit Reseller(std::string other) : other_(std::move(other)) {}
  // begin: cycle-wrong
  quern::StatusOr<int> On(const Price& m, quern::Context& context) {
    const auto other = context.system().Find<SupplierApi>(other_).value();
    return other.Ask(m);  // WRONG: /east asks /west, which asks /east
  }
  // end: cycle-wrong
  const std::string other_;
};

}  // namespace wrong

namespace right {

struct LockingTill : Till {
  using Till::Till;
  // begin: lock-right
  std::string On(const Pay& m) {
    const int cents = supplier_.Ask(Price{"tea"}).value();
    const std::lock_guard lock(ledger.mutex);  // nothing waits from here on
    ledger.cents += cents;
    return Bill(m.customer, cents);
  }
  // end: lock-right
};

struct SummingTill : Till {
  using Till::Till;
  // begin: recursive-right
  std::string On(const Pay&) {
    const quern::FiberMutexLock lock(ledger.fiber_mutex);
    const int before = ledger.cents;
    ledger.cents = before + supplier_.Ask(Price{"tea"}).value();
    return "the ledger has " + std::to_string(ledger.cents);
  }
  // end: recursive-right
};

struct RememberingTill : Till {
  using Till::Till;
  // begin: thread-local-right
  std::string On(const Pay& m) {
    const int cents = supplier_.Ask(Price{"tea"}).value();
    return Bill(m.customer, cents);  // the message and local variables belong to this handler
  }
  // end: thread-local-right
};

struct CardTill : quern::Actor<TillApi> {
  explicit CardTill(CardReader* reader) : reader_(reader) {}
  // begin: blocking-right
  quern::StatusOr<std::string> On(const Pay&) {
    return quern::Offload([this] { return reader_->ReadPin(); });  // only this handler waits
  }
  // end: blocking-right
  CardReader* const reader_;
};

struct Parser : quern::Actor<ParserApi> {
  // begin: stack-right
  quern::StatusOr<size_t> On(const Brackets& m) {
    if (m.text.size() > 1000) return absl::InvalidArgumentError("more than 1000 characters");
    return Depth(m.text);
  }
  // end: stack-right
};

// begin: view-right
struct Label {
  std::string text;
};
// end: view-right

struct PipingTill : Billing {
  using Billing::Billing, Billing::On;
  // begin: capture-right
  quern::Status On(const Pay& m, quern::Context& context) {
    auto work = [supplier = supplier_, customer = m.customer] {  // copies
      return Bill(customer, supplier.Ask(Price{"tea"}).value());
    };
    return context.PipeTo(Self(), work, ToMessage);
  }
  // end: capture-right
};

struct ReentrantTill : Till {
  using Till::Till;
  // begin: reentrant-right
  std::string On(const Pay& m) {
    const int cents = supplier_.Ask(Price{"tea"}).value();
    if (left_ == 0) return m.customer + " gets nothing";
    --left_;  // no wait lies between the check and the change
    return Bill(m.customer, cents);
  }
  // end: reentrant-right
  int left_ = 1;
};

struct PatientTill : Till {
  using Till::Till;
  // begin: retry-right
  quern::StatusOr<std::string> On(const Pay& m, quern::Context& context) {
    quern::StatusOr<int> cents = supplier_.Ask(Price{"tea"});
    for (int retry = 1; retry <= 3 && absl::IsUnavailable(cents.status()); ++retry) {
      if (quern::Status slept = context.Sleep(retry * 100ms); !slept.ok()) return slept;
      cents = supplier_.Ask(Price{"tea"});
    }
    if (!cents.ok()) return cents.status();
    return Bill(m.customer, *cents);
  }
  // end: retry-right
};

}  // namespace right

// A system with one worker, whose supplier answers only when it is resumed. Handlers therefore
// overlap in the same way in each run.
struct Stage {
  explicit Stage(std::string_view name, quern::Duration watchdog_after = 1s)
      : system(quern::SystemOptions{.workers = 1, .watchdog_after = watchdog_after}) {
    Heading(name);
    Pause(system, supplier);
  }

  // Lets both handlers wait for the supplier at the same time, and prints their replies.
  void Overlap(const quern::Ref<TillApi>& one, const quern::Ref<TillApi>& other) {
    quern::Pending<std::string> ann = one.AskAsync(Pay{"ann"}, 1min);
    system.WaitUntilQuiet();
    quern::Pending<std::string> bob = other.AskAsync(Pay{"bob"}, 1min);
    system.WaitUntilQuiet();
    supplier.Resume().IgnoreError();
    std::cout << "ann's till: " << ann.Await().value() << "\n";
    std::cout << "bob's till: " << bob.Await().value() << "\n";
  }

  quern::System system;
  const quern::Ref<SupplierApi> supplier = system.Spawn<Supplier>("supplier", 250).value();
};

template <typename T>
void ShowTwoTills(std::string_view name) {
  ledger.cents = 0;
  Stage stage(name);
  stage.Overlap(stage.system.Spawn<T>("till-1", stage.supplier).value(),
                stage.system.Spawn<T>("till-2", stage.supplier).value());
}

template <typename T>
void ShowReentrantTill(std::string_view name) {
  Stage stage(name);
  const quern::SpawnOptions options{.reentrancy = quern::Reentrancy::kAllowAll};
  const auto till = stage.system.Spawn<T>(options, "till", stage.supplier).value();
  stage.Overlap(till, till);
}

template <typename T>
void ShowCardTill(std::string_view name, quern::Duration patience) {
  CardReader reader;
  Stage stage(name, /*watchdog_after=*/0s);  // a spare worker would hide the effect after a second
  const auto till = stage.system.Spawn<T>("till", &reader).value();
  quern::Pending<std::string> paid = till.AskAsync(Pay{"ann"}, 1min);
  reader.asked.WaitForNotification();
  const auto count = SpawnStock(stage.system, 1).Ask(Count{"tea"}, patience);
  std::cout << "/stock, while the customer types: " << count.status().code() << "\n";
  reader.typed.Notify();
  paid.Await().value();
}

template <typename Label>
struct Printer : quern::Actor<quern::Protocol<void(Label)>> {
  void On(const Label& m) { std::cout << "the label says " << m.text << "\n"; }
};

template <typename Label>
void ShowLabel(std::string_view name) {
  Stage stage(name);
  const auto printer = stage.system.Spawn<Printer<Label>>("printer").value();
  Pause(stage.system, printer);
  // begin: view-sender
  std::string line = "tea";
  printer.Tell(Label{line.c_str()});
  line = "gin";  // before the printer has handled the message
  // end: view-sender
  printer.Resume().IgnoreError();
  stage.system.WaitUntilQuiet();
}

template <typename T>
void ShowPipingTill(std::string_view name) {
  Stage stage(name);
  const auto till = stage.system.Spawn<T>("till", stage.supplier).value();
  till.Tell(Pay{"ann"});
  till.Tell(Pay{"bob"});
  stage.system.WaitUntilQuiet();
  stage.supplier.Resume().IgnoreError();
  stage.system.WaitUntilQuiet();
}

template <typename T>
void StopWaitingTill(Stage& stage, quern::Duration patience) {
  const auto till = stage.system.Spawn<T>("till", stage.supplier).value();
  till.Tell(Pay{"ann"});
  stage.system.WaitUntilQuiet();
  std::cout << "StopAndWait: " << till.StopAndWait(patience).code() << "\n";
}

template <typename T>
void ParseAMillionBrackets(quern::System& system) {
  const auto parser = system.Spawn<T>("parser").value();
  std::cout << parser.Ask(Brackets{std::string(1'000'000, '(')}, 1min).status() << "\n";
}

void ShowCycle(quern::System& system) {
  const auto east = system.Spawn<wrong::Reseller>("east", "/west").value();
  system.Spawn<wrong::Reseller>("west", "/east").value();
  std::cout << east.Ask(Price{"tea"}).status() << "\n";
}

void Handlers() {
  ShowTwoTills<right::LockingTill>("lock-right");
  ShowTwoTills<wrong::SummingTill>("recursive-wrong");
  ShowTwoTills<right::SummingTill>("recursive-right");
  ShowTwoTills<wrong::RememberingTill>("thread-local-wrong");
  ShowTwoTills<right::RememberingTill>("thread-local-right");
  ShowCardTill<wrong::CardTill>("blocking-wrong", 50ms);
  ShowCardTill<right::CardTill>("blocking-right", 1min);
  Show("stack-right", ParseAMillionBrackets<right::Parser>);
  ShowLabel<wrong::Label>("view-wrong");
  ShowLabel<right::Label>("view-right");
  ShowPipingTill<wrong::PipingTill>("capture-wrong");
  ShowPipingTill<right::PipingTill>("capture-right");
  ShowReentrantTill<wrong::ReentrantTill>("reentrant-wrong");
  ShowReentrantTill<right::ReentrantTill>("reentrant-right");
  Show("cycle-wrong", ShowCycle);
  Stage stage("retry-right");
  StopWaitingTill<right::PatientTill>(stage, 1min);
}

void Deadlock() {
  Stage stage("lock-wrong", /*watchdog_after=*/100ms);
  const auto one = stage.system.Spawn<wrong::LockingTill>("till-1", stage.supplier).value();
  const auto other = stage.system.Spawn<wrong::LockingTill>("till-2", stage.supplier).value();
  const auto of_till_2 = [](const quern::WorkerHeld& e) { return e.path == "/till-2"; };
  auto held = stage.system.events().Subscribe<quern::WorkerHeld>({.filter = of_till_2}).value();
  one.Tell(Pay{"ann"});
  stage.system.WaitUntilQuiet();
  other.Tell(Pay{"bob"});
  const quern::WorkerHeld report = held.Next().value();
  std::cout << "watchdog: " << report.path << " holds its worker in " << report.message << "\n";
  stage.supplier.Resume().IgnoreError();
  std::cout << "/supplier: " << stage.supplier.Ask(Price{"tea"}, 1min).status().code() << "\n";
  std::cout << "/till-1: " << one.Ask(Pay{"cy"}, 200ms).status().code() << "\n";
  std::_Exit(0);
}

void EndlessRetry() {
  Stage stage("retry-wrong");
  StopWaitingTill<wrong::PatientTill>(stage, 200ms);
  std::_Exit(0);
}

void StackOverflow() {
  quern::System system(quern::SystemOptions{.workers = 1});
  ParseAMillionBrackets<wrong::Parser>(system);
}
