// Turns what a node knows of the datacenters and their homes into rows of the API.

#ifndef QUERN_ADMIN_SRC_METHODS_DATACENTERS_H_
#define QUERN_ADMIN_SRC_METHODS_DATACENTERS_H_

#include "methods/method.h"

namespace quern::admin {

// Fills in all fields of `row` that one node knows by itself.
void DescribeDatacenter(const Membership& membership, const datacenter::DatacenterInfo& known,
                        v1::Datacenter& row);

void AddHomes(const Membership& membership, google::protobuf::RepeatedPtrField<v1::Home>& rows);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_DATACENTERS_H_
