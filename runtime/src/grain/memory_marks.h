// The shares of the memory limit, in percent, at which a System reacts (docs/operate/memory.md).

#ifndef QUERN_RUNTIME_SRC_GRAIN_MEMORY_MARKS_H_
#define QUERN_RUNTIME_SRC_GRAIN_MEMORY_MARKS_H_

#include <cstddef>

namespace quern::internal {

inline constexpr size_t kShedMark = 70;     // idle grains end if they can be restored
inline constexpr size_t kShedAllMark = 80;  // so do those whose memory is their only state
inline constexpr size_t kRefuseMark = 90;   // no grain is activated
inline constexpr size_t kFullMark = 95;     // no further tell waits for an activation

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_MEMORY_MARKS_H_
