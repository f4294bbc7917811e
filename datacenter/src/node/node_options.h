// Checks the options of a datacenter::Node. A pure function.

#ifndef QUERN_DATACENTER_SRC_NODE_NODE_OPTIONS_H_
#define QUERN_DATACENTER_SRC_NODE_NODE_OPTIONS_H_

#include "quern/datacenter/node.h"

namespace quern::datacenter {

// Returns INVALID_ARGUMENT with the name of the option, or OK.
Status Validate(const NodeOptions& options);

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_NODE_NODE_OPTIONS_H_
