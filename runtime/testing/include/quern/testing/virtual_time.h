// Virtual time for tests and simulations: one clock, any number of executors, one thread.
//
//   VirtualTime time;
//   std::unique_ptr<VirtualExecutor> node = time.NewExecutor();
//   node->PostAfter(2s, [&] { renewed = true; });
//   time.RunFor(3s);  // runs everything that falls due, in order
//
// A frozen executor runs nothing until Thaw(), like a process that was stopped by SIGSTOP. Closures
// that fell due in the meantime run at the time of the thaw, in the order in which they were
// posted. Single-threaded: everything must be called from the test's own thread.

#ifndef QUERN_TESTING_VIRTUAL_TIME_H_
#define QUERN_TESTING_VIRTUAL_TIME_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/executor.h"

namespace quern::testing {

class VirtualExecutor;

class VirtualTime : public Clock {
 public:
  VirtualTime() = default;
  VirtualTime(const VirtualTime&) = delete;
  VirtualTime& operator=(const VirtualTime&) = delete;

  Time Now() const override { return now_; }
  WallTime WallNow() const override { return WallTime(now_.time_since_epoch()); }

  // Creates an executor, which must not outlive this object.
  std::unique_ptr<VirtualExecutor> NewExecutor();
  // Creates one that stands for the thread of a node: its IsCallerSerialized() is false within the
  // closures of other nodes. The test and the executors of its tools may still call into the node.
  std::unique_ptr<VirtualExecutor> NewNodeExecutor();

  // Moves the clock to the due time of the next closure and runs it. Returns false if nothing is
  // scheduled.
  bool Step();

  // Runs everything that falls due within `duration`. The clock then stands at its end.
  void RunFor(Duration duration);

  // Steps until `done()`. Returns false if `limit` of virtual time has passed or nothing is left to
  // run.
  bool RunUntil(const std::function<bool()>& done, Duration limit);

  // Returns when the next closure is due, also that of a frozen executor; kNever without one.
  Time NextDue();

  // Moves the clock without running anything.
  void Skip(Duration duration) { now_ = TimeAfter(now_, duration); }

 private:
  friend class VirtualExecutor;
  // The high bits of an id count the closures, and the low bits are the index of its Event.
  struct Event {
    uint64_t id = 0;  // 0: the slot is free
    VirtualExecutor* owner = nullptr;
    Executor::Closure closure;
  };
  struct Due {
    Time at;
    uint64_t id;
    auto operator<=>(const Due&) const = default;
  };

  uint64_t Schedule(VirtualExecutor* owner, Time due, Executor::Closure closure);
  void Push(Due due);
  void Pop();
  bool IsPending(uint64_t id) const;
  Executor::Closure Take(uint64_t id);

  Time now_{std::chrono::seconds(1)};
  uint64_t posted_ = 0;
  const VirtualExecutor* running_node_ = nullptr;  // only compared: its closure may destroy it
  std::vector<Event> events_;
  std::vector<uint32_t> free_;  // indexes into events_
  std::vector<Due> heap_;       // the earliest first; cancelled ones are removed lazily
};

class VirtualExecutor : public Executor {
 public:
  ~VirtualExecutor() override;

  void Post(Closure closure) override;
  TimerId PostAfter(Duration delay, Closure closure) override;
  bool Cancel(TimerId id) override;
  bool IsCallerSerialized() const override;

  void Freeze() { frozen_ = true; }
  void Thaw();
  bool frozen() const { return frozen_; }

 private:
  friend class VirtualTime;
  explicit VirtualExecutor(VirtualTime* time) : time_(time) {}

  VirtualTime* const time_;
  bool frozen_ = false;
  bool is_node_ = false;
  std::vector<TimerId> held_;  // fell due while frozen
};

}  // namespace quern::testing

#endif  // QUERN_TESTING_VIRTUAL_TIME_H_
