// The roles `node` and `client` of the fault cases, for a build with an earlier version of Quern.

#include <string_view>

#include "../options.h"

int main(int argc, char** argv) {
  const quern::faults::Options options(argc, argv);
  const bool is_client = argc > 1 && std::string_view(argv[1]) == "client";
  return is_client ? quern::faults::RunClient(options) : quern::faults::RunNode(options);
}
