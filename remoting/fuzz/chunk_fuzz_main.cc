// The entry point of libFuzzer for chunks and credits.

#include <cstdint>

#include "chunk_fuzz.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  quern::remoting::FuzzChunks({reinterpret_cast<const char*>(data), size});
  return 0;
}
