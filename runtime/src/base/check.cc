#include "quern/runtime/check.h"

#include <array>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "base/last_words.h"

namespace quern::internal {

#ifdef NDEBUG
[[gnu::weak]] extern const volatile bool kDebugChecksOn = false;
#else
[[gnu::weak]] extern const volatile bool kDebugChecksOn = true;
#endif

void CheckFailed(const char* file, int line, const char* expression) {
  const char* slash = std::strrchr(file, '/');
  // The check may have failed for lack of memory, so nothing is allocated.
  std::array<char, 2048> text{};
  std::snprintf(text.data(), text.size(), "%s:%d: bug: %.1900s\n",
                slash != nullptr ? slash + 1 : file, line, expression);
  WriteLastWords(text.data());
  std::abort();
}

}  // namespace quern::internal
