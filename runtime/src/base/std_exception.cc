// This file is compiled as C++26, for std::exception_ptr_cast (P2927).

#include "quern/runtime/internal/std_exception.h"

namespace quern::internal {

const std::exception* StdExceptionOf(const std::exception_ptr& thrown) noexcept {
  return thrown == nullptr ? nullptr : std::exception_ptr_cast<std::exception>(thrown);
}

}  // namespace quern::internal
