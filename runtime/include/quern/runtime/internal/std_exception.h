// Looks into an exception_ptr without throwing it again, which would cost as much as the first throw.

#ifndef QUERN_RUNTIME_INTERNAL_STD_EXCEPTION_H_
#define QUERN_RUNTIME_INTERNAL_STD_EXCEPTION_H_

#include <exception>

namespace quern::internal {

// Returns the exception if it is a std::exception, else null. Valid as long as `thrown`. Thread-safe.
const std::exception* StdExceptionOf(const std::exception_ptr& thrown) noexcept;

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_STD_EXCEPTION_H_
