#include "quern/cluster/nats_members.h"

#include <unistd.h>

#include <limits>
#include <utility>

#include <absl/strings/str_cat.h>

#include "../default_logger.h"
#include "key_certificates.h"
#include "member_checks.h"
#include "quern/cluster/nats_server.h"
#include "quern/runtime/random.h"
#include "server_health.h"
#include "server_list.h"

namespace quern::cluster {
namespace {

Status Blaming(const char* option, const Status& error) {
  return Status(error.code(), option + (": " + std::string(error.message())));
}

}  // namespace

class NatsMembers::Impl {
 public:
  Impl(NatsMembersOptions options, ServerList list)
      : options_(std::move(options)),
        list_(std::move(list)),
        own_(list_.Find(options_.node)),
        cluster_name_(list_.ClusterName(options_.cluster)) {}
  ~Impl() {
    if (certificates_ != nullptr) certificates_->StopFollowing();  // it calls the server
  }

  Status Start() {
    if (Status secured = OpenKeys(); !secured.ok()) return secured;
    if (Status started = own_ == nullptr ? OnlyConnect() : StartServer(); !started.ok()) {
      return started;
    }
    if (certificates_ == nullptr) return absl::OkStatus();
    return certificates_->Follow(*options_.logger, [this] {
      options_.logger->Log(LogLevel::kInfo, "the control plane uses the changed keys", {});
      if (server_ != nullptr) server_->Reload();
    });
  }

  Status AwaitCopy(Duration timeout) const {
    if (own_ == nullptr) return absl::OkStatus();
    Status current = AwaitCurrentServer(SystemLogin(), own_->Name(), timeout);
    if (current.ok()) contact_->Note("");
    return current;
  }

  Status CheckContact() const { return contact_ == nullptr ? absl::OkStatus() : contact_->Check(); }

  Status Diagnose() const {
    const StatusOr<std::string> missing = CheckOthers();
    if (!missing.ok()) return missing.status();
    std::string text =
        missing->empty()
            ? "all three servers answer, but have no leader: check that they reach each other on "
              "the port after the listed one"
            : "no server answers for " + *missing +
                  ": a new cluster needs all three nodes, and later any two";
    if (own_ == nullptr) {
      text += "; this node runs none, because its name " + options_.node + " is not in the list";
    }
    return absl::UnavailableError("members: " + text);
  }

  std::string url() const {
    std::string url;
    for (const ListedServer& server : list_.servers) {
      url += (url.empty() ? "nats://" : ",nats://") + server.address.HostAndPort();
    }
    return url;
  }
  NatsSecurity security() const {
    if (certificates_ != nullptr) return certificates_->security();
    return {.allow_clear_text = options_.insecure};
  }
  const NatsServer* server() const { return server_.get(); }

 private:
  NatsClient::Options SystemLogin() const {
    return {.url = "nats://system:" + system_password_ + "@" + own_->address.HostAndPort(),
            .security = security(),
            .logger = &NullLogger()};
  }

  Status OpenKeys() {
    if (options_.key_file.empty()) {
      const bool stays_here =
          list_.servers.front().address.IsLoopback() && options_.listen_host.empty();
      if (options_.insecure || (stays_here && own_ == nullptr)) return absl::OkStatus();
      if (stays_here) {
        return absl::FailedPreconditionError(
            "key_file: the server needs the cluster's key, or every user of this machine could "
            "change the records: make one with \"quern keys " +
            options_.cluster + ".keys\", or accept that with QUERN_INSECURE=yes");
      }
      return absl::FailedPreconditionError(
          "key_file: servers beyond this machine need the cluster's key, also if the nodes have "
          "certificates: make one with \"quern keys " +
          options_.cluster + ".keys\"");
    }
    auto opened = KeyCertificates::Open(options_.key_file, list_);
    if (!opened.ok()) return opened.status();
    certificates_ = *std::move(opened);
    return absl::OkStatus();
  }

  // Returns the servers of other nodes that do not answer, or how one differs from the options.
  StatusOr<std::string> CheckOthers() const {
    std::string missing;
    for (const ListedServer& server : list_.servers) {
      if (&server == own_) continue;
      const Status checked = CheckRunningServer(server, cluster_name_, security());
      if (!checked.ok() && !absl::IsUnavailable(checked)) return checked;
      if (!checked.ok()) missing += (missing.empty() ? "" : " and ") + server.ToString();
    }
    return missing;
  }

  Status OnlyConnect() const {
    const std::string owner = options_.data.empty() ? "" : OwnerOfFolder(options_.data);
    if (!owner.empty()) {
      return absl::FailedPreconditionError("node: " + options_.node + " is none of " +
                                           list_.Nodes() + ", but " + options_.data +
                                           " has the data of " + owner + ": use that name");
    }
    options_.logger->Log(LogLevel::kInfo, "this node runs no server of the control plane",
                         {{"node", options_.node}, {"servers", list_.Nodes()}});
    return CheckOthers().status();
  }

  Status StartServer() {
    if (options_.data.empty()) {
      return absl::InvalidArgumentError("data: " + own_->node +
                                        " runs one of the three servers: name a folder for it");
    }
    const std::string owner = own_->Name() + " of " + cluster_name_;
    if (Status own = CheckFolder(options_.data, owner); !own.ok()) return own;
    if (Status alike = CheckOthers().status(); !alike.ok()) return alike;
    const StatusOr<std::string> program = NatsServer::Program(options_.program);
    if (!program.ok()) {
      return absl::NotFoundError(
          "members: there is no nats-server to start: install one of version 2.15.2 or later, and "
          "set QUERN_NATS_SERVER to its path");
    }
    if (Status current = CheckProgram(*program, options_.allow_old_server); !current.ok())
      return current;
    if (Status marked = MarkFolder(options_.data, owner); !marked.ok()) return marked;
    auto started = NatsServer::Start({.data_folder = options_.data,
                                      .port = own_->address.port,
                                      .name = own_->Name(),
                                      .program = *program,
                                      .restarts_max = std::numeric_limits<int>::max(),
                                      .logger = options_.logger,
                                      .cluster = Routes(),
                                      .insecure = options_.insecure});
    if (!started.ok()) return Blaming("members", started.status());
    server_ = *std::move(started);
    auto contact = ServerContact::Start(SystemLogin(), own_->Name());
    if (!contact.ok()) return Blaming("members", contact.status());
    contact_ = *std::move(contact);
    return absl::OkStatus();
  }

  NatsServerCluster Routes() const {
    NatsServerCluster cluster{
        .name = cluster_name_,
        .host = options_.listen_host.empty() ? own_->address.host : options_.listen_host,
        .advertise = own_->RouteAddress(),
        .security = security(),
        .system_password = system_password_};
    for (const ListedServer& server : list_.servers)
      cluster.routes.push_back(server.RouteAddress());
    if (certificates_ != nullptr) cluster.descriptors = certificates_->descriptors();
    return cluster;
  }

  const NatsMembersOptions options_;
  const ServerList list_;
  const ListedServer* const own_;  // null if this node only connects
  const std::string cluster_name_;
  const std::string system_password_ =
      absl::StrCat("p", absl::Hex(SystemRandom().Next()), absl::Hex(SystemRandom().Next()));
  std::unique_ptr<KeyCertificates> certificates_;  // null without a key file
  std::unique_ptr<NatsServer> server_;
  std::unique_ptr<ServerContact> contact_;  // null without a server
};

StatusOr<std::unique_ptr<NatsMembers>> NatsMembers::Start(NatsMembersOptions options) {
  if (options.logger == nullptr) options.logger = &DefaultLogger();
  StatusOr<ServerList> list = ServerList::Parse(options.members);
  if (!list.ok()) return list.status();
  auto impl = std::make_unique<Impl>(std::move(options), *std::move(list));
  if (Status started = impl->Start(); !started.ok()) return started;
  return std::unique_ptr<NatsMembers>(new NatsMembers(std::move(impl)));
}

NatsMembers::NatsMembers(std::unique_ptr<Impl> impl) : impl_(std::move(impl)), process_(getpid()) {}

Status NatsMembers::CheckList(const std::string& members) {
  return ServerList::Parse(members).status();
}

NatsMembers::~NatsMembers() {
  if (process_ != getpid()) (void)impl_.release();  // its threads exist only in the parent
}

std::string NatsMembers::url() const { return impl_->url(); }
NatsSecurity NatsMembers::security() const { return impl_->security(); }
bool NatsMembers::has_server() const { return impl_->server() != nullptr; }
int NatsMembers::pid() const { return has_server() ? impl_->server()->pid() : 0; }
Status NatsMembers::AwaitCopy(Duration timeout) const { return impl_->AwaitCopy(timeout); }
Status NatsMembers::CheckContact() const { return impl_->CheckContact(); }
Status NatsMembers::Diagnose() const { return impl_->Diagnose(); }

}  // namespace quern::cluster
