// QUERN_CHECK terminates the program if a condition does not hold, in release builds too. It is for
// bugs in Quern.
//
//   QUERN_CHECK(passes_ == 0);  // "gate.cc:31: bug: passes_ == 0"
//
// QUERN_DCHECK does the same in Quern's tests, simulations, sanitizer and debug builds only, so its
// condition may be expensive. It has no code in a release that programs build or install.
//
// Data from a peer, a user or the control plane is never checked this way: a bad value is answered
// with a Status. Thread-safe.

#ifndef QUERN_RUNTIME_CHECK_H_
#define QUERN_RUNTIME_CHECK_H_

namespace quern::internal {

// Writes "file:line: bug: expression" to standard error and aborts.
[[noreturn]] void CheckFailed(const char* file, int line, const char* expression);

// True if QUERN_DCHECK evaluates its condition. The linker decides, so that tests and benchmarks
// share one build of the libraries (tests/checks_on.cc). Without volatile, GCC folds the default.
extern const volatile bool kDebugChecksOn;

}  // namespace quern::internal

#define QUERN_CHECK(condition) \
  ((condition) ? (void)0 : ::quern::internal::CheckFailed(__FILE__, __LINE__, #condition))

#ifdef QUERN_DCHECKS
#define QUERN_DCHECK(condition) \
  (__builtin_expect(::quern::internal::kDebugChecksOn, false) ? QUERN_CHECK(condition) : (void)0)
#else
#define QUERN_DCHECK(condition) (false ? QUERN_CHECK(condition) : (void)0)
#endif

#endif  // QUERN_RUNTIME_CHECK_H_
