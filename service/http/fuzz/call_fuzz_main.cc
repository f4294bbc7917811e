// The entry of libFuzzer.

#include <cstddef>
#include <cstdint>

#include "call_fuzz.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  quern::http::FuzzCall({reinterpret_cast<const char*>(data), size});
  return 0;
}
