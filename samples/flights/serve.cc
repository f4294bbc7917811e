// `flights serve`: one node, which hosts airports and readers.

#include <iostream>
#include <memory>
#include <string>

#include "flights/airport.h"
#include "flights/commands.h"
#include "flights/import.h"
#include "flights/reader.h"
#include "quern/cluster_node.h"
#include "quern/runtime/offload.h"

namespace flights {
namespace {

class Probe : public quern::Actor<ProbeApi> {
 public:
  explicit Probe(const ProbeArguments& arguments) : arguments_(arguments) {}

  quern::StatusOr<NodeStats> On(const GetStats&, quern::Context& context) {
    ThisNode& node = *context.Dependency<ThisNode>();
    const auto network = quern::Offload([&node] { return node.handle.load()->network_stats(); });
    if (!network.ok()) return network.status();
    node.stop_before_save = arguments_.stop_before_save;
    return NodeStats{node.refused_writes, network->bytes_saved};
  }

 private:
  const ProbeArguments arguments_;
};

}  // namespace

quern::Status Serve(const Options& options) {
  const auto homes = Homes::Load(options.airports_path, options.border_west);
  if (!homes.ok()) return homes.status();

  const auto this_node = std::make_shared<ThisNode>();  // Extensions hold shared pointers
  auto settings = quern::ClusterNode::FromEnvironment(
      {.kinds = {quern::KindOf<Airport>({}, this_node.get()), quern::KindOf<Reader>(),
                 quern::KindOf<Probe>()},
       .home = [&homes](const quern::GrainId& id) { return homes->Of(id.key); },
       .log = quern::LogLevel::kWarn,
       .system = {.extensions = quern::Extensions().With(this_node)}});
  if (!settings.ok()) return settings.status();
  if (settings->datacenter != kWest && settings->datacenter != kEast) {
    return absl::FailedPreconditionError("a node belongs to us-west or us-east; run: " +
                                         std::string(kDevCommand));
  }
  this_node->name = settings->datacenter + "/" + settings->node;

  const auto node = quern::ClusterNode::Start(*settings);
  if (!node.ok()) return node.status();
  this_node->handle = node->get();
  const quern::Status all = (*node)->WaitForMembers(settings->min_members, settings->join_timeout);
  if (!all.ok()) return all;
  std::cout << kNodeIsReady << std::endl;
  return (*node)->RunUntilSignal();
}

}  // namespace flights
