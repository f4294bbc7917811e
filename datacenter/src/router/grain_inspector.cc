#include "router/grain_inspector.h"

#include <algorithm>
#include <utility>

#include "quern/cluster/name_check.h"
#include "quern/cluster/process_id.h"
#include "quern/cluster/v1/name.pb.h"
#include "quern/cluster/wire_convert.h"
#include "quern/datacenter/v1/inspect.pb.h"
#include "quern/runtime/internal/cause.h"

namespace quern::datacenter {
namespace {

using cluster::Location;

// Requests from outside the cluster carry no deadline. Their senders give up earlier, and ask another
// gateway.
constexpr Duration kOutsiderPatience = std::chrono::seconds(5);
constexpr int kForwardersMax = 4096;  // read from one answer

Location LocationIn(const v1::InspectGrainReply::Activation& activation) {
  return {.peer = {activation.address(), cluster::ProcessIdFromBytes(activation.process_id())},
          .epoch = cluster::FromProto(activation.epoch())};
}

std::shared_ptr<const Location> ForwardersIn(const v1::InspectGrainReply& reply) {
  std::shared_ptr<const Location> chain;
  for (int i = std::min(reply.further_size(), kForwardersMax); i >= 0; --i) {
    Location host = LocationIn(i == 0 ? reply.previous() : reply.further(i - 1));
    host.previous = std::move(chain);
    chain = std::make_shared<const Location>(std::move(host));
  }
  return chain;
}

void ToProto(const Location& location, v1::InspectGrainReply::Activation* activation) {
  activation->set_address(location.peer.address);
  activation->set_process_id(cluster::ToBytes(location.peer.process_id));
  cluster::ToProto(location.epoch, activation->mutable_epoch());
}

Explanation ExplanationIn(const GrainId& id, const v1::InspectGrainReply& reply) {
  const v1::InspectGrainReply::Placement& placement = reply.placement();
  return {.target = id.ToString(),
          .active = reply.has_activation(),
          .node = placement.node(),
          .epoch = cluster::FromProto(reply.activation().epoch()),
          .why = placement.why(),
          .next_node = placement.next_node(),
          .candidates = {placement.candidates().begin(), placement.candidates().end()},
          .role = placement.role()};
}

void ToProto(const Explanation& explanation, v1::InspectGrainReply::Placement* placement) {
  placement->set_node(explanation.node);
  placement->set_why(explanation.why);
  placement->set_next_node(explanation.next_node);
  for (const std::string& node : explanation.candidates) placement->add_candidates(node);
  placement->set_role(explanation.role);
}

Status WhyNotAnswered(const GrainId& id, const std::string& datacenter, const Status& failure) {
  const std::string what = "look for " + id.ToString() + " in " + datacenter + ": ";
  return quern::internal::Reworded(failure, what + std::string(failure.message()));
}

}  // namespace

GrainInspector::GrainInspector(HomeFinder& finder, HomeProtocol& homes, const Registry& registry,
                               Gateways& gateways, cluster::NodeInterior& node)
    : finder_(finder), homes_(homes), registry_(registry), gateways_(gateways), node_(node) {
  MessageTable& messages = homes.context().messages;
  messages.Handle<v1::InspectGrainRequest>(
      Senders::kNodes, [this](const auto&, const auto& request, const auto& reply) {
        const StatusOr<GrainId> id = cluster::FromProto(request.grain());
        id.ok() ? OnRequest(*id, request.explain(), reply) : reply(id.status());
      });
  messages.Handle<cluster::v1::NameRequest>(
      Senders::kAll, [this](const auto&, const auto& request, const auto& reply) {
        const StatusOr<GrainId> id = cluster::FromProto(request.grain());
        if (!id.ok()) return reply(id.status());
        CheckName(*id, homes_.context().clock.Now() + kOutsiderPatience, [reply](Status checked) {
          cluster::v1::NameReply answer;
          answer.set_is_free(absl::IsNotFound(checked));
          checked.ok() || answer.is_free() ? reply(cluster::Pack(answer)) : reply(checked);
        });
      });
}

void GrainInspector::Inspect(const GrainId& id, Time deadline,
                             std::function<void(StatusOr<Location>)> done) {
  const auto found = [id, done](const StatusOr<Finding>& finding) {
    if (!finding.ok()) return done(finding.status());
    if (finding->where.has_value()) return done(*finding->where);
    done(absl::NotFoundError(id.ToString() + " is not active"));
  };
  FindPlace(id, deadline, [this, id, deadline, found](const StatusOr<GrainHome>& place) {
    place.ok() ? Look(id, *place, /*explain=*/false, deadline, found) : found(place.status());
  });
}

void GrainInspector::Explain(const GrainId& id, Time deadline,
                             std::function<void(StatusOr<Explanation>)> done) {
  FindPlace(id, deadline, [this, id, deadline, done](const StatusOr<GrainHome>& place) {
    if (!place.ok()) return done(place.status());
    const std::string region =
        place->home.has_value() ? finder_.StoreRegionOf(place->home->name) : "";
    Look(id, *place, /*explain=*/true, deadline,
         [place = *place, region, why = WhyThere(*place), done](const StatusOr<Finding>& finding) {
           if (!finding.ok()) return done(finding.status());
           Explanation explanation = finding->explanation;
           explanation.datacenter = place.datacenter;
           if (place.home.has_value()) explanation.home = place.home->name;
           explanation.store_region = region;
           explanation.why = why + "; there " + explanation.why;
           done(std::move(explanation));
         });
  });
}

// A name without a claim may still run here, if it was spawned before this cluster made claims. A kind
// that no datacenter hosts costs no read, because System::Find() asks for each actor that it misses.
void GrainInspector::CheckName(const GrainId& id, Time deadline, std::function<void(Status)> done) {
  if (finder_.WayOf(id) != Way::kByClaim) return done(absl::OkStatus());
  const auto hosts = [&id](const DatacenterInfo& info) {
    return std::ranges::count(info.kinds, id.kind) > 0;
  };
  if (finder_.ProposalFor(id).empty() && std::ranges::none_of(registry_.All(), hosts)) {
    return done(cluster::NameIsFree(id));
  }
  const auto found = [id, done](const StatusOr<Finding>& finding) {
    done(finding.ok() && !finding->where ? cluster::NameIsFree(id) : finding.status());
  };
  homes_.claims().Find(id, /*proposal=*/"", deadline,
                       [this, id, deadline, done, found](const StatusOr<std::string>& home) {
                         if (!absl::IsNotFound(home.status())) return done(home.status());
                         LookHere(id, /*explain=*/false, deadline, found);
                       });
}

void GrainInspector::FindPlace(const GrainId& id, Time deadline, HomeFinder::Done done) {
  const auto found = [this, id, done = std::move(done)](const StatusOr<GrainHome>& place) {
    if (absl::IsAborted(place.status())) {
      return done(absl::UnavailableError(place.status().message()));
    }
    if (!absl::IsNotFound(place.status()) || finder_.WayOf(id) != Way::kByClaim) return done(place);
    const std::string proposal = finder_.ProposalFor(id);
    done(GrainHome{Way::kByClaim, proposal.empty() ? homes_.context().datacenter : proposal});
  };
  finder_.Find(id, HomeFinder::IfUnclaimed::kFail, deadline, found);
}

void GrainInspector::Look(const GrainId& id, const GrainHome& place, bool explain, Time deadline,
                          Found done) {
  if (place.datacenter == homes_.context().datacenter) {
    return LookHere(id, explain, deadline, std::move(done));
  }
  v1::InspectGrainRequest request;
  cluster::ToProto(id, request.mutable_grain());
  request.set_explain(explain);
  const auto answered = [id, datacenter = place.datacenter,
                         done = std::move(done)](const StatusOr<remoting::SystemBody>& answer) {
    const auto reply = cluster::Unpack<v1::InspectGrainReply>(answer);
    if (!reply.ok()) return done(WhyNotAnswered(id, datacenter, reply.status()));
    Finding finding{.explanation = ExplanationIn(id, *reply)};
    if (reply->has_activation()) finding.where = LocationIn(reply->activation());
    if (reply->has_activation() && reply->has_previous())
      finding.where->previous = ForwardersIn(*reply);
    done(finding);
  };
  gateways_.Call(place.datacenter, cluster::Pack(request), deadline, answered,
                 place.home.has_value() ? Registry::Purpose::kHeldHome : Registry::Purpose::kAny);
}

void GrainInspector::LookHere(const GrainId& id, bool explain, Time deadline, Found done) {
  node_.InspectInCluster(
      id, deadline, [this, id, explain, done = std::move(done)](const StatusOr<Location>& where) {
        if (!where.ok() && !absl::IsNotFound(where.status())) return done(where.status());
        Finding finding;
        if (where.ok()) finding.where = *where;
        if (explain)
          finding.explanation = node_.ExplainInCluster(id, where.ok() ? &*where : nullptr);
        done(finding);
      });
}

void GrainInspector::OnRequest(const GrainId& id, bool explain, const MessageTable::Reply& reply) {
  const Time deadline = homes_.context().clock.Now() + kOutsiderPatience;
  LookHere(id, explain, deadline, [explain, reply](const StatusOr<Finding>& finding) {
    if (!finding.ok()) return reply(finding.status());
    v1::InspectGrainReply answer;
    if (const std::optional<Location>& where = finding->where) {
      ToProto(*where, answer.mutable_activation());
      for (auto host = where->previous; host != nullptr; host = host->previous)
        ToProto(*host, answer.has_previous() ? answer.add_further() : answer.mutable_previous());
    }
    if (explain) ToProto(finding->explanation, answer.mutable_placement());
    reply(cluster::Pack(answer));
  });
}

std::string GrainInspector::WhyThere(const GrainHome& place) const {
  if (place.way == Way::kCallers) return "each datacenter has its own, and callers reach theirs";
  if (place.way == Way::kFixed) return "the home rule names " + place.datacenter + " for good";
  if (!place.home)
    return "it has no home yet, and a call from here would claim " + place.datacenter;
  const HomeInfo& home = *place.home;
  std::string why =
      place.way == Way::kByHome ? "the home rule names" : "its first call has claimed";
  why += " the home " + home.name + ", which " + home.holder + " holds in generation " +
         std::to_string(home.generation);
  if (home.holder != home.name) {
    const auto is_drained = [&home](const DatacenterInfo& info) {
      return info.id == home.name && info.drained;
    };
    why +=
        std::ranges::any_of(registry_.All(), is_drained) ? " after a drain" : " after a failover";
  } else if (home.generation > 1) {
    why += " after its return";
  }
  if (home.moving) return why + " and is handing over";
  const bool is_here = home.holder == homes_.context().datacenter;
  return is_here && !homes_.member().Serves(home.term) ? why + ", at present without a lease" : why;
}

}  // namespace quern::datacenter
