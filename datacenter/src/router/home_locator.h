// Locates grains for the calls of a node, in whichever datacenter they are. The node has one queue and
// one cache for all locations, so messages that wait for a search stay in order while a home moves.
//
// A search waits while the home is being handed over. It fails at once if the holder cannot be used.
// Executor only.

#ifndef QUERN_DATACENTER_SRC_ROUTER_HOME_LOCATOR_H_
#define QUERN_DATACENTER_SRC_ROUTER_HOME_LOCATOR_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "quern/cluster/node_extension.h"
#include "router/gateway_locator.h"
#include "router/home_finder.h"

namespace quern::datacenter {

class HomeLocator : public cluster::Locator {
 public:
  using Located = std::function<void(StatusOr<cluster::Location>)>;

  // The references must outlive this object.
  HomeLocator(HomeFinder& finder, HomeProtocol& homes, const Registry& registry, Gateways& gateways,
              cluster::NodeInterior& node);

  void Locate(const GrainId& id, const Epoch& stale, Time deadline, Located done) override;
  void LocateForLastHandler(const GrainId& id, const Epoch& stale, Time deadline, Located done);
  bool IsFormerHolderUnreachable(uint64_t term) override;

  // Implements NodeExtension::FindTerm(). ABORTED (not_owner) makes the caller's search start again.
  void FindTerm(const GrainId& id, std::function<void(StatusOr<uint64_t>)> done);

  // Forgets the locations in datacenters that cannot be used any more, so that calls fail at once.
  void OnDatacenters();

  // Implements NodeExtension::FormerHoldersOf().
  std::vector<cluster::NodeExtension::FormerHolder> FormerHoldersOf(uint64_t term) const;
  // Implements NodeExtension::FirstSeenTerms().
  std::optional<std::vector<uint64_t>> FirstSeenTerms() const;

 private:
  struct Move {
    HomeInfo from;
    HomeInfo to;
  };
  struct Search;
  using SearchPtr = std::shared_ptr<Search>;

  void Try(const SearchPtr& search);
  void OnHome(const SearchPtr& search, const GrainHome& place);
  void AskIfActive(const SearchPtr& search);
  bool HoldsUp(const SearchPtr& search, const HomeInfo& home);
  void AskForLastHandler(const SearchPtr& search, const GrainHome& place);
  void AskOwnCluster(const SearchPtr& search, const HomeInfo& home);
  void AskGateway(const SearchPtr& search, const GrainHome& place);
  void OnLocated(const SearchPtr& search, const StatusOr<cluster::Location>& location);
  void TryAgain(const SearchPtr& search, const Status& why);
  // Returns OK if this node may start the grains of the home now.
  Status CheckServed(const GrainId& id, const HomeInfo& home) const;
  // Starts those searches again that wait for a gateway of the home's former holder.
  void OnMoved(const std::string& home);
  void Forget(const std::string& datacenter);

  HomeFinder& finder_;
  HomeProtocol& homes_;
  HomeContext& context_;
  const Registry& registry_;
  Gateways& gateways_;
  std::vector<uint64_t> first_seen_terms_;
  cluster::NodeInterior& node_;
  std::map<std::string, std::set<remoting::ProcessId>> processes_;  // of locations, by datacenter
  // The searches that wait for a gateway, by home and by the number of the request.
  std::map<std::string, std::map<uint64_t, SearchPtr>> asking_;
  uint64_t last_request_ = 0;
  std::deque<Move> moves_;  // each change of a term, the oldest first
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_ROUTER_HOME_LOCATOR_H_
