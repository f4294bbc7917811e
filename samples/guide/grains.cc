// The examples of docs/guide/grains.md.

#include <quern/runtime/sqlite_state_store.h>
#include <stdlib.h>

#include <filesystem>
#include <iostream>
#include <numeric>

#include "account.h"
#include "tour.h"

void ShowGrain(quern::System& system) {
  // begin: grain
  const quern::Status hosted = system.Host<Account>({.idle_timeout = 5min});
  if (!hosted.ok()) std::cerr << hosted << "\n";

  const quern::Ref<AccountApi> ann = system.Grain<AccountApi>("ann");
  const quern::Ref<AccountApi> bob = system.Grain<AccountApi>("bob");
  std::cout << system.CountGrains() << " active\n";
  std::cout << "ann owes " << ann.Ask(Charge{"till-1", 1, 250}).value() << "\n";
  std::cout << "ann owes " << ann.Ask(Charge{"till-1", 2, 250}).value() << "\n";
  std::cout << "bob owes " << bob.Ask(Charge{"till-1", 3, 400}).value() << "\n";
  std::cout << system.CountGrains() << " active\n";
  // end: grain

  Heading("repeat");
  // begin: repeat
  const Charge charge{"till-1", 4, 100};
  std::cout << "bob owes " << bob.Ask(charge).value() << "\n";
  std::cout << "bob owes " << bob.Ask(charge).value() << "\n";  // the same receipt again
  // end: repeat
}

// begin: checkout
struct Buy {
  std::string customer;
  uint64_t receipt = 0;
};
struct CheckoutApi : quern::Protocol<int64_t(Buy)> {};

struct Checkout : quern::Actor<CheckoutApi> {
  quern::StatusOr<int64_t> On(const Buy& m, quern::Context& context) {
    return context.Grain<AccountApi>(m.customer).Ask(Charge{context.path(), m.receipt, 250});
  }
};
// end: checkout

void ShowCheckout(quern::System& system) {
  system.Host<Account>().IgnoreError();
  const auto checkout = system.Spawn<Checkout>("checkout").value();
  std::cout << "cy owes " << checkout.Ask(Buy{"cy", 1}).value() << "\n";
}

void ShowSqlite(const std::string& folder) {
  // begin: sqlite
  for (uint64_t day = 1; day <= 2; ++day) {
    const auto store = quern::SqliteStateStore::Open({.path = folder + "/state.db"}).value();
    quern::System system(quern::SystemOptions{.name = "shop", .state_store = store.get()});
    system.Host<Account>().IgnoreError();

    const auto owed = system.Grain<AccountApi>("ann").Ask(Charge{"till-1", day, 250});
    std::cout << "day " << day << ": ann owes " << owed.value() << "\n";
  }  // the System stops first, then the store closes
  // end: sqlite
}

// begin: migration
struct Bookings {  // version 2 keeps each charge
  std::vector<int64_t> cents;
};

quern::Status FromBook(uint32_t /*version*/, std::string_view bytes, Bookings* out) {
  Book old;
  const quern::Status read = quern::Codec<Book>::Decode(bytes, &old);
  out->cents = {old.cents};
  return read;
}

class AccountV2 : public quern::Grain<AccountApi> {
 public:
  quern::Status OnActivate() override {
    std::cout << key() << " was saved as version " << bookings_.stored_schema_version() << "\n";
    return absl::OkStatus();
  }
  quern::StatusOr<int64_t> On(const Charge& m) {
    if (m.receipt > bookings_.mark(m.till)) {
      bookings_->cents.push_back(m.cents);
      bookings_.set_mark(m.till, m.receipt);
      if (quern::Status saved = bookings_.Save(); !saved.ok()) return saved;
    }
    return std::reduce(bookings_->cents.begin(), bookings_->cents.end());
  }

 private:
  quern::State<Bookings> bookings_{this, 2, &FromBook};
};
// end: migration

// begin: saved-timer
struct Steep {
  std::chrono::milliseconds time{};
};
struct Ring {};
struct TeapotApi : quern::Protocol<void(Steep), void(Ring)> {
  static constexpr std::string_view kKind = "teapot";
};

class Teapot : public quern::Grain<TeapotApi> {
 public:
  explicit Teapot(quern::Clock* clock) : clock_(clock) {}

  quern::Status OnActivate() override {
    if (plan_->due.has_value()) StartTimer();
    return absl::OkStatus();
  }
  quern::Status On(const Steep& m) {
    plan_->due = clock_->WallNow() + m.time;
    StartTimer();
    return plan_.Save();
  }
  quern::Status On(const Ring& m, quern::Context& context) {
    std::cout << key() << " is ready\n";
    context.system().events().Publish(m);
    SetIdleTimeout(2min);
    plan_->due.reset();
    return plan_.Save();  // a crash before this line rings again
  }

 private:
  struct Plan {
    std::optional<quern::WallTime> due;
  };

  void StartTimer() {
    StayActive();
    Cancel(timer_);
    timer_ = After(std::max(*plan_->due - clock_->WallNow(), quern::Duration::zero()), Ring{});
  }

  quern::Clock* const clock_;
  quern::State<Plan> plan_{this};
  quern::TimerId timer_{};
};

void ShowSavedTimer(quern::System& system) {
  system.Host<Teapot>({.idle_timeout = 10ms}, &system.clock()).IgnoreError();
  auto rings = system.events().Subscribe<Ring>().value();
  system.Grain<TeapotApi>("earl grey").Ask(Steep{100ms}).IgnoreError();
  rings.Next(30s).IgnoreError();
}
// end: saved-timer

template <typename G>
void OpenShop(const std::string& folder, uint64_t day) {
  const auto store = quern::SqliteStateStore::Open({.path = folder + "/state.db"}).value();
  quern::System system(quern::SystemOptions{.name = "shop", .state_store = store.get()});
  system.Host<G>().IgnoreError();
  const auto owed = system.Grain<AccountApi>("ann").Ask(Charge{"till-1", day, 250});
  std::cout << "day " << day << ": "
            << (owed.ok() ? "ann owes " + std::to_string(*owed) : owed.status().ToString()) << "\n";
}

void Grains() {
  Show("grain", ShowGrain);
  Show("checkout", ShowCheckout);
  Show("saved-timer", ShowSavedTimer);

  std::string folder = std::filesystem::temp_directory_path() / "quern-guide-XXXXXX";
  if (mkdtemp(folder.data()) == nullptr) {
    std::cerr << "cannot create " << folder << "; set TMPDIR to a folder that is writable\n";
    std::exit(1);
  }
  Heading("sqlite");
  ShowSqlite(folder);
  Heading("migration");
  OpenShop<AccountV2>(folder, 3);
  OpenShop<Account>(folder, 4);
  std::filesystem::remove_all(folder);
}
