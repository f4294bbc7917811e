// A user's program for the tests in Python. Built with commit ffa97f91, it wrote the files in data/.

#include <quern/config.h>
#include <quern/runtime/sqlite_state_store.h>
#include <quern/runtime/state_transfer.h>

#include <fstream>
#include <iostream>
#include <string>
#include <vector>

#include "commands.h"

int main(int argc, char** argv) {
  bool stalled = false;
  std::vector<std::string> words;
  const quern::ClusterNodeOptions options = quern::Configure(
      argc, argv, {.cluster = "shop"},
      {.about = "A shop",
       .flags = {{"stalled", &stalled, "Ledgers confirm nothing"}},
       .arguments = &words,
       .usage = "serve | records | fields | lose | recover | export FILE | import FILE"});
  const auto sqlite = [&] {
    return quern::SqliteStateStore::Open({.path = options.data + "/state.db"}).value();
  };
  const std::string& command = words.at(0);
  if (command == "serve") {
    shop::Serve(options, stalled);
  } else if (command == "records") {
    shop::PrintRecords(options.control_plane);
  } else if (command == "fields") {
    shop::PrintAdminFields();
  } else if (command == "lose" || command == "recover") {
    shop::Recover(options.control_plane, command == "lose");
  } else if (command == "export") {
    std::ofstream file(words.at(1), std::ios::binary);
    std::cout << quern::ExportStates(*sqlite(), file).value() << "\n";
  } else if (command == "import") {
    std::ifstream file(words.at(1), std::ios::binary);
    std::cout << quern::ImportStates(file, *sqlite()).value().written << "\n";
  } else {
    return 2;
  }
  return 0;
}
