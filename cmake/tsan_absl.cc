// Announces abseil's Mutex, CondVar and Notification to ThreadSanitizer. Debian's library is not
// built for it, so that everything a Mutex guards would look like a race, and no order of locks
// would be seen. The linker (--wrap, see tsan_absl.cmake) sends the program's own calls here, where
// they are announced as abseil itself does it when it is built for the sanitizer. Waits until a
// Time, and locks with a condition, are not used. The same is done for libstdc++'s waits on atomics.

#include <atomic>

#include <absl/synchronization/mutex.h>
#include <absl/synchronization/notification.h>
#include <absl/time/time.h>
#include <sanitizer/tsan_interface.h>

using absl::Condition;
using absl::CondVar;
using absl::Mutex;
using absl::Notification;
using absl::ReleasableMutexLock;

#ifdef QUERN_SYMBOL_AWAIT
using Timeout = absl::Duration;
#else
using Timeout = absl::synchronization_internal::KernelTimeout;
#endif

extern "C" {
// A current library that was built with NDEBUG lacks the first function.
[[gnu::weak]] void RealDestroy(Mutex*) asm("__real_" QUERN_SYMBOL_DESTROY);
void WrapDestroy(Mutex*) asm("__wrap_" QUERN_SYMBOL_DESTROY);
void RealLock(Mutex*) asm("__real_" QUERN_SYMBOL_LOCK);
void WrapLock(Mutex*) asm("__wrap_" QUERN_SYMBOL_LOCK);
bool RealTryLock(Mutex*) asm("__real_" QUERN_SYMBOL_TRY_LOCK);
bool WrapTryLock(Mutex*) asm("__wrap_" QUERN_SYMBOL_TRY_LOCK);
void RealUnlock(Mutex*) asm("__real_" QUERN_SYMBOL_UNLOCK);
void WrapUnlock(Mutex*) asm("__wrap_" QUERN_SYMBOL_UNLOCK);
void RealReaderLock(Mutex*) asm("__real_" QUERN_SYMBOL_READER_LOCK);
void WrapReaderLock(Mutex*) asm("__wrap_" QUERN_SYMBOL_READER_LOCK);
void RealReaderUnlock(Mutex*) asm("__real_" QUERN_SYMBOL_READER_UNLOCK);
void WrapReaderUnlock(Mutex*) asm("__wrap_" QUERN_SYMBOL_READER_UNLOCK);
void RealRelease(ReleasableMutexLock*) asm("__real_" QUERN_SYMBOL_RELEASE);
void WrapRelease(ReleasableMutexLock*) asm("__wrap_" QUERN_SYMBOL_RELEASE);
bool RealAwaitWithTimeout(Mutex*, const Condition&,
                          Timeout) asm("__real_" QUERN_SYMBOL_TIMED_AWAIT);
bool WrapAwaitWithTimeout(Mutex*, const Condition&,
                          Timeout) asm("__wrap_" QUERN_SYMBOL_TIMED_AWAIT);
bool RealWaitWithTimeout(CondVar*, Mutex*, Timeout) asm("__real_" QUERN_SYMBOL_TIMED_WAIT);
bool WrapWaitWithTimeout(CondVar*, Mutex*, Timeout) asm("__wrap_" QUERN_SYMBOL_TIMED_WAIT);
#ifdef QUERN_SYMBOL_AWAIT
void RealAwait(Mutex*, const Condition&) asm("__real_" QUERN_SYMBOL_AWAIT);
void WrapAwait(Mutex*, const Condition&) asm("__wrap_" QUERN_SYMBOL_AWAIT);
void RealWait(CondVar*, Mutex*) asm("__real_" QUERN_SYMBOL_WAIT);
void WrapWait(CondVar*, Mutex*) asm("__wrap_" QUERN_SYMBOL_WAIT);
#endif

void RealNotify(Notification*) asm("__real_" QUERN_SYMBOL_NOTIFY);
void WrapNotify(Notification*) asm("__wrap_" QUERN_SYMBOL_NOTIFY);
void RealWaitFor(const Notification*) asm("__real_" QUERN_SYMBOL_WAIT_FOR);
void WrapWaitFor(const Notification*) asm("__wrap_" QUERN_SYMBOL_WAIT_FOR);
bool RealWaitForWithTimeout(const Notification*,
                            absl::Duration) asm("__real_" QUERN_SYMBOL_TIMED_WAIT_FOR);
bool WrapWaitForWithTimeout(const Notification*,
                            absl::Duration) asm("__wrap_" QUERN_SYMBOL_TIMED_WAIT_FOR);
}

namespace {

// A wait gives the lock up and takes it again. Its condition may be evaluated by whoever unlocks,
// under the lock: between the two calls memory is not looked at.
template <typename Wait>
auto Announced(Mutex* mutex, Wait wait) {
  __tsan_mutex_pre_unlock(mutex, 0);
  __tsan_mutex_post_unlock(mutex, 0);
  __tsan_mutex_pre_lock(mutex, 0);
  const auto result = wait();
  __tsan_mutex_post_lock(mutex, 0, 0);
  return result;
}

}  // namespace

void WrapDestroy(Mutex* mutex) {
  if (RealDestroy != nullptr) RealDestroy(mutex);
  __tsan_mutex_destroy(mutex, __tsan_mutex_not_static);
}

void WrapLock(Mutex* mutex) {
  __tsan_mutex_pre_lock(mutex, 0);
  RealLock(mutex);
  __tsan_mutex_post_lock(mutex, 0, 0);
}

bool WrapTryLock(Mutex* mutex) {
  __tsan_mutex_pre_lock(mutex, __tsan_mutex_try_lock);
  const bool locked = RealTryLock(mutex);
  __tsan_mutex_post_lock(mutex, __tsan_mutex_try_lock | (locked ? 0 : __tsan_mutex_try_lock_failed),
                         0);
  return locked;
}

void WrapUnlock(Mutex* mutex) {
  __tsan_mutex_pre_unlock(mutex, 0);
  RealUnlock(mutex);
  __tsan_mutex_post_unlock(mutex, 0);
}

void WrapReaderLock(Mutex* mutex) {
  __tsan_mutex_pre_lock(mutex, __tsan_mutex_read_lock);
  RealReaderLock(mutex);
  __tsan_mutex_post_lock(mutex, __tsan_mutex_read_lock, 0);
}

void WrapReaderUnlock(Mutex* mutex) {
  __tsan_mutex_pre_unlock(mutex, __tsan_mutex_read_lock);
  RealReaderUnlock(mutex);
  __tsan_mutex_post_unlock(mutex, __tsan_mutex_read_lock);
}

// Release() unlocks inside the library, where the linker wraps nothing.
void WrapRelease(ReleasableMutexLock* lock) {
  static_assert(sizeof(ReleasableMutexLock) == sizeof(void*), "its only member is the mutex");
  Mutex* const mutex = *reinterpret_cast<Mutex**>(lock);
  __tsan_mutex_pre_unlock(mutex, 0);
  RealRelease(lock);
  __tsan_mutex_post_unlock(mutex, 0);
}

#ifdef QUERN_SYMBOL_AWAIT
void WrapAwait(Mutex* mutex, const Condition& condition) {
  Announced(mutex, [&] {
    RealAwait(mutex, condition);
    return true;
  });
}

void WrapWait(CondVar* changed, Mutex* mutex) {
  Announced(mutex, [&] {
    RealWait(changed, mutex);
    return true;
  });
}
#endif

bool WrapAwaitWithTimeout(Mutex* mutex, const Condition& condition, Timeout timeout) {
  return Announced(mutex, [&] { return RealAwaitWithTimeout(mutex, condition, timeout); });
}

bool WrapWaitWithTimeout(CondVar* changed, Mutex* mutex, Timeout timeout) {
  return Announced(mutex, [&] { return RealWaitWithTimeout(changed, mutex, timeout); });
}

void WrapNotify(Notification* notification) {
  __tsan_release(notification);
  // Under its own lock, the library evaluates the waiters' condition. An unoptimised program has an
  // instrumented copy of that function, whose read would seem to race with the destructor.
  __tsan_mutex_pre_signal(notification, 0);
  RealNotify(notification);
  __tsan_mutex_post_signal(notification, 0);
}

void WrapWaitFor(const Notification* notification) {
  RealWaitFor(notification);
  __tsan_acquire(const_cast<Notification*>(notification));
}

bool WrapWaitForWithTimeout(const Notification* notification, absl::Duration timeout) {
  const bool notified = RealWaitForWithTimeout(notification, timeout);
  if (notified) __tsan_acquire(const_cast<Notification*>(notification));
  return notified;
}

// std::latch::wait() and std::atomic::wait() may get the value that ends them from a load inside the library.
#if _GLIBCXX_RELEASE >= 16
using WaitResult = std::__detail::__wait_result_type;
using WaitArguments = std::__detail::__wait_args_base;

extern "C" {
WaitResult RealAtomicWait(const void*, WaitArguments&) asm("__real_" QUERN_SYMBOL_ATOMIC_WAIT);
WaitResult WrapAtomicWait(const void*, WaitArguments&) asm("__wrap_" QUERN_SYMBOL_ATOMIC_WAIT);
}

WaitResult WrapAtomicWait(const void* address, WaitArguments& arguments) {
  const WaitResult result = RealAtomicWait(address, arguments);
  __tsan_acquire(const_cast<void*>(address));
  return result;
}
#endif
