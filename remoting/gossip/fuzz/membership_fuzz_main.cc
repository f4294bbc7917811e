// The entry point of libFuzzer: run `./dev fuzz`, or build the preset `fuzz` and run
// quern_membership_fuzz CORPUS.

#include <cstddef>
#include <cstdint>

#include "membership_fuzz.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  quern::gossip::FuzzMembership({reinterpret_cast<const char*>(data), size});
  return 0;
}
