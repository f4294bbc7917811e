// The processes of the fault cases, one role each. stage.py starts them and reads what they print.
//
//   quern_faults broker|node|client|watches NAME=VALUE..

#include <iostream>
#include <string_view>

#include "options.h"

int main(int argc, char** argv) {
  using namespace quern::faults;
  const std::string_view role = argc > 1 ? argv[1] : "";
  const Options options(argc, argv);
  if (role == "broker") return RunBroker(options);
  if (role == "node") return RunNode(options);
  if (role == "client") return RunClient(options);
  if (role == "watches") return RunWatches(options);
  std::cerr << "usage: quern_faults broker|node|client|watches NAME=VALUE..\n";
  return 2;
}
