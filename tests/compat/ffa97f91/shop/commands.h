// The commands of the program quern_compat_shop. Each prints what it finds, and throws after an error.

#ifndef QUERN_TESTS_COMPAT_FFA97F91_SHOP_COMMANDS_H_
#define QUERN_TESTS_COMPAT_FFA97F91_SHOP_COMMANDS_H_

#include <quern/cluster_node.h>

#include <stdexcept>
#include <string>

namespace shop {

inline constexpr quern::Duration kPatience = std::chrono::seconds(60);

inline void Must(const quern::Status& status) {
  if (!status.ok()) throw std::runtime_error(status.ToString());
}

// Runs a node that takes one command per line of standard input, and ends each answer with a line ".".
void Serve(quern::ClusterNodeOptions options, bool stalled);

// Prints all records of the server at `url`, as the product's provider and messages read them.
void PrintRecords(const std::string& url);

// Prints the fields of the admin API.
void PrintAdminFields();

// Leaves the cluster "lost" in the middle of a recovery, or completes that recovery.
void Recover(const std::string& url, bool begin);

}  // namespace shop

#endif  // QUERN_TESTS_COMPAT_FFA97F91_SHOP_COMMANDS_H_
