// The entry point of libFuzzer for the carrier: build the preset `fuzz`, and run quern_carrier_fuzz.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "carrier_fuzz.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  quern::gossip::FuzzCarrier({reinterpret_cast<const char*>(data), size});
  return 0;
}
