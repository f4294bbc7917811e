// The entry point of libFuzzer for configurations: build the preset `fuzz`, and run quern_config_fuzz.

#include <cstddef>
#include <cstdint>

#include "config_fuzz.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  quern::internal::FuzzConfig({reinterpret_cast<const char*>(data), size});
  return 0;
}
