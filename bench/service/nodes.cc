#include "nodes.h"

#include <latch>

#include "must.h"
#include "quern/quern.h"

namespace quern::bench {
namespace {

struct Work {
  std::function<void()> run;
};
struct WorkingActor : Actor<Protocol<void(Work)>> {
  void On(const Work& work) const { work.run(); }
};

}  // namespace

Nodes::Nodes(const Trial& trial, ClusterNodeOptions options) {
  options.cluster = "service";
  options.log = LogLevel::kError;
  options.read_environment = false;
  options.allow_old_nats_server = true;
  if (!options.http.expose.empty()) options.http.listen = "127.0.0.1:0";
  options.http.timeout = kCallTimeout;
  trial.database->Configure(options);
  if (trial.nodes > 1) {
    nats_ = Must(cluster::NatsServer::Start({.data_folder = trial.folder + "/nats"}));
    options.control_plane = nats_->url();
  }
  while (std::ssize(nodes_) < trial.nodes) nodes_.push_back(Must(ClusterNode::Start(options)));
}

void Nodes::InActors(int callers, const std::function<void(int)>& run) {
  std::latch done(callers);
  for (int caller = 0; caller < callers; ++caller) {
    const auto actor = Must(of(caller).Spawn<WorkingActor>(absl::StrCat("caller-", ++spawned_)));
    const TellResult told = actor.Tell(Work{[&, caller] {
      run(caller);
      done.count_down();
    }});
    if (told != TellResult::kAccepted) FailRun("a caller has not started");
  }
  done.wait();
}

void Nodes::ForEach(int count, const std::function<void(int)>& each) {
  InActors(kCallers, [&](int caller) {
    for (int i = caller; i < count; i += kCallers) each(i);
  });
}

std::vector<HttpCaller> Nodes::ConnectHttp(int callers) const {
  std::vector<HttpCaller> connections;
  for (int caller = 0; caller < callers; ++caller)
    connections.emplace_back(of(caller).http_address());
  return connections;
}

}  // namespace quern::bench
