// The processes that a run counts on: the launcher's own children, or those of `quern dev`.

#ifndef QUERN_SAMPLES_FLIGHTS_CLUSTER_H_
#define QUERN_SAMPLES_FLIGHTS_CLUSTER_H_

#include <absl/synchronization/mutex.h>

#include <chrono>
#include <format>
#include <fstream>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "flights/commands.h"
#include "flights/import.h"
#include "flights/process.h"
#include "quern/cluster/nats_server.h"
#include "quern/cluster_node.h"
#include "quern/remoting/security.h"

namespace flights {

// A nats-server per datacenter, a global one, and the nodes. The destructor ends them. Owner only.
class LocalCluster {
 public:
  LocalCluster(const Options& options, std::string folder)
      : options_(options), folder_(std::move(folder)) {}

  // Starts the servers and the nodes, with their files in the folder. Does not wait for the nodes.
  quern::Status Start() {
    for (const char* name : {kWest, kEast, kGlobal}) {
      if (quern::Status started = StartServer(name); !started.ok()) return started;
    }
    const auto address = [this](const char* name) {
      return std::format("{} nats://127.0.0.1:{}", name, servers_[name]->port());
    };
    Note(std::format("  control planes  {}   {}   {}", address(kWest), address(kEast),
                     address(kGlobal)));

    settings_.cluster = "flights";
    settings_.global_control_plane = servers_[kGlobal]->url();
    settings_.wire.compression = options_.compression;
    if (!options_.pause.empty()) settings_.lease /= 10;  // so that grains move within seconds
    if (options_.tls) {
      if (quern::Status written = WriteKey(); !written.ok()) return written;
    }
    for (const std::string& name : NodeNames(options_.nodes)) {
      if (quern::Status started = StartNode(name); !started.ok()) return started;
    }
    return absl::OkStatus();
  }

  // Returns the settings that a client must share with the nodes.
  const quern::ClusterNodeOptions& settings() const { return settings_; }

  const std::map<std::string, std::unique_ptr<Process>>& nodes() const { return nodes_; }
  void Kill(const std::string& node) { nodes_.erase(node); }

  // Returns the lines to print since the last call. Fails if a process has ended for good.
  quern::StatusOr<std::string> Supervise() {
    for (const auto& [name, process] : nodes_) {
      if (const auto ending = process->Ending()) {
        return absl::UnavailableError(
            name + " ended unexpectedly (" + *ending +
            "); its last output: " + process->LastLine().value_or("none"));
      }
    }
    const absl::MutexLock lock(&mutex_);
    if (!failure_.ok()) return failure_;
    return std::exchange(news_, "");
  }

 private:
  using NatsServer = quern::cluster::NatsServer;
  using Event = quern::cluster::NatsServerEvent;
  static constexpr char kGlobal[] = "global";

  quern::Status StartServer(const std::string& name) {
    auto server =
        NatsServer::Start({.data_folder = folder_ + "/nats-" + name,
                           .name = name,
                           .on_event = [this, name](const Event& event) { OnEvent(name, event); }});
    if (!server.ok()) return server.status();
    servers_[name] = *std::move(server);
    return absl::OkStatus();
  }

  // Writes the key that all processes of this run share.
  quern::Status WriteKey() {
    const auto key = quern::remoting::NewKey();
    if (!key.ok()) return key.status();
    settings_.key_file = folder_ + "/flights.keys";
    if (std::ofstream(settings_.key_file) << *key << std::flush) return absl::OkStatus();
    return absl::UnavailableError("cannot write " + settings_.key_file);
  }

  // Runs `flights serve`. The URLs contain tokens, which a command line would show to other users.
  quern::Status StartNode(const std::string& name) {
    const std::string datacenter = name.substr(0, name.find('/'));
    const std::string node = name.substr(name.find('/') + 1);
    auto process = Process::Start(
        {.command = {"/proc/self/exe", "serve", "--airports=" + options_.airports_path,
                     std::format("--border={}", options_.border_west)},
         .settings =
             {"QUERN_CLUSTER=" + settings_.cluster, "QUERN_DATACENTER=" + datacenter,
              "QUERN_NODE=" + node, "QUERN_CONTROL_PLANE=" + servers_[datacenter]->url(),
              "QUERN_GLOBAL_CONTROL_PLANE=" + settings_.global_control_plane,
              std::format("QUERN_LEASE={}s", settings_.lease / std::chrono::seconds(1)),
              "QUERN_KEY_FILE=" + settings_.key_file, "QUERN_COMPRESSION=" + options_.compression,
              "QUERN_ALLOW_OLD_NATS_SERVER=yes",  // the data need not survive a power failure
              "QUERN_MIN_MEMBERS=" + std::to_string(options_.nodes), "QUERN_LOG=info"},
         .output_path = std::format("{}/{}-{}.log", folder_, datacenter, node)});
    if (!process.ok()) return process.status();
    nodes_[name] = *std::move(process);
    return absl::OkStatus();
  }

  // Runs on the thread that supervises the server, and restarts it when it dies.
  void OnEvent(const std::string& name, const Event& event) {
    const std::string server = "the nats-server of " + name;
    if (event.kind == Event::Kind::kDied) {
      Note(server + " died: " + event.detail);
    } else if (event.kind == Event::Kind::kRestarted) {
      Note(std::format("{} serves again on its data (restart {} of {})", server, event.restarts,
                       quern::cluster::NatsServerOptions().restarts_max));
    } else {
      const absl::MutexLock lock(&mutex_);
      failure_ = absl::UnavailableError(
          std::format("{} died after {} restarts: {}", server, event.restarts, event.detail));
    }
  }

  void Note(const std::string& line) {
    const absl::MutexLock lock(&mutex_);
    news_ += line + "\n";
  }

  const Options& options_;
  const std::string folder_;
  quern::ClusterNodeOptions settings_;
  absl::Mutex mutex_;
  std::string news_ ABSL_GUARDED_BY(mutex_);
  quern::Status failure_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, std::unique_ptr<NatsServer>> servers_;
  std::map<std::string, std::unique_ptr<Process>> nodes_;  // these end before their servers
};

// Returns the settings of the cluster whose variables `quern dev exec` has set.
quern::StatusOr<quern::ClusterNodeOptions> DevSettings();

// Runs `quern dev kill`, with its output in `folder`. DevSettings() must have succeeded.
quern::Status KillOnDev(const std::string& node, const std::string& folder);

}  // namespace flights

#endif  // QUERN_SAMPLES_FLIGHTS_CLUSTER_H_
