// Actors of this process that repeat a step, one per turn, so that all of them share the workers.
//
//   Senders senders(far.here(), 20);
//   senders.Run([&](int sender, int64_t round, Context& context) { ...; return round < 100; });
//
// Used by the main thread.

#ifndef QUERN_BENCH_REMOTE_SENDERS_H_
#define QUERN_BENCH_REMOTE_SENDERS_H_

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "must.h"
#include "quern/bench/finish.h"
#include "quern/quern.h"

namespace quern::bench {

class Senders {
 public:
  // Runs in a handler. Returns true if the sender has another round to do.
  using Step = std::function<bool(int sender, int64_t round, Context& context)>;

  Senders(System& system, int count) {
    for (int i = 0; i < count; ++i) {
      actors_.push_back(Must(system.Spawn<Sender>("sender-" + std::to_string(i), this, i)));
    }
  }

  void Start(Step step) {
    step_ = std::move(step);
    finish_.Expect(std::ssize(actors_));
    for (const auto& actor : actors_) actor.Tell(int64_t{0});
  }
  void Wait() { finish_.Wait(); }
  void Run(Step step) {
    Start(std::move(step));
    Wait();
  }

 private:
  struct SenderApi : Protocol<void(int64_t)> {};
  struct Sender : Actor<SenderApi> {
    Sender(Senders* all, int index) : all_(all), index_(index) {}
    void On(const int64_t& round, Context& context) {
      if (!all_->step_(index_, round, context)) return all_->finish_.One();
      Self().Tell(round + 1);
    }
    Senders* all_;
    int index_;
  };

  std::vector<Ref<SenderApi>> actors_;
  Step step_;
  Finish finish_;
};

}  // namespace quern::bench

#endif  // QUERN_BENCH_REMOTE_SENDERS_H_
