// The control plane members://, whose servers the nodes run themselves.

#include "control_plane/members.h"

#include <algorithm>
#include <string>
#include <utility>

#include "control_plane/control_plane_source.h"
#include "control_plane/node_guards.h"
#include "control_plane/server_source.h"
#include "options/environment.h"
#include "options/option_errors.h"
#include "quern/channel/jetstream_store.h"
#include "quern/cluster/internal/existing_plane.h"
#include "quern/cluster/nats_members.h"
#include "quern/remoting/internal/address.h"

namespace quern::internal {
namespace {

using cluster::NatsControlPlane;
using cluster::NatsMembers;

// After each such time the log says what is missing, and the program continues to wait. An election
// takes up to 9 s (nats-server 2.15.2, server/raft.go, maxElectionTimeoutDefault).
constexpr Duration kTry = std::chrono::seconds(10);

// Replaces the option with which an error of NatsMembers begins by that of ClusterNodeOptions.
Status WithOptionName(const Status& error, const std::string& members_option) {
  const std::string option = LeadingOption(error);
  return WithLeadingOption(error, OptionName(option == "members" ? members_option : option));
}

class MembersSource : public ControlPlaneSource {
 public:
  MembersSource(Options options, std::string list, std::unique_ptr<NatsMembers> members)
      : options_(std::move(options)), list_(std::move(list)), members_(std::move(members)) {}

  StatusOr<std::unique_ptr<cluster::ControlPlane>> Connect() override {
    for (Duration left = options_.timeout;; left -= kTry) {
      auto plane = NatsControlPlane::Connect({.url = members_->url(),
                                              .cluster = options_.Place(),
                                              .replicas = NatsMembers::kCount,
                                              .lease_ttl = options_.lease,
                                              .connect_timeout = std::min(left, kTry),
                                              .logger = options_.logger,
                                              .security = members_->security(),
                                              .recreates_buckets = options_.recovers});
      if (plane.ok() && !std::exchange(has_connected_, true)) AwaitCopy();
      if (plane.ok()) return *std::move(plane);
      const Status why = WithOptionName(members_->Diagnose(), options_.option);
      if (!absl::IsUnavailable(why)) return why;
      if (!absl::IsUnavailable(plane.status())) {
        return WithOptionNames(plane.status(), options_.option);
      }
      if (left <= kTry) return why;
      options_.logger->Log(LogLevel::kWarn, std::string(why.message()),
                           {{"gives_up_in_s", (left - kTry) / std::chrono::seconds(1)},
                            {"why", std::string(plane.status().message())}});
    }
  }

  StatusOr<std::unique_ptr<cluster::ControlPlane>> Visit(const std::string& place) override {
    return cluster::ConnectToExistingPlane({.url = members_->url(),
                                            .cluster = place,
                                            .lease_ttl = options_.lease,
                                            .connect_timeout = options_.timeout,
                                            .logger = &NullLogger(),
                                            .security = members_->security()});
  }

  StatusOr<StateStore*> States() override { return states_.Open(*this, options_); }
  cluster::ControlPlane* StatesPlane() const override { return states_.plane(); }

  StatusOr<std::shared_ptr<DurableStore>> Queues() override {
    const auto witness = options_.guards->GuardStreams();
    if (!witness.ok()) return witness.status();
    return JetStreamStore({.url = members_->url(),
                           .cluster = options_.Place(),
                           .replicas = NatsMembers::kCount,
                           .logger = options_.logger,
                           .security = members_->security(),
                           .witness = *witness});
  }

  bool ServesOthers() const override { return members_->has_server(); }
  bool ServerIsDown() const override { return members_->has_server() && members_->pid() == 0; }
  Status CheckServerContact() const override { return members_->CheckContact(); }

  std::string ToString() const override { return "members://" + list_; }

 private:
  // An operator takes a node that is ready for the sign that the next one may be stopped or replaced.
  void AwaitCopy() const {
    for (Duration left = options_.timeout; left > Duration::zero(); left -= kTry) {
      const Status copied = members_->AwaitCopy(std::min(left, kTry));
      if (copied.ok()) return;
      const bool waits = absl::IsDeadlineExceeded(copied) && left > kTry;
      options_.logger->Log(
          waits ? LogLevel::kWarn : LogLevel::kError,
          waits ? "the start waits until the server of this node has copied the data"
                : "the server of this node may lack data: stop no other node until "
                  "a restart of this one has passed without this error",
          {{"why", std::string(copied.message())},
           {"advice",
            "If the data is small, check that the servers reach each other on PORT + 1."}});
      if (!waits) return;
    }
  }

  const Options options_;
  const std::string list_;
  const std::unique_ptr<NatsMembers> members_;
  bool has_connected_ = false;
  // It is destroyed before the server.
  ServerStates states_;
};

// Returns the host of `listen` if that stands for all addresses of the machine, else "".
std::string WildcardOf(const std::string& listen) {
  const StatusOr<remoting::Address> address = remoting::Address::Parse(listen);
  return address.ok() && address->IsWildcard() ? address->host : "";
}

}  // namespace

Status CheckMembersList(const std::string& list) {
  const Status valid = NatsMembers::CheckList(list);
  return valid.ok() ? valid : WithOptionName(valid, "control_plane");
}

StatusOr<std::unique_ptr<ControlPlaneSource>> OpenMembers(const std::string& list,
                                                          ControlPlaneSource::Options options) {
  auto members = NatsMembers::Start({.cluster = options.Place(),
                                     .members = list,
                                     .node = options.node,
                                     .data = options.data,
                                     .key_file = options.key_file,
                                     .insecure = options.insecure,
                                     .listen_host = WildcardOf(options.listen),
                                     .logger = options.logger,
                                     .allow_old_server = options.allows_old_server});
  if (!members.ok()) return WithOptionName(members.status(), options.option);
  return std::make_unique<MembersSource>(std::move(options), list, *std::move(members));
}

}  // namespace quern::internal
