// A Worker is the actor at the end of a route. It finds its Site among its dependencies.

#ifndef QUERN_TESTS_STORM_WORKER_H_
#define QUERN_TESTS_STORM_WORKER_H_

#include <string>

#include "site.h"

namespace quern::storm {

// Tells a worker that the time of the stash is over.
struct Reopen {};

struct WorkerApi : Protocol<void(Job), void(Reopen)> {
  static constexpr std::string_view kKind = "worker";
  struct Arguments {};
};

class Worker : public Actor<WorkerApi> {
 public:
  explicit Worker(WorkerApi::Arguments /*none*/ = {}) {}

  Status OnStart(Context& context) {
    const Site& site = *context.Dependency<Site>();
    site.stage->Trace(site.node, context.path() + " starts");
    return site.stream->start_ms == 0 ? Status() : context.Sleep(FromMillis(site.stream->start_ms));
  }
  void OnStop(Context& context) {
    const Site& site = *context.Dependency<Site>();
    site.stage->Trace(site.node, context.path() + " stops");
    if (site.stream->stop_ms == 0) return;
    context.Grain<ProviderApi>(context.path() + "@" + std::to_string(site.node))
        .Ask(Wait{site.stream->stop_ms})
        .IgnoreError();
  }

  Status On(const Job& job, Context& context) {
    const Site& site = *context.Dependency<Site>();
    if (site.IsClosed()) return context.Stash();
    context.UnstashAll();
    return site.Finish(job.id, site.Work(job, context.system(), context.path()));
  }
  void On(const Reopen&, Context& context) { context.UnstashAll(); }
};

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_WORKER_H_
