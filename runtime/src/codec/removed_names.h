// RemovedNames are the fields and enumerators that the releases of a kind have removed. A last enumerator that is
// missing looks like an appended one without them. Pure functions.

#ifndef QUERN_RUNTIME_SRC_CODEC_REMOVED_NAMES_H_
#define QUERN_RUNTIME_SRC_CODEC_REMOVED_NAMES_H_

#include <map>
#include <string>

#include "quern/runtime/internal/layout.h"

namespace quern::internal {

// A value is true if a new release has removed the name, and false if a rollback may have.
using RemovedNames = std::map<std::string, bool>;

// Return the key of a field or alternative, and of an enumerator that a field of the node has. These are stored.
inline std::string FieldKey(const Layout::Node& node, const std::string& label) {
  return node.name + "." + label;
}
inline std::string EnumeratorKey(const Layout::Node& node, const std::string& name) {
  return node.name + ":" + name;
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CODEC_REMOVED_NAMES_H_
