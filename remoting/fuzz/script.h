// The input of a fuzz target, read as a sequence of choices. Used by one owner.

#ifndef QUERN_REMOTING_FUZZ_SCRIPT_H_
#define QUERN_REMOTING_FUZZ_SCRIPT_H_

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string_view>

namespace quern::remoting {

class Script {
 public:
  explicit Script(std::string_view bytes) : left_(bytes) {}

  bool empty() const { return left_.empty(); }

  // Returns the next bytes; fewer at the end.
  std::string_view Bytes(size_t count) {
    const std::string_view taken = left_.substr(0, count);
    left_.remove_prefix(taken.size());
    return taken;
  }

  // Returns the next byte; 0 at the end.
  uint8_t Byte() { return empty() ? 0 : static_cast<uint8_t>(Bytes(1).front()); }

  template <typename T>
  T OneOf(std::initializer_list<T> values) {
    return values.begin()[Byte() % values.size()];
  }

 private:
  std::string_view left_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_FUZZ_SCRIPT_H_
