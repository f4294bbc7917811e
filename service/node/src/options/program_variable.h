// Reads and writes the variables of a program's own flags and settings. Pure functions.

#ifndef QUERN_NODE_SRC_OPTIONS_PROGRAM_VARIABLE_H_
#define QUERN_NODE_SRC_OPTIONS_PROGRAM_VARIABLE_H_

#include <string_view>

#include "options/setting.h"
#include "quern/app_setting.h"

namespace quern::internal {

SettingType TypeOfVariable(const ProgramVariable& variable);

SettingValue ReadVariable(const ProgramVariable& variable);

// Stores a value, or returns what to write instead.
std::string_view WriteVariable(const ProgramVariable& variable, const SettingValue& value);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_PROGRAM_VARIABLE_H_
