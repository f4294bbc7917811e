// Accounts that remember who has written them, and a teller that uses several in a transaction.

#ifndef QUERN_TESTS_TRANSACTIONS_BANK_H_
#define QUERN_TESTS_TRANSACTIONS_BANK_H_

#include <cstdint>
#include <stdexcept>
#include <string>
#include <vector>

#include "quern/quern.h"
#include "quern/runtime/transaction.h"

// The HTTP port exposes no message in the namespace quern.
namespace bank {

struct Book {
  int64_t cents = 0;  // 0 only reads
  int64_t writer = 0;
};
struct Dump {};
struct Leg {
  std::string account = {};
  int64_t cents = 0;
};
struct Move {
  std::vector<Leg> legs = {};
  int64_t writer = 0;
};

}  // namespace bank

namespace quern::bank_test {

using bank::Book;
using bank::Dump;
using bank::Leg;
using bank::Move;
using std::chrono_literals::operator""h;
using std::chrono_literals::operator""min;
using std::chrono_literals::operator""ms;
using std::chrono_literals::operator""s;
using std::chrono_literals::operator""us;

inline constexpr int64_t kFirstCents = 100;

// An account before a Book.
struct Seen {
  int64_t cents = 0;
  int64_t writes = 0;
  int64_t last_writer = 0;
};
struct Ledger {
  int64_t cents = kFirstCents;
  std::vector<int64_t> writers = {};
};
struct AccountApi : Protocol<Seen(Book), Ledger(Dump)> {
  static constexpr std::string_view kKind = "account";
};

struct Account : Grain<AccountApi> {
  StatusOr<Seen> On(const Book& book) {
    if (key() == "broken") throw std::runtime_error("a bug");
    const Seen seen{ledger->cents, std::ssize(ledger->writers),
                    ledger->writers.empty() ? 0 : ledger->writers.back()};
    if (book.cents == 0) return seen;
    if (ledger->cents + book.cents < 0) return absl::OutOfRangeError("too little money");
    ledger->cents += book.cents;
    ledger->writers.push_back(book.writer);
    return book.writer % 2 == 0 ? ledger.SaveThen(seen) : ledger.ReplyWhenSaved(seen);
  }
  Ledger On(const Dump&) { return *ledger; }

  State<Ledger> ledger{this};
};

using Sights = std::vector<Seen>;

inline std::vector<Participant> AccountsOf(System& system, const Move& move) {
  std::vector<Participant> accounts;
  accounts.reserve(move.legs.size());
  for (const Leg& leg : move.legs) accounts.emplace_back(system.Grain<AccountApi>(leg.account));
  return accounts;
}

inline StatusOr<Sights> BookAll(System& system, Transaction& tx, const Move& move) {
  Sights sights;
  for (const Leg& leg : move.legs) {
    const auto seen = tx.Ask(system.Grain<AccountApi>(leg.account), Book{leg.cents, move.writer});
    if (!seen.ok()) return seen.status();
    sights.push_back(*seen);
  }
  return sights;
}

inline StatusOr<Sights> Transfer(System& system, const Move& move, Duration timeout = 5s) {
  return Transact(AccountsOf(system, move),
                  [&](Transaction& tx) { return BookAll(system, tx, move); }, {timeout});
}

struct TellerApi : Protocol<Sights(Move), int64_t(Dump)> {
  static constexpr std::string_view kKind = "teller";
};

// Counts its moves in the same commit.
struct Teller : Grain<TellerApi> {
  StatusOr<Sights> On(const Move& move, Context& context) {
    return Transact(AccountsOf(context.system(), move), [&](Transaction& tx) -> StatusOr<Sights> {
      if (const auto counted = moves.SaveThen(++*moves); !counted.ok()) return counted.status();
      return BookAll(context.system(), tx, move);
    });
  }
  int64_t On(const Dump&) { return *moves; }

  State<int64_t> moves{this};
};

}  // namespace quern::bank_test

#endif  // QUERN_TESTS_TRANSACTIONS_BANK_H_
