// Reads and merges the fields that the messages of admin.proto have in common, by reflection.

#ifndef QUERN_ADMIN_SRC_BASE_FIELDS_H_
#define QUERN_ADMIN_SRC_BASE_FIELDS_H_

#include <cstdint>
#include <string>

#include <google/protobuf/message.h>

#include "quern/runtime/status.h"

namespace quern::admin {

// Return the value of a field, or zero if the message has no such field.
std::string TextField(const google::protobuf::Message& message, const std::string& name);
uint32_t NumberField(const google::protobuf::Message& message, const std::string& name);

// The message must have the field.
void SetTextField(google::protobuf::Message& message, const std::string& name,
                  const std::string& value);

// Adds a node or datacenter to the field `unanswered` of a response.
void AddUnanswered(google::protobuf::Message& response, const std::string& node, const Status& why);

// Raises the field `cost_ms` of a response to `cost_ms`.
void RaiseCost(google::protobuf::Message& response, double cost_ms);

// Merges the response of some nodes into that of others: lists are joined, and numbers other than the cost
// are added.
void MergeResponse(const google::protobuf::Message& from, google::protobuf::Message& into);

// Makes all texts UTF-8, as protobuf demands, and cuts long ones.
void CleanTexts(google::protobuf::Message& message);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_BASE_FIELDS_H_
