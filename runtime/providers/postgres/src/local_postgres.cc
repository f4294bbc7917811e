#include "local_postgres.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <utility>

#include <absl/strings/escaping.h>
#include <absl/strings/str_split.h>
#include <libpq-fe.h>

#include "quern/runtime/clock.h"
#include "quern/support/fd.h"

namespace quern::postgres {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

constexpr uid_t kNobody = 65534;
constexpr Duration kProgramTimeout = 120s;

// Debian keeps the programs of each version in a folder that is not on the PATH. The newest comes first.
std::vector<std::string> ProgramFolders() {
  if (const char* const named = std::getenv("QUERN_POSTGRES_BIN")) return {named};
  std::vector<std::string> folders;
  std::error_code ignored;
  for (const fs::directory_entry& version :
       fs::directory_iterator("/usr/lib/postgresql", ignored)) {
    folders.push_back(version.path() / "bin");
  }
  std::ranges::sort(folders, std::greater());
  const char* const path = std::getenv("PATH");
  for (const absl::string_view folder : absl::StrSplit(path == nullptr ? "" : path, ':')) {
    folders.emplace_back(folder);
  }
  return folders;
}

}  // namespace

std::string LocalPostgres::FindProgram(const std::string& name) {
  for (const std::string& folder : ProgramFolders()) {
    if (access((folder + "/initdb").c_str(), X_OK) == 0) return folder + "/" + name;
  }
  return "";
}

// A change of the user clears the signal for the parent's death, so setpriv(1) sets it again.
std::vector<std::string> LocalPostgres::AsServerUser(std::vector<std::string> command) {
  if (geteuid() != 0) return command;
  const std::string id = std::to_string(kNobody);
  command.insert(command.begin(), {"setpriv", "--reuid", id, "--regid", id, "--clear-groups",
                                   "--pdeathsig", "keep", "env", "--chdir=/"});
  return command;
}

uint16_t LocalPostgres::FreePort() {
  const support::Fd probe(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  const bool is_bound =
      bind(probe.get(), generic, size) == 0 && getsockname(probe.get(), generic, &size) == 0;
  return is_bound ? ntohs(address.sin_port) : 0;
}

StatusOr<std::unique_ptr<LocalPostgres>> LocalPostgres::Start(LocalPostgresOptions options) {
  if (FindProgram("initdb").empty()) {
    return absl::NotFoundError(
        "PostgreSQL's server is not installed: install the package postgresql, or name the folder "
        "of initdb in QUERN_POSTGRES_BIN");
  }
  std::error_code error;
  options.folder = fs::absolute(options.folder, error);
  fs::create_directories(options.folder, error);
  if (error || (geteuid() == 0 && chown(options.folder.c_str(), kNobody, kNobody) != 0)) {
    return absl::UnavailableError("cannot create the folder " + options.folder);
  }
  if (options.port == 0) options.port = FreePort();
  std::unique_ptr<LocalPostgres> server(new LocalPostgres(std::move(options)));
  if (Status prepared = server->PreparePassword(); !prepared.ok()) return prepared;
  if (!fs::exists(server->data() + "/PG_VERSION", error)) {
    if (Status created = server->CreateData(); !created.ok()) return created;
  }
  if (Status started = server->Restart(); !started.ok()) return started;
  return server;
}

Status LocalPostgres::PreparePassword() {
  if (std::ifstream(password_file()) >> password_) return absl::OkStatus();
  std::string bytes(16, '\0');
  if (getentropy(bytes.data(), bytes.size()) != 0)
    return absl::ErrnoToStatus(errno, "make a password");
  password_ =
      options_.primary != nullptr ? options_.primary->password() : absl::BytesToHexString(bytes);
  const support::Fd file(
      open(password_file().c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  const bool is_written =
      write(file.get(), password_.data(), password_.size()) == std::ssize(password_) &&
      (geteuid() != 0 || fchown(file.get(), kNobody, kNobody) == 0);
  return is_written ? absl::OkStatus() : absl::UnavailableError("cannot write " + password_file());
}

Status LocalPostgres::CreateData() const {
  std::vector<std::string> command = {FindProgram("initdb"), "--auth=scram-sha-256",
                                      "--pwfile=" + password_file(), "--encoding=UTF8",
                                      "--no-locale"};
  if (options_.primary != nullptr) {
    command = {FindProgram("pg_basebackup"), "--host=127.0.0.1",
               "--port=" + std::to_string(options_.primary->port()), "--write-recovery-conf",
               "--checkpoint=fast"};
  }
  command.insert(command.end(), {"--username=quern", "--no-sync", "--pgdata=" + data()});
  const std::unique_ptr<support::Subprocess> program = Launch(std::move(command));
  if (program == nullptr || !program->AwaitEnd(kProgramTimeout)) return Failure("create its data");
  const support::ProcessEnd end = program->Reap();
  return !end.by_signal && end.number == 0 ? absl::OkStatus() : Failure("create its data");
}

Status LocalPostgres::Restart() {
  std::vector<std::string> command = {FindProgram("postgres"),
                                      "-D",
                                      data(),
                                      "-p",
                                      std::to_string(options_.port),
                                      "--listen_addresses=127.0.0.1",
                                      "--unix_socket_directories="};
  for (const std::string& setting : options_.settings) command.push_back("--" + setting);
  server_ = Launch(std::move(command));
  const Time deadline = SystemClock().Now() + kProgramTimeout;
  while (server_ != nullptr && !server_->AwaitEnd(10ms) && SystemClock().Now() < deadline) {
    if (PQping((url() + "?connect_timeout=2").c_str()) == PQPING_OK) return absl::OkStatus();
  }
  return Failure("start");
}

// SIGINT is the fast shutdown, which does not wait for clients.
void LocalPostgres::Stop() {
  if (server_ == nullptr) return;
  server_->Signal(SIGINT);
  server_->AwaitEnd(30s);
  server_.reset();
}

// Each child of the server leads a session of its own, so no signal reaches them all.
void LocalPostgres::Kill() {
  if (server_ == nullptr) return;
  server_->Signal(SIGSTOP);
  const std::string id = std::to_string(server_->pid());
  std::vector<support::WatchedProcess> children;
  std::error_code ignored;
  for (const fs::directory_entry& process : fs::directory_iterator("/proc", ignored)) {
    std::ifstream status(process.path() / "status");
    for (std::string line; std::getline(status, line);) {
      if (line == "PPid:\t" + id) children.emplace_back(std::stoi(process.path().filename()));
    }
  }
  for (support::WatchedProcess& child : children) child.Signal(SIGKILL);
  for (support::WatchedProcess& child : children) child.AwaitEnd(30s);
  server_.reset();
}

std::string LocalPostgres::url(const std::string& hosts) const {
  const std::string own = "127.0.0.1:" + std::to_string(options_.port);
  return "postgres://quern:" + password_ + "@" + (hosts.empty() ? own : hosts) + "/postgres";
}

// The user's PG* variables must not lead the programs to another server.
std::unique_ptr<support::Subprocess> LocalPostgres::Launch(std::vector<std::string> command) const {
  const support::Fd output(
      open(log().c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!output.valid()) return nullptr;
  std::vector<std::string> environment = {"PGPASSWORD=" + password_, "LC_ALL=C"};
  for (const std::string name : {"PATH", "LD_LIBRARY_PATH"}) {
    if (const char* const value = std::getenv(name.c_str()))
      environment.push_back(name + "=" + value);
  }
  return support::Subprocess::Start(
      {.command = AsServerUser(std::move(command)),
       .search_path = true,
       .environment = std::move(environment),
       .descriptors = {{output.get(), STDOUT_FILENO}, {output.get(), STDERR_FILENO}}});
}

Status LocalPostgres::Failure(const std::string& what) const {
  std::ifstream in(log());
  std::string last;
  for (std::string line; std::getline(in, line);) {
    if (last.empty() || line.find("FATAL") != line.npos || line.find("error") != line.npos)
      last = line;
  }
  return absl::UnavailableError("PostgreSQL could not " + what + " (" + log() + "): " + last);
}

}  // namespace quern::postgres
