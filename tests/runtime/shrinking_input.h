// An input that is whole when an import checks it, and cut when the import reads it again. So the import fails
// after its first writes.

#ifndef QUERN_TESTS_RUNTIME_SHRINKING_INPUT_H_
#define QUERN_TESTS_RUNTIME_SHRINKING_INPUT_H_

#include <cstddef>
#include <sstream>
#include <string>

namespace quern {

class ShrinkingInput : public std::stringbuf {
 public:
  // An import with `replace` makes two checks.
  ShrinkingInput(const std::string& bytes, size_t later_bytes, int checks = 1)
      : std::stringbuf(bytes, std::ios::in), later_bytes_(later_bytes), checks_(checks) {}

 private:
  pos_type seekpos(pos_type position, std::ios::openmode mode) override {
    if (gptr() == egptr() && --checks_ == 0) str(str().substr(0, later_bytes_));
    return std::stringbuf::seekpos(position, mode);
  }

  const size_t later_bytes_;
  int checks_;
};

}  // namespace quern

#endif  // QUERN_TESTS_RUNTIME_SHRINKING_INPUT_H_
