// The three nats-servers of a run: one per datacenter, and one for the global control plane. A
// server that dies is restarted with its data, up to kNatsRestartsMax times.
//
//   auto planes = ControlPlanes::Start(run_folder);
//   (*planes)->url("us-west");
//   (*planes)->Supervise();     // StatusOr<std::string>: a readable report of recent events

#ifndef QUERN_SAMPLES_FLIGHTS_CONTROL_PLANES_H_
#define QUERN_SAMPLES_FLIGHTS_CONTROL_PLANES_H_

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "quern/cluster/nats_server.h"
#include "quern/runtime/status.h"

namespace flights {

class ControlPlanes {
 public:
  // Starts the servers with data folders inside the private `folder`. Blocks until all three respond. Fails
  // with the codes of NatsServer::Start.
  static quern::StatusOr<std::unique_ptr<ControlPlanes>> Start(const std::string& folder);

  // The URLs lack the token, because all users can read a command line.
  std::string url(std::string_view datacenter) const;
  std::string global_url() const;
  const std::string& token_file() const { return token_file_; }

  // Returns a report of the events since the last call, often empty.
  //   UNAVAILABLE  a server died after its last restart
  quern::StatusOr<std::string> Supervise();

 private:
  void OnEvent(const std::string& name, const quern::cluster::NatsServerEvent& event);

  std::string token_file_;
  absl::Mutex mutex_;
  std::string news_ ABSL_GUARDED_BY(mutex_);
  quern::Status given_up_ ABSL_GUARDED_BY(mutex_);
  // Last member: the threads that supervise the servers call OnEvent().
  std::map<std::string, std::unique_ptr<quern::cluster::NatsServer>, std::less<>> servers_;
};

}  // namespace flights

#endif  // QUERN_SAMPLES_FLIGHTS_CONTROL_PLANES_H_
