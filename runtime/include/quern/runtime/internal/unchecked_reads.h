// The header by which an HTTP port says that no hook has checked the caller of a ReadHistory.
//
// Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_UNCHECKED_READS_H_
#define QUERN_RUNTIME_INTERNAL_UNCHECKED_READS_H_

#include <string_view>

namespace quern::internal {

// Streams share their reads, so a read has no caller that a grain filter could judge.
inline constexpr std::string_view kUncheckedReadHeader = "quern-unchecked-read";

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_UNCHECKED_READS_H_
