// A node of the shop (docs/guide/cluster.md).
//
//   shop_node                    keeps accounts until it is stopped
//   shop_node CUSTOMER RECEIPT   is a till: it charges an account once

// begin: shop-node
#include <quern/cluster_node.h>
#include <quern/config.h>
#include <quern/runtime/call_headers.h>
#include <quern/runtime/header_scope.h>

#include <chrono>
#include <iostream>
#include <string>
#include <vector>

#include "account.h"

using namespace std::chrono_literals;

quern::Status ChargeOnce(quern::ClusterNode& node, std::string_view customer,
                         std::string_view receipt) {
  if (quern::Status met = node.WaitForMembers(2, 30s); !met.ok()) return met;
  const quern::HeaderScope key({{quern::kIdempotencyKeyHeader, receipt}});
  const auto owed = node.Grain<AccountApi>(customer).Ask(Charge{250}, 30s);
  if (owed.ok()) std::cout << customer << " owes " << *owed << "\n";
  return owed.status();
}

int main(int argc, char** argv) {
  std::vector<std::string> words;
  quern::ClusterNodeOptions options{.cluster = "shop", .control_plane = "local"};
  options.allow_old_nats_server = true;  // such as Debian's; not for data that matters
  options = quern::Configure(argc, argv, options, {.arguments = &words});
  const bool is_till = words.size() == 2;
  if (!words.empty() && !is_till) {
    std::cerr << "usage: shop_node [CUSTOMER RECEIPT]\n";
    return 2;
  }

  if (!is_till) options.kinds = {quern::KindOf<Account>({.keep_replies = 1h})};
  const auto node = quern::ClusterNode::Start(options);

  quern::Status status = node.status();
  if (node.ok()) {
    status = is_till ? ChargeOnce(**node, words[0], words[1]) : (*node)->RunUntilSignal();
  }
  if (!status.ok()) std::cerr << status.message() << "\n";
  return status.ok() ? 0 : 1;
}
// end: shop-node
