#include "quern/cluster/nats_server.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <system_error>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include "data_folder.h"
#include "default_logger.h"
#include "free_port.h"
#include "nats_server_supervisor.h"
#include "quern/cluster/option_timeout.h"
#include "quern/runtime/internal/start_thread.h"
#include "quern/runtime/random.h"
#include "server_configuration.h"

namespace quern::cluster {
namespace {

constexpr int kPortTries = 5;

Status CheckAccess(const NatsServerOptions& options) {
  if (!std::ranges::all_of(options.token, absl::ascii_isalnum)) {
    return absl::InvalidArgumentError(
        "nats-server: NatsServerOptions::token may have only letters and digits");
  }
  if (!options.cluster || !options.cluster->security.certificate_file.empty() ||
      !options.token.empty() || options.insecure) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      "nats-server: the servers of a cluster would be open to all: give them the same "
      "NatsServerOptions::token, or certificates, or set `insecure`");
}

}  // namespace

StatusOr<std::string> NatsServer::Program(const std::string& program) {
  const char* const named = std::getenv("QUERN_NATS_SERVER");
  std::string wanted = program;
  if (wanted.empty() && named != nullptr) wanted = named;
  if (wanted.find('/') != std::string::npos) {
    if (access(wanted.c_str(), X_OK) == 0) return wanted;
    return absl::NotFoundError(wanted + " is not a program: set QUERN_NATS_SERVER to nats-server");
  }
  if (wanted.empty()) wanted = "nats-server";
  const char* const path = std::getenv("PATH");
  std::string folders = path == nullptr ? "" : path;
  folders += ":/usr/sbin:/usr/local/bin";  // Debian's is in /usr/sbin, often not in PATH
  for (size_t begin = 0; begin <= folders.size();) {
    const size_t end = std::min(folders.find(':', begin), folders.size());
    std::string file = folders.substr(begin, end - begin) + "/" + wanted;
    if (access(file.c_str(), X_OK) == 0) return file;
    begin = end + 1;
  }
  return absl::NotFoundError(wanted +
                             " not found: apt-get install nats-server, or set QUERN_NATS_SERVER "
                             "to its path");
}

StatusOr<std::string> NatsServer::NewToken() {
  std::string bytes(16, '\0');
  if (getentropy(bytes.data(), bytes.size()) != 0)
    return absl::ErrnoToStatus(errno, "nats-server: make a token");
  return absl::BytesToHexString(bytes);
}

StatusOr<std::unique_ptr<NatsServer>> NatsServer::Start(NatsServerOptions options) {
  if (options.logger == nullptr) options.logger = &DefaultLogger();
  if (Status valid =
          CheckTimeout("nats-server: NatsServerOptions::start_timeout", options.start_timeout);
      !valid.ok()) {
    return valid;
  }
  if (Status valid = CheckAccess(options); !valid.ok()) return valid;
  StatusOr<std::string> program = Program(options.program);
  if (!program.ok()) return program.status();
  Status status;
  for (int i = 0; i < kPortTries; ++i) {
    uint16_t port = options.port;
    if (port == 0) {
      const StatusOr<uint16_t> found = FindFreePort(EphemeralRange(), SystemRandom());
      if (!found.ok()) return found.status();
      port = *found;
    }
    StatusOr<DataFolder> folder = DataFolder::Lock(options.data_folder, *options.logger);
    if (!folder.ok()) return folder.status();
    if (options.token.empty() && !options.cluster && !options.insecure) {
      StatusOr<std::string> token = folder->Token();
      if (!token.ok()) return token.status();
      options.token = *std::move(token);
    }
    std::unique_ptr<Supervisor> supervisor;
    try {
      supervisor = std::make_unique<Supervisor>(options, *program, port, *std::move(folder));
    } catch (const std::system_error&) {  // from std::thread
      return quern::internal::NoThreadFor("the supervisor of nats-server");
    }
    status = supervisor->WaitUntilReady();
    if (status.ok()) {
      return std::unique_ptr<NatsServer>(new NatsServer(std::move(supervisor)));
    }
    // Another process may have taken the free port before the server could bind it.
    if (options.port != 0 || !absl::IsAlreadyExists(status)) break;
  }
  return status;
}

NatsServer::NatsServer(std::unique_ptr<Supervisor> supervisor)
    : supervisor_(std::move(supervisor)), process_(getpid()) {}

NatsServer::~NatsServer() {
  // The supervisor's thread and the server belong to the parent process. The thread cannot be
  // joined here, and the server must continue to run.
  if (process_ != getpid()) (void)supervisor_.release();
}

void NatsServer::Stop() {
  if (process_ == getpid()) supervisor_->Stop();
}

void NatsServer::Reload() { supervisor_->Reload(); }

std::string NatsServer::url() const {
  return ServerUrl(supervisor_->host(), port(), supervisor_->token());
}
uint16_t NatsServer::port() const { return supervisor_->port(); }
int NatsServer::pid() const { return supervisor_->pid(); }
int NatsServer::restarts() const { return supervisor_->restarts(); }

}  // namespace quern::cluster
