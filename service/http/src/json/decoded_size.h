// Estimates the memory that a body in protobuf's format takes once it is decoded, because two bytes may stand
// for a large struct. The bytes are not trusted. A pure function.

#ifndef QUERN_HTTP_SRC_JSON_DECODED_SIZE_H_
#define QUERN_HTTP_SRC_JSON_DECODED_SIZE_H_

#include <cstddef>
#include <string_view>

#include "quern/runtime/internal/wire_table.h"

namespace quern::http {

//   INVALID_ARGUMENT  It would exceed kJsonMemoryMax, or the bytes begin with a layout.
StatusOr<size_t> DecodedSize(const internal::WireForm& form, std::string_view bytes);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_JSON_DECODED_SIZE_H_
