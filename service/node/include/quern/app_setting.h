// A setting of the program itself. It comes from the same file, variables and flags as the options of the
// node, and --help, --print-config and `quern config` list it (docs/reference/configuration.md).
//
//   std::string currency = "EUR";
//   std::string api_key;
//   auto options = quern::Configure(
//       argc, argv,
//       {.app_settings = {
//            {"currency", &currency, "Currency of all prices"},
//            {.name = "api_key", .value = &api_key, .help = "Key of the bank", .secret = true}}});
//
// The first one is the key app.currency, the variable QUERN_APP_CURRENCY and the flag --app-currency.
// Plain values.

#ifndef QUERN_APP_SETTING_H_
#define QUERN_APP_SETTING_H_

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "quern/runtime/clock.h"

namespace quern {

// A variable of the program that a setting or a flag sets. Its present value is the default.
using ProgramVariable = std::variant<bool*, int*, int64_t*, double*, Duration*, std::string*,
                                     std::vector<std::string>*>;

struct AppSetting {
  // Letters, digits and '_', without "app."; a dot begins a further table.
  std::string name;
  // Configure(), ClusterNode::FromEnvironment() and Start() read and write it, so it must live until the
  // last of them has returned.
  ProgramVariable value;
  std::string help = {};
  // No listing and no error shows the value. It must be a std::string.
  bool secret = false;
};

}  // namespace quern

#endif  // QUERN_APP_SETTING_H_
