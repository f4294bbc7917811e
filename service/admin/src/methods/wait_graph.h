// Turns the waits of handlers into rows, and finds the cycles among the rows of all nodes.

#ifndef QUERN_ADMIN_SRC_METHODS_WAIT_GRAPH_H_
#define QUERN_ADMIN_SRC_METHODS_WAIT_GRAPH_H_

#include <string>
#include <vector>

#include "methods/method.h"

namespace quern::admin {

using WaitRows = google::protobuf::RepeatedPtrField<v1::Wait>;

// Adds the first `count` of `handlers`, which run on `node`, to `rows`.
void AddWaits(LocalNode& node, const std::vector<WaitingHandler>& handlers, size_t count,
              WaitRows& rows);

// Returns a target for a sentence. An actor without a given name gets its class: "/$4A (shop::Shelf)".
std::string NameWithTitle(LocalNode& node, const std::string& target);

// Marks the rows that are in a cycle, and returns the cycles. An ask counts only if it blocks its actor, and if
// it is older than the default time of an answer, because the nodes were not looked at in the same moment.
std::vector<v1::Cycle> MarkCycles(WaitRows& rows);

// Returns true for the loop that passes the values of a channel or a topic on to an actor. It waits for as
// long as its subscription lasts, which says nothing about the program.
bool IsFeed(const WaitingHandler& wait);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_WAIT_GRAPH_H_
