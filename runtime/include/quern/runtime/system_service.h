// A SystemService is the part of a higher module that lives in a System, such as its channels or its
// topics. System::Service<S>() creates it at the first call. The System stops it, and shows it in
// its metrics and dumps.
//
// Thread-safe: the System calls these functions from any thread. The constructor may use other
// services. It must not wait, and must start nothing that its destructor does not end: if two
// threads race for the first call, one of the two objects is destroyed unused.

#ifndef QUERN_RUNTIME_SYSTEM_SERVICE_H_
#define QUERN_RUNTIME_SYSTEM_SERVICE_H_

#include <string>
#include <vector>

namespace quern {

class MetricsSnapshot;
namespace internal {
struct UnfinishedWork;
}

class SystemService {
 public:
  // Runs in the destructor of the System, after Stop(); the latest service first.
  virtual ~SystemService() = default;
  SystemService(const SystemService&) = delete;
  SystemService& operator=(const SystemService&) = delete;

  // Ends the work of the service. The System calls it once, after the actors and the shutdown hooks
  // and before the workers end; the latest service first. It may block the thread briefly. A service
  // that is created later than that is stopped at once.
  virtual void Stop() = 0;

  // Appends to the result of System::Metrics(). Metrics of one name must be adjacent. Never waits.
  virtual void AddMetrics(MetricsSnapshot& /*snapshot*/) const {}

  // Appends whole lines to the result of DumpActors(). Never waits.
  virtual void AddToDump(std::string& /*text*/) const {}

  // For Quern's own services: appends the work that the stop of a node waits for. Never waits.
  virtual void AddUnfinished(std::vector<internal::UnfinishedWork>& /*work*/) const {}

 protected:
  SystemService() = default;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_SYSTEM_SERVICE_H_
