// Catches the exceptions of users' code and turns them into a Status.
//
//   return DescribeException(Caught([&] { hook(); }), "the hook");

#ifndef QUERN_RUNTIME_SRC_BASE_DESCRIBE_EXCEPTION_H_
#define QUERN_RUNTIME_SRC_BASE_DESCRIBE_EXCEPTION_H_

#include <boost/context/fiber.hpp>

#include <exception>
#include <string_view>

#include "quern/runtime/status.h"

namespace quern::internal {

// Calls `fn`, which may suspend its fiber. Returns what it throws, or null.
template <typename F>
std::exception_ptr Caught(const F& fn) {
  try {
    fn();
    return nullptr;
  } catch (const boost::context::detail::forced_unwind&) {
    throw;  // the fiber is being destroyed
  } catch (...) {
    return std::current_exception();
  }
}

// Returns UNKNOWN with the text of what was thrown, or OK if `thrown` is null.
Status DescribeException(const std::exception_ptr& thrown, std::string_view what_ran);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_BASE_DESCRIBE_EXCEPTION_H_
