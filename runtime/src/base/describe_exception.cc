#include "base/describe_exception.h"

#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/std_exception.h"

namespace quern::internal {

Status DescribeException(const std::exception_ptr& thrown, std::string_view what_ran) {
  if (thrown == nullptr) return absl::OkStatus();
  const std::exception* const known = StdExceptionOf(thrown);
  const auto* const access = dynamic_cast<const absl::BadStatusOrAccess*>(known);
  const bool at_a_stop = access != nullptr && ReasonOf(access->status()) == Reason::kCancelled;
  const char* const text =
      known != nullptr ? known->what() : "something that is not a std::exception";
  const Status error = absl::UnknownError(
      absl::StrCat(absl::string_view(what_ran.data(), what_ran.size()), " threw: ", text));
  return at_a_stop ? WithCause(error, ErrorCause::kThrewAtAStop) : error;
}

}  // namespace quern::internal
