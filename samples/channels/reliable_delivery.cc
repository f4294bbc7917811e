// Reliable delivery: bookings reach a ledger in order and once, although the activations on both
// sides end along the way. The same code works when the grains are on different nodes.

#include <chrono>
#include <cstdint>
#include <iostream>

#include "quern/delivery.h"
#include "quern/quern.h"

using namespace std::chrono_literals;

struct Booking {
  int64_t cents = 0;
};
struct Total {};

// The consumer: one line in its Api, a field in its state, and one handler.
struct LedgerApi : quern::Protocol<quern::Confirmation(quern::Batch<Booking>), int64_t(Total)> {
  static constexpr std::string_view kKind = "ledger";
};

struct Book {
  int64_t cents = 0;
  quern::Marks marks;
};
struct Ledger : quern::Grain<LedgerApi> {
  quern::StatusOr<quern::Confirmation> On(const quern::Batch<Booking>& batch) {
    const auto add = [&](const Booking& booking) { book->cents += booking.cents; };
    return book.SaveThen(book->marks.Apply(batch, add));
  }
  int64_t On(const Total&) { return book->cents; }
  quern::State<Book> book{this};
};

// A grain as a producer. Its queue is durable, so each activation continues where the last one ended.
struct Settle {};
struct TillApi : quern::Protocol<void(Booking), void(Settle)> {
  static constexpr std::string_view kKind = "till";
};

struct Till : quern::Grain<TillApi> {
  explicit Till(quern::System* host) : system(host) {}

  quern::Status OnActivate() override {
    bookings = quern::ReliableProducer<Booking>::Open(
        *system, system->Grain<LedgerApi>("shop"),
        {.name = id().ToString(), .durable = true, .epoch = epoch()});
    return bookings.status();
  }
  quern::Status On(const Booking& booking) { return bookings->Send(booking).status(); }
  quern::Status On(const Settle&) { return bookings->Flush(5s); }

  quern::System* system;
  quern::StatusOr<quern::ReliableProducer<Booking>> bookings;
};

int main() {
  quern::System system("shop");
  if (!system.Host<Ledger>().ok() || !system.Host<Till>({}, &system).ok()) return 1;
  auto ledger = system.Grain<LedgerApi>("shop");

  auto bookings = quern::ReliableProducer<Booking>::Open(system, ledger).value();
  for (int64_t cents = 1; cents <= 1000; ++cents) {
    if (!bookings.Send(Booking{cents}).ok()) return 1;  // waits while the window is full
  }
  quern::Status confirmed = bookings.Flush(10s);
  std::cout << confirmed << ": " << bookings.stats().confirmed << " bookings, "
            << ledger.Ask(Total{}).value() << " cents\n";

  auto till = system.Grain<TillApi>("front");
  for (int sale = 1; sale <= 100; ++sale) {
    if (!till.Ask(Booking{5}).ok()) return 1;
    if (sale % 7 == 0) system.Deactivate(till).IgnoreError();
    if (sale % 11 == 0) system.Deactivate(ledger).IgnoreError();
  }
  confirmed = till.Ask(Settle{});
  std::cout << confirmed << ": 100 sales more, " << ledger.Ask(Total{}).value() << " cents\n";
}
