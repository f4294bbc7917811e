// The entry point of libFuzzer for each target that needs no setup: run `./dev fuzz`, or build the
// preset `fuzz` and run quern_NAME_fuzz CORPUS. CMakeLists.txt names the function and its header.

#include <cstddef>
#include <cstdint>

#include QUERN_FUZZ_HEADER

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  QUERN_FUZZ_FUNCTION({reinterpret_cast<const char*>(data), size});
  return 0;
}
