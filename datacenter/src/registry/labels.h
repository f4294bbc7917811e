// Checks the labels of a datacenter. A pure function.

#ifndef QUERN_DATACENTER_SRC_REGISTRY_LABELS_H_
#define QUERN_DATACENTER_SRC_REGISTRY_LABELS_H_

#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/status.h"

namespace quern::datacenter {

// Returns OK if each label is "key=value" and within registry_limits.h. Otherwise INVALID_ARGUMENT,
// with a message that begins with `what`.
Status CheckLabels(std::string_view what, const std::vector<std::string>& labels);

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_REGISTRY_LABELS_H_
