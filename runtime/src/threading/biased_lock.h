// A lock that is biased towards one thread, its owner. The owner locks with two plain stores and a
// load; any other thread pays for both sides with the membarrier system call, which takes a few
// microseconds. For data that the owner uses all the time and others hardly ever.
//
//   owner    lock.lock(); list.PushBack(x); lock.unlock();  // or a std::lock_guard
//   other    if (lock.TryLockOther()) { y = list.PopFront(); lock.UnlockOther(); }
//
// The algorithm is Dekker's: each side announces itself, then looks for the other. That needs a
// full fence between the store and the load on both sides. Here the owner has only a compiler
// fence, and membarrier(2) runs the processor's fence on every thread of the process on behalf of
// the other side.
//
// The owner's critical sections must be a few instructions long and call nothing that blocks. The
// owner waits for the other side, so its sections must be short too. One other thread holds the
// lock at a time.

#ifndef QUERN_RUNTIME_SRC_THREADING_BIASED_LOCK_H_
#define QUERN_RUNTIME_SRC_THREADING_BIASED_LOCK_H_

#include <atomic>

namespace quern::internal {

class BiasedLock {
 public:
  // Returns whether the kernel supports membarrier; without it TryLockOther() always fails. The
  // process registers once.
  static bool Available();

  // Runs the processor's fence on each thread of the process. Returns false if the kernel refuses. Needs
  // Available().
  static bool FenceAllThreads();

  // The owner's side. The names are those that std::lock_guard calls.
  void lock() {
    busy_.store(true, std::memory_order_relaxed);
    // Keeps the compiler from moving the load above the store. The processor's fence is the
    // membarrier in TryLockOther().
    std::atomic_signal_fence(std::memory_order_seq_cst);
    // Acquire: pairs with UnlockOther(), so that the owner sees what the other thread wrote.
    if (wanted_.load(std::memory_order_acquire)) [[unlikely]] {
      LetOther();
    }
  }
  void unlock() { busy_.store(false, std::memory_order_release); }

  // Tries to take the lock on a thread that is not the owner. Returns false if another such thread
  // has it, if the owner holds it for too long, or if Available() is false. Thread-safe.
  bool TryLockOther();
  void UnlockOther() { wanted_.store(false, std::memory_order_release); }

 private:
  static constexpr int kTries = 1000;  // the owner may have been descheduled inside: give up

  // Lets the other thread finish, then takes the lock for the owner.
  void LetOther();

  std::atomic<bool> busy_{false};
  std::atomic<bool> wanted_{false};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_THREADING_BIASED_LOCK_H_
