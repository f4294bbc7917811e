#include "quern/runtime/internal/short_text.h"

#include <vector>

#include <gtest/gtest.h>

#include "connection/wire_convert.h"

namespace quern::remoting {
namespace {

// A vector has no spare byte, so AddressSanitizer sees each access beside it.
TEST(ShortTextTest, EachByteOfEachSizeIsCopiedComparedAndChecked) {
  for (size_t size = 1; size <= 80; ++size) {
    std::vector<char> original(size);
    for (size_t at = 0; at < size; ++at) original[at] = static_cast<char>(at == 1 ? '~' : ' ' + at);
    std::vector<char> copy(size);
    const std::string_view from(original.data(), size);
    const std::string_view to(copy.data(), size);

    ASSERT_EQ(quern::internal::CopyText(from, copy.data()) - copy.data(), size);

    ASSERT_EQ(to, from);
    ASSERT_TRUE(quern::internal::IsSameText(from, to) && IsName(to, size)) << size;
    for (size_t at = 0; at < size; ++at) {
      for (const char wrong : {'\x1f', '\x7f', '\xff'}) {
        copy[at] = wrong;
        ASSERT_FALSE(quern::internal::IsSameText(from, to) || IsName(to, size))
            << size << " " << at;
      }
      copy[at] = original[at];
    }
  }
}

}  // namespace
}  // namespace quern::remoting
