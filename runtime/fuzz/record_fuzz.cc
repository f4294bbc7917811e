// The entry point for libFuzzer. Run `./dev fuzz`.

#include "record_fuzz.h"

#include <cstddef>
#include <cstdint>

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  quern::fuzz::FuzzRecord({reinterpret_cast<const char*>(data), size});
  return 0;
}
