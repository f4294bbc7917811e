// Code shared by the fuzz target of configurations and its test. A pure function.

#ifndef QUERN_NODE_FUZZ_CONFIG_FUZZ_H_
#define QUERN_NODE_FUZZ_CONFIG_FUZZ_H_

#include <string_view>

namespace quern::internal {

// Reads the input as the value of each setting, and as a file. Terminates the program if an accepted
// value changes when it is printed and loaded again, or if an error message has control characters.
// Returns true if the input is a valid file.
bool FuzzConfig(std::string_view input);

}  // namespace quern::internal

#endif  // QUERN_NODE_FUZZ_CONFIG_FUZZ_H_
