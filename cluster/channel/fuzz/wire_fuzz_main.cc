// The entry point of libFuzzer for channels: build the preset `fuzz`, and run quern_channel_fuzz.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "wire_fuzz.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  quern::channel::FuzzWire({reinterpret_cast<const char*>(data), size});
  return 0;
}
