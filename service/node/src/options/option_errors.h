// Lower modules name their own options in errors. These functions respell the names for the user of a
// ClusterNode, who may have set a variable. They change only the text. Pure functions.

#ifndef QUERN_NODE_SRC_OPTIONS_OPTION_ERRORS_H_
#define QUERN_NODE_SRC_OPTIONS_OPTION_ERRORS_H_

#include <string>

#include "quern/runtime/status.h"

namespace quern::internal {

// Returns the first word of an error about an option, which is the name of that option.
std::string LeadingOption(const Status& error);

// Returns `error` with `name` in place of that word.
Status WithLeadingOption(const Status& error, const std::string& name);

// Returns a provider's error so that it begins with the option at fault. A provider calls its files
// "the control plane's ca_file"; here that is "control_plane_ca_file (QUERN_CONTROL_PLANE_CA_FILE)".
Status WithOptionNames(const Status& error, const std::string& option);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_OPTION_ERRORS_H_
