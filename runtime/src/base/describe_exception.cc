#include "base/describe_exception.h"

#include <string>

#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/cause.h"

namespace quern::internal {

Status DescribeException(const std::exception_ptr& thrown, std::string_view what_ran) {
  if (thrown == nullptr) return absl::OkStatus();
  std::string text = "an exception";
  bool at_a_stop = false;
  try {
    std::rethrow_exception(thrown);
  } catch (const absl::BadStatusOrAccess& e) {
    text = e.what();
    at_a_stop = ReasonOf(e.status()) == Reason::kCancelled;
  } catch (const std::exception& e) {
    text = e.what();
  } catch (...) {
    text = "something that is not a std::exception";
  }
  const Status error = absl::UnknownError(
      absl::StrCat(absl::string_view(what_ran.data(), what_ran.size()), " threw: ", text));
  return at_a_stop ? WithCause(error, ErrorCause::kThrewAtAStop) : error;
}

}  // namespace quern::internal
