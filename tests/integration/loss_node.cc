// A ClusterNode that hosts blobs, for the cases in which a store loses records. The environment sets its
// options. It prints "joined" or "refused STATUS", and then follows commands:
//
//   grow COUNT BYTES   adds so many bytes to each of the first blobs; prints "grown" or "failed STATUS"
//   sizes COUNT        prints "sizes", and the size or the code of the error of each of the first blobs
//   why NUMBER         prints "because" and the status of a call to that blob

#include <iostream>
#include <sstream>
#include <string>

#include "asker.h"
#include "counter.h"
#include "quern/cluster_node.h"

namespace quern::faults {
namespace {

StatusOr<int64_t> AskBlob(ClusterNode& node, int number, const std::string& words) {
  return node.Grain<BlobApi>("b" + std::to_string(number))
      .Ask(Command{words}, std::chrono::seconds(30));
}

std::string Follow(ClusterNode& node, const std::string& line) {
  std::istringstream words(line);
  std::string verb;
  int count = 0;
  std::string bytes;
  words >> verb >> count >> bytes;
  if (verb == "why") return "because " + OneLine(AskBlob(node, count, "size").status());
  std::string sizes = "sizes";
  for (int number = 0; number < count; ++number) {
    const StatusOr<int64_t> size = AskBlob(node, number, verb == "grow" ? "grow " + bytes : "size");
    if (verb == "grow" && !size.ok()) return "failed " + OneLine(size.status());
    sizes += ' ';
    sizes += size.ok() ? std::to_string(*size) : absl::StatusCodeToString(size.status().code());
  }
  return verb == "grow" ? "grown" : sizes;
}

int Run() {
  const auto node = ClusterNode::Start({.cluster = "faults", .kinds = {KindOf<Blob>()}});
  if (!node.ok()) {
    std::cout << "refused " << node.status() << std::endl;
    return 1;
  }
  std::cout << "joined" << std::endl;
  for (std::string line; std::getline(std::cin, line) && line != "end";) {
    std::cout << Follow(**node, line) + "\n" << std::flush;
  }
  const Status left = (*node)->Stop();
  std::cout << "left " << left << std::endl;
  return left.ok() ? 0 : 1;
}

}  // namespace
}  // namespace quern::faults

int main() { return quern::faults::Run(); }
