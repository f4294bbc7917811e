// The exceptions that are being thrown or handled. The C++ library keeps that state per thread, but
// it belongs to a fiber and must follow it. Either Boost.Context or the scheduling algorithm moves
// it, never both: Boost would save the state that the algorithm has prepared for the next fiber.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_EXCEPTION_STATE_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_EXCEPTION_STATE_H_

#include <cxxabi.h>

#include <boost/version.hpp>

namespace quern::internal {

// True if Boost.Context saves the state before a switch and restores it when the fiber continues
// (manage_exception_state in boost/context/fiber_fcontext.hpp).
#if BOOST_VERSION >= 108800 && defined(__GLIBCXX__) && !defined(BOOST_USE_UCONTEXT)
inline constexpr bool kBoostKeepsExceptionState = true;
#else
inline constexpr bool kBoostKeepsExceptionState = false;
#endif

// __cxa_eh_globals, whose layout is fixed by the Itanium C++ ABI, section 2.2.2.
struct [[gnu::may_alias]] ExceptionState {
  void* caught = nullptr;
  unsigned uncaught = 0;
};

// Returns the exception state of the calling thread. The address never changes during the thread's
// life.
inline ExceptionState* ThreadExceptionState() {
  return reinterpret_cast<ExceptionState*>(abi::__cxa_get_globals());
}

// Clears the state at the start of a fiber, which Boost leaves as the previous fiber had it.
inline void ClearInheritedExceptionState() {
  if constexpr (kBoostKeepsExceptionState) *ThreadExceptionState() = {};
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_EXCEPTION_STATE_H_
