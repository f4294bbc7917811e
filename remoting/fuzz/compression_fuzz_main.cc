// The entry point of libFuzzer for compressed frames.

#include <cstdint>

#include "compression_fuzz.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  quern::remoting::FuzzCompression({reinterpret_cast<const char*>(data), size});
  return 0;
}
