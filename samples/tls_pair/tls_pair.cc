// Two nodes that share a key. Their connections are encrypted, and a node without the key is
// refused. A real cluster has a node per machine, and `quern keys shop.keys` makes the file
// (docs/operate/security.md).

#include <quern/cluster_node.h>
#include <quern/quern.h>
#include <quern/remoting/security.h>

#include <stdlib.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <iostream>
#include <memory>
#include <string>

struct CounterApi : quern::Protocol<int64_t(int64_t)> {  // adds a number, answers the sum
  static constexpr std::string_view kKind = "counter";
};
struct Counter : quern::Grain<CounterApi> {
  quern::StatusOr<int64_t> On(const int64_t& n) { return sum.SaveThen(*sum += n); }
  quern::State<int64_t> sum{this};
};

quern::StatusOr<std::unique_ptr<quern::ClusterNode>> StartNode(const std::string& name,
                                                               const std::string& key_file) {
  return quern::ClusterNode::Start({.cluster = "pair",
                                    .kinds = {quern::KindOf<Counter>()},
                                    .node = name,
                                    .key_file = key_file,
                                    .log = quern::LogLevel::kError});
}

int main() {
  char key_file[] = "/tmp/pair-keys-XXXXXX";
  close(mkstemp(key_file));  // only its owner can read it
  std::ofstream(key_file) << quern::remoting::NewKey().value();

  const auto east = StartNode("east", key_file).value();
  const auto west = StartNode("west", key_file).value();
  std::cout << "east adds 1: " << east->Grain<CounterApi>("visits").Ask(int64_t{1}).value() << "\n";
  std::cout << "west adds 1: " << west->Grain<CounterApi>("visits").Ask(int64_t{1}).value() << "\n";

  const auto stranger = StartNode("stranger", "");
  std::cout << "without the key: " << (stranger.ok() ? "admitted" : "refused") << "\n";
  std::remove(key_file);
  return stranger.ok() ? 1 : 0;
}
