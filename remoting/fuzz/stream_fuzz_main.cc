// The entry point of libFuzzer for streams: build the preset `fuzz`, and run quern_stream_fuzz.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "stream_fuzz.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  quern::remoting::FuzzStream({reinterpret_cast<const char*>(data), size});
  return 0;
}
