// Converts between the record of a datacenter (datacenter.proto) and the types of registry.h. Each
// writer changes the fields that it owns, and keeps all others, including unknown ones.
//
// Pure functions.

#ifndef QUERN_DATACENTER_SRC_REGISTRY_RECORD_FORMAT_H_
#define QUERN_DATACENTER_SRC_REGISTRY_RECORD_FORMAT_H_

#include <string>
#include <string_view>
#include <vector>

#include "quern/datacenter/registry.h"
#include "quern/datacenter/v1/datacenter.pb.h"

namespace quern::datacenter {

// Returns what the record says. Malformed gateways are left out.
DatacenterInfo InfoFromProto(const v1::Datacenter& record);

// Writes the fields of the coordinator.
void ApplyAuthorship(const Authorship& author, v1::Datacenter& record);

// Write the fields of an operator.
void ApplyDrain(bool drained, std::string_view to, v1::Datacenter& record);
void ApplyLabels(const std::vector<std::string>& labels, v1::Datacenter& record);

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_REGISTRY_RECORD_FORMAT_H_
