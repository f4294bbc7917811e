// The part of `quern drain` that is about datacenters.

#ifndef QUERN_TOOLS_OPERATE_DATACENTERS_H_
#define QUERN_TOOLS_OPERATE_DATACENTERS_H_

#include <string>

#include "quern/runtime/clock.h"
#include "tools/operate/session.h"

namespace quern::tools {

// Begins or ends the drain, shows its progress until the deadline, and returns the exit code.
int DrainDatacenter(Session& session, v1::DrainDatacenterRequest request, Time deadline,
                    bool leaves_jobs);

// Returns true if the cluster has a datacenter with this name, in any letter case. Makes one request.
bool IsDatacenter(Session& session, const std::string& name);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_OPERATE_DATACENTERS_H_
