// A Schema has no function for the size of a set or map, so the writer counts its elements.

#ifndef QUERN_RUNTIME_SRC_CODEC_COUNT_ELEMENTS_H_
#define QUERN_RUNTIME_SRC_CODEC_COUNT_ELEMENTS_H_

#include <cstddef>

#include "quern/runtime/internal/schema.h"

namespace quern::internal {

// `container` is a kContainer.
size_t CountElements(const Schema& container, const void* value);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CODEC_COUNT_ELEMENTS_H_
