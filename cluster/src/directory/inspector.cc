#include "directory/inspector.h"

#include <algorithm>
#include <utility>

#include "directory/located.h"
#include "quern/cluster/process_id.h"
#include "quern/cluster/wire_convert.h"

namespace quern::cluster::internal {

struct Inspector::Search {
  void Finish(StatusOr<Location> result) {
    if (done) std::exchange(done, nullptr)(std::move(result));
  }

  GrainId id;
  GrainDirectory::LocateDone done;
  Executor::TimerId timer = 0;
  int64_t retries = 0;
  Status last = absl::UnavailableError("its owner has not answered");
};

void Inspector::Inspect(const GrainId& id, Time deadline, GrainDirectory::LocateDone done) {
  const auto search = std::make_shared<Search>(Search{id, std::move(done)});
  search->timer = core_.After(deadline - core_.clock.Now(), [search] {
    search->Finish(absl::UnavailableError("look for " + search->id.ToString() + ": " +
                                          std::string(search->last.message())));
  });
  core_.After(Duration::zero(), [this, search] { Try(search); });
}

void Inspector::Try(const std::shared_ptr<Search>& search) {
  if (!search->done) return;
  const Member* const owner =
      core_.view == nullptr ? nullptr : core_.map.Owner(PartitionOf(search->id, *core_.view));
  if (owner == nullptr) return OnReply(search, absl::UnavailableError("no member is active"));
  v1::InspectRequest request;
  request.set_view_version(core_.version());
  ToProto(search->id, request.mutable_grain());
  core_.Call<v1::LocateReply>(owner->peer(), std::move(request),
                              [this, search](const auto& reply) { OnReply(search, reply); });
}

void Inspector::OnReply(const std::shared_ptr<Search>& search,
                        const StatusOr<v1::LocateReply>& reply) {
  if (!reply.ok()) {
    search->last = reply.status();
    core_.After(core_.NextBackoff(&search->retries), [this, search] { Try(search); });
    return;
  }
  core_.executor.Cancel(search->timer);
  if (!reply->has_activation()) {
    return search->Finish(absl::NotFoundError(search->id.ToString() + " is not active"));
  }
  search->Finish(LocationIn(*reply, core_.self));
}

const Member* Inspector::NextHost(const GrainId& id, const PlacementRule& rule) const {
  if (rule.candidates.empty()) return nullptr;
  if (rule.candidates.size() == 1) return rule.candidates.front();
  if (rule.chooser == nullptr) {
    const bool hashes = rule.strategy == PlacementStrategy::kHash;
    return hashes ? HostByHash(id, *core_.view, rule.candidates) : nullptr;
  }
  return nullptr;  // the program's strategy may have a state, which a question must not change
}

Explanation Inspector::Explain(const GrainId& id, const Location* where) const {
  const PlacementRule rule(core_, id.kind);
  Explanation explanation{.target = id.ToString(), .why = rule.ToString()};
  explanation.role = rule.Role();
  for (const Member* member : rule.candidates) explanation.candidates.push_back(member->node_id);
  std::ranges::sort(explanation.candidates);
  if (rule.candidates.empty()) explanation.why += ", and no active node hosts its kind";
  if (const Member* next = NextHost(id, rule)) explanation.next_node = next->node_id;
  if (where == nullptr) return explanation;

  explanation.active = true;
  explanation.epoch = where->epoch;
  const Member* const host = core_.view->Find(where->peer.process_id);
  explanation.node = host != nullptr ? host->node_id : where->peer.address;
  if (host != nullptr && host->state == MemberState::kLeaving) {
    explanation.why += host->drained ? "; its node is drained" : "; its node is leaving";
  } else if (!explanation.next_node.empty() && explanation.next_node != explanation.node) {
    explanation.why += "; it was activated while the cluster had other nodes";
  }
  return explanation;
}

void Inspector::OnChoose(const remoting::NodeIdentity&, const v1::ChooseRequest& request,
                         const ReplyTo<v1::ChooseReply>& reply) {
  const StatusOr<GrainId> id = FromProto(request.grain());
  if (!id.ok()) return reply(id.status());
  const GrainPlacement* const placement = core_.port->PlacementOf(id->kind);
  std::vector<const Member*> members;
  for (const std::string& bytes : request.candidates()) {
    if (const Member* member = core_.view->Find(ProcessIdFromBytes(bytes)))
      members.push_back(member);
  }
  if (placement == nullptr || !placement->choose || members.empty()) {
    return reply(absl::UnavailableError("this member cannot choose a host for " + id->ToString()));
  }
  const StatusOr<const Member*> host = HostByProgram(*id, placement->choose, std::move(members));
  if (!host.ok()) return reply(host.status());
  v1::ChooseReply answer;
  answer.set_view_version(core_.version());
  answer.set_process_id(ToBytes((*host)->process_id));
  reply(std::move(answer));
}

void Inspector::OnLoad(const remoting::NodeIdentity&, const v1::LoadRequest&,
                       const ReplyTo<v1::LoadReply>& reply) {
  v1::LoadReply answer;
  answer.set_view_version(core_.version());
  answer.set_pressure(core_.port->Pressure());
  reply(std::move(answer));
}

}  // namespace quern::cluster::internal
