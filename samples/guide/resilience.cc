// The examples of timers.md, overload.md and supervision.md in docs/guide.

#include <iostream>

#include "tour.h"

void ShowAfter(quern::System& system) {
  // begin: after
  auto expired = system.events().Subscribe<Expired>().value();
  const auto reservations = system.Spawn<Reservations>("reservations").value();
  reservations.Tell(Reserve{"ann", 30min});
  reservations.Tell(Reserve{"bob", 10ms});

  std::cout << "expired: " << expired.Next().value().customer << "\n";
  std::cout << "ann collects: " << reservations.Ask(Collect{"ann"}).value() << "\n";
  std::cout << "bob collects: " << reservations.Ask(Collect{"bob"}).value() << "\n";
  // end: after
}

void Timers() { Show("after", ShowAfter); }

void ShowBoundedMailbox(quern::System& system) {
  // begin: bounded
  const auto stock = system.Spawn<Stock>({.mailbox = quern::BoundedMailbox(2)}, "stock").value();
  Pause(system, stock);
  for (int i = 0; i < 3; ++i) {
    std::cout << quern::TellResultName(stock.Tell(Deliver{"tea", 1})) << "\n";
  }
  std::cout << stock.Ask(Count{"tea"}).status() << "\n";
  // end: bounded
}

void ShowRefusal(quern::System& system) {
  // begin: try-acquire
  const auto samples = quern::RateLimiter::New(system.clock(), {.permits = 2, .per = 1h}).value();
  for (const char* customer : {"ann", "bob", "cy"}) {
    std::cout << customer << (samples->TryAcquire() ? " gets a sample\n" : " is refused\n");
  }
  // end: try-acquire
}

void ShowPacing(quern::System& system) {
  // begin: pacing
  const std::shared_ptr limiter =
      quern::RateLimiter::New(system.clock(), {.permits = 50, .per = 1s, .burst = 1}).value();
  const auto courier =
      system.Spawn<Courier>({.mailbox = quern::BoundedMailbox(100)}, "courier", limiter).value();

  const std::vector<Ship> parcels = {{1}, {2}, {3}};  // they leave 20 ms apart
  for (const auto& result : quern::AwaitAll(quern::BatchAsk(courier, parcels, 1min))) {
    std::cout << result.value() << "\n";
  }
  // end: pacing
}

void Overload() {
  Show("bounded", ShowBoundedMailbox);
  Show("try-acquire", ShowRefusal);
  Show("pacing", ShowPacing);
}

void ShowRestart(quern::System& system) {
  // begin: restart
  const auto stock = system.Spawn<Stock>("stock").value();
  stock.Tell(Deliver{"tea", 10});
  std::cout << stock.Ask(Deliver{"tea", -1}) << "\n";  // the handler throws
  std::cout << stock.Ask(Count{"tea"}).value() << " left\n";
  // end: restart
}

void ShowResume(quern::System& system) {
  // begin: resume
  const auto careful = quern::Supervisor()
                           .On<std::invalid_argument>(quern::Directive::kResume)
                           .Otherwise(quern::Directive::kRestart)
                           .Restarts(5, 1min);
  const auto stock = system.Spawn<Stock>({.supervisor = careful}, "stock").value();
  stock.Tell(Deliver{"tea", 10});
  stock.Tell(Deliver{"tea", -1});
  std::cout << stock.Ask(Count{"tea"}).value() << " left\n";
  // end: resume
}

// begin: branch
struct BranchApi : quern::Protocol<> {};

struct Kitchen : quern::Actor<BranchApi> {
  void OnStart(quern::Context& context) { std::cout << context.path() << " starts\n"; }
  void OnStop(quern::Context& context) { std::cout << context.path() << " stops\n"; }
};

struct Branch : quern::Actor<BranchApi> {
  quern::Status OnStart(quern::Context& context) {
    std::cout << context.path() << " starts\n";
    return context.Spawn<Kitchen>("kitchen").status();
  }
  void OnStop(quern::Context& context) { std::cout << context.path() << " stops\n"; }
};
// end: branch

void ShowTree(quern::System& system) {
  // begin: tree
  const auto branch = system.Spawn<Branch>("branch").value();
  system.WaitUntilQuiet();
  branch.StopAndWait(5s).IgnoreError();
  // end: tree
}

// begin: roster
struct Hire {
  quern::Ref<ClerkApi> clerk;
};
struct Staff {};
struct RosterApi : quern::Protocol<void(Hire), size_t(Staff)> {};

class Roster : public quern::Actor<RosterApi> {
 public:
  quern::Status On(const Hire& m, quern::Context& context) {
    const quern::Status watched = context.Watch(*this, m.clerk);
    if (watched.ok()) clerks_[m.clerk.id()] = m.clerk;
    return watched;
  }
  void On(const quern::Terminated& m) {  // not listed in the Api
    std::cout << m.path << " has gone\n";
    clerks_.erase(m.id);
  }
  size_t On(const Staff&) { return clerks_.size(); }

 private:
  std::map<uint64_t, quern::Ref<ClerkApi>> clerks_;
};
// end: roster

void ShowWatch(quern::System& system) {
  const auto stock = SpawnStock(system, 0);
  // begin: watch
  const auto roster = system.Spawn<Roster>("roster").value();
  const auto clerk = system.Spawn<Clerk>("clerk", stock).value();
  roster.Tell(Hire{clerk});
  std::cout << roster.Ask(Staff{}).value() << " at work\n";

  clerk.Stop();
  system.WaitUntilQuiet();
  std::cout << roster.Ask(Staff{}).value() << " at work\n";
  // end: watch
}

void Supervision() {
  Show("restart", ShowRestart);
  Show("resume", ShowResume);
  Show("tree", ShowTree);
  Show("watch", ShowWatch);
}
