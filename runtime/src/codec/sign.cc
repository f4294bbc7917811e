#include "quern/runtime/internal/sign.h"

#include <absl/strings/str_cat.h>

#include "codec/wire_sort.h"
#include "quern/runtime/internal/cause.h"

namespace quern::internal {

static_assert(WireSort{kSignOfSigned} == WireSort::kInteger &&
              WireSort{kSignOfUint64} == WireSort::kUint64);

Sign SignBeside(Sign writer, std::string_view bytes) {
  return DependsOnSign(bytes) ? writer : std::nullopt;
}

Status CheckSign(Sign writer, Sign reader, std::string_view bytes) {
  if (!writer.has_value() || !reader.has_value()) return absl::OkStatus();
  const Status fits = CheckWireValue(SortWithNumber(*writer), SortWithNumber(*reader), bytes);
  return fits.ok() ? fits : Reworded(fits, absl::StrCat("the number ", fits.message()));
}

}  // namespace quern::internal
