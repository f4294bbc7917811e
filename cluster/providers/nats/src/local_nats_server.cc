#include "quern/cluster/local_nats_server.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <thread>
#include <utility>
#include <vector>

#include <absl/strings/str_split.h>

#include "data_folder.h"
#include "free_port.h"
#include "nats_server_diagnosis.h"
#include "quern/cluster/nats_server.h"
#include "quern/cluster/option_timeout.h"
#include "quern/runtime/internal/start_thread.h"
#include "quern/runtime/random.h"
#include "quern/support/fd.h"
#include "quern/support/private_files.h"
#include "quern/support/subprocess.h"
#include "quern/support/watched_process.h"
#include "server_configuration.h"
#include "server_probe.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;

constexpr int kPauseMs = 10;
constexpr int kPidTries = 100;
constexpr int kLocalPortTries = 5;
constexpr int kRetryMs = 1000;
constexpr Duration kShortLife = 10s;  // after a shorter life a server is restarted with a pause
constexpr Duration kLocalPollMax = 2s;

std::string ReadFile(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

int ReadNumber(const std::string& path) { return std::atoi(ReadFile(path).c_str()); }

// Writes a new file, because another user may still have the old one open.
Status WritePrivateFile(const std::string& path, const std::string& text) {
  unlink(path.c_str());
  const support::Fd file(
      open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, support::kPrivateFileMode));
  if (file.valid()) errno = ENOSPC;  // for a short write
  if (file.valid() && std::cmp_equal(write(file.get(), text.data(), text.size()), text.size()))
    return absl::OkStatus();
  return absl::ErrnoToStatus(errno, "write " + path);
}

// Locks the gate file while this process starts or ends the server.
class Gate {
 public:
  Gate(int fd, Duration patience) : fd_(fd) {
    const Time deadline = TimeAfter(SystemClock().Now(), patience);
    while (!(open_ = flock(fd_, LOCK_EX | LOCK_NB) == 0) && SystemClock().Now() < deadline) {
      poll(nullptr, 0, kPauseMs);
    }
  }
  ~Gate() {
    if (open_) flock(fd_, LOCK_UN);
  }
  Gate(const Gate&) = delete;
  Gate& operator=(const Gate&) = delete;

  bool open() const { return open_; }

 private:
  const int fd_;
  bool open_ = false;
};

}  // namespace

// This process's share in the server. It uses three file locks, which the kernel releases when a
// process dies:
//   nats-server.gate   held by the one process that is starting or ending the server
//   nats-server.users  held, as a shared lock, by each process that uses the server
//   quern.lock         held by the server itself (data_folder.h)
class LocalNatsServer::Share {
 public:
  explicit Share(LocalNatsServerOptions options)
      : options_(std::move(options)),
        folder_(options_.data_folder),
        stop_(eventfd(0, EFD_CLOEXEC)) {}
  ~Share() { Stop(); }

  Status Start();
  void Stop();

  const std::string& token() const { return token_; }
  uint16_t port() const { return port_; }
  int pid() const { return pid_; }

 private:
  std::string File(const char* name) const { return folder_ + "/nats-server." + name; }

  Status GateIsShut() const {
    return absl::DeadlineExceededError(
        "nats-server: another process has not finished starting one in " + folder_);
  }

  Status SharedElsewhere(const std::string& where) const {
    return absl::AlreadyExistsError("nats-server: other processes use " + folder_ + " " + where +
                                    ": choose another folder, or give all one nats:// address");
  }

  // These methods require the gate. `port` 0 picks a free port.
  Status EnterNetwork(bool alone);
  Status ChooseToken(bool alone);
  Status Ensure(uint16_t port);
  Status StartServer(uint16_t port);
  Status StartConfigured(const std::string& program, const DataFolder& folder, uint16_t port,
                         bool sync_always);
  Status AwaitReady(pid_t pid, uint16_t port);
  void Watch(int pid);
  void EndServer();

  // Returns the server's process id, or 0 if the recorded id now belongs to another process.
  int ReadPid() const;

  // Restarts the server when it ends.
  void Run();
  // Waits until the server has ended, and ends a server that no longer works. Returns false if
  // Stop() was called.
  bool AwaitEnd();
  // Returns true if the server has logged a failed write since the last call.
  bool WriteFailed();
  void ReportDeletedFolder();
  void Signal(int number, const char* why);
  bool Stopped(int milliseconds) const;

  const LocalNatsServerOptions options_;
  std::string folder_;  // canonical path, without symbolic links
  std::string token_;   // empty if the server demands none
  const support::Fd stop_;
  support::Fd gate_;
  support::Fd users_;
  support::WatchedProcess server_;
  std::streamoff log_read_ = 0;
  bool is_folder_deleted_ = false;
  std::atomic<uint16_t> port_{0};
  std::atomic<int> pid_{0};
  std::thread thread_;
};

Status LocalNatsServer::Share::Start() {
  std::error_code error = support::CreatePrivateFolder(folder_);
  if (!error) folder_ = std::filesystem::canonical(folder_, error).string();
  const auto lock_file = [this](const char* name) {
    return support::AboveStandardStreams(support::Fd(
        open(File(name).c_str(), O_RDWR | O_CREAT | O_CLOEXEC, support::kPrivateFileMode)));
  };
  if (!error) {
    gate_ = lock_file("gate");
    users_ = lock_file("users");
  }
  if (gate_.get() < 0 || users_.get() < 0) {
    const std::string why = error ? error.message() : std::strerror(errno);
    return absl::PermissionDeniedError("nats-server: cannot write in " + folder_ + " (" + why +
                                       "): make it writable or choose another folder");
  }
  const Gate gate(gate_.get(), SaturatingMultiply(options_.start_timeout, 2));
  if (!gate.open()) return GateIsShut();
  // The port may change only while no other process uses the server.
  const bool alone = flock(users_.get(), LOCK_EX | LOCK_NB) == 0;
  Status ready = EnterNetwork(alone);
  if (ready.ok()) ready = support::ProtectDataFolder(folder_);
  if (ready.ok()) ready = ChooseToken(alone);
  if (!ready.ok()) return ready;
  ready = Ensure(alone ? 0 : static_cast<uint16_t>(ReadNumber(File("port"))));
  if (!alone && absl::IsAlreadyExists(ready) && DataFolder::IsInUse(folder_)) {
    ready = SharedElsewhere("under another path, or in another container");
  }
  flock(users_.get(), ready.ok() ? LOCK_SH : LOCK_UN);
  if (!ready.ok()) return ready;
  ready = quern::internal::StartThread("the local nats-server", thread_, [this] { Run(); });
  if (ready.ok()) return ready;
  if (alone) EndServer();
  flock(users_.get(), LOCK_UN);
  return ready;
}

// File locks and process ids reach beyond a network namespace, but 127.0.0.1 does not
// (network_namespaces(7)). A process in another one would take the server for hung, and kill it.
Status LocalNatsServer::Share::EnterNetwork(bool alone) {
  std::error_code unknown;
  const std::string own = std::filesystem::read_symlink("/proc/thread-self/ns/net", unknown);
  const std::string theirs = ReadFile(File("network"));
  const bool differs = !own.empty() && !theirs.empty() && own != theirs;
  if (!alone) return differs ? SharedElsewhere("in another network namespace") : absl::OkStatus();
  if (differs) EndServer();  // if its users were killed, it still runs
  if (own != theirs) WritePrivateFile(File("network"), own).IgnoreError();
  return absl::OkStatus();
}

// The token stays in the configuration. A server without one keeps running for the processes that use it.
Status LocalNatsServer::Share::ChooseToken(bool alone) {
  const std::string configuration = ReadFile(File("conf"));
  token_ = TokenIn(configuration);
  if (!token_.empty()) return absl::OkStatus();
  if (!alone && !configuration.empty()) {
    options_.logger->Log(LogLevel::kWarn,
                         "an earlier version has started the local nats-server, which is open to "
                         "all users of this machine: stop all its processes once to close it",
                         {{"data", folder_}});
    return absl::OkStatus();
  }
  if (alone) EndServer();  // if its users were killed, it still runs
  const StatusOr<std::string> token = NatsServer::NewToken();
  token_ = token.value_or("");
  return token.status();
}

Status LocalNatsServer::Share::Ensure(uint16_t port) {
  if (!DataFolder::IsInUse(folder_)) return StartServer(port);
  int pid = ReadPid();
  // The process that started the server may just have been killed. Wait for the pid file.
  for (int i = 0; i < kPidTries && pid == 0; ++i) {
    poll(nullptr, 0, kPauseMs);
    pid = ReadPid();
  }
  port_ = static_cast<uint16_t>(ReadNumber(File("port")));
  if (pid == 0 || port_ == 0) {
    return absl::AlreadyExistsError("nats-server: " + folder_ +
                                    " is in use by a nats-server of another kind: stop it (fuser " +
                                    folder_ + "/quern.lock names it) or choose another folder");
  }
  Watch(pid);
  return AwaitReady(pid, port_);
}

Status LocalNatsServer::Share::StartServer(uint16_t port) {
  const StatusOr<std::string> program = NatsServer::Program(options_.program);
  if (!program.ok()) return program.status();
  const StatusOr<DataFolder> folder = DataFolder::Lock(folder_, *options_.logger);
  if (!folder.ok()) return folder.status();
  Status status;
  bool sync_always = true;
  for (int i = 0; i < kLocalPortTries; ++i) {
    const StatusOr<uint16_t> chosen =
        port != 0 ? port : FindFreePort(EphemeralRange(), SystemRandom());
    if (!chosen.ok()) return chosen.status();
    status = StartConfigured(*program, *folder, *chosen, sync_always);
    if (status.ok()) {
      options_.logger->Log(LogLevel::kInfo,
                           "started a nats-server, which ends with the last program that uses it",
                           {{"pid", pid_.load()}, {"port", *chosen}, {"data", folder_}});
      return status;
    }
    // Servers before 2.10 refuse the option that syncs each write.
    const bool refused = ReadFile(File("log")).find("nats-server.conf:") != std::string::npos;
    if (sync_always && refused) {
      sync_always = false;
    } else if (port != 0 || !absl::IsAlreadyExists(status)) {
      break;
    }
  }
  return status;
}

Status LocalNatsServer::Share::StartConfigured(const std::string& program, const DataFolder& folder,
                                               uint16_t port, bool sync_always) {
  Status written =
      WritePrivateFile(File("conf"), JetStreamConfiguration(folder.Capacity(), sync_always) +
                                         TokenConfiguration(token_));
  written.Update(WritePrivateFile(File("port"), std::to_string(port) + "\n"));
  if (!written.ok()) return written;
  unlink(File("pid").c_str());
  std::error_code ignored;
  const std::string path = std::filesystem::absolute(program, ignored);  // the server runs in "/"
  std::vector<std::string> command = ServerCommand(path, "127.0.0.1", port, folder_, /*name=*/"");
  command.insert(command.end(), {"-P", File("pid"), "-c", File("conf")});
  const support::Fd log = support::AboveStandardStreams(
      support::Fd(open(File("log").c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC,
                       support::kPrivateFileMode)));
  if (!log.valid()) return absl::ErrnoToStatus(errno, "write " + File("log"));
  const auto started =
      support::Subprocess::Start({.command = std::move(command),
                                  .descriptors = {{log.get(), STDOUT_FILENO},
                                                  {log.get(), STDERR_FILENO},
                                                  {folder.lock_fd(), STDERR_FILENO + 1}},
                                  .group = support::Subprocess::Group::kDetached,
                                  .has_private_files = true});
  if (started == nullptr) return absl::ErrnoToStatus(errno, "run " + path);
  port_ = port;
  Watch(started->pid());
  return AwaitReady(started->pid(), port);
}

Status LocalNatsServer::Share::AwaitReady(pid_t pid, uint16_t port) {
  const Time deadline = TimeAfter(SystemClock().Now(), options_.start_timeout);
  while (!SaysReady(ReadFile(File("log")), ServerRole::kSingle)) {
    // The server logs this before it writes its pid (server/server.go, Start), so the log was emptied.
    if (ReadPid() == pid && ReadFile(File("log")).find("Starting nats-server") == std::string::npos)
      break;
    if (server_.AwaitEnd(std::chrono::milliseconds(kPauseMs))) {
      const auto end = server_.Ending();
      waitpid(pid, nullptr, WNOHANG);
      const std::string how = end ? end->ToString() : "unseen";
      return DiagnoseNatsServer(absl::StrSplit(ReadFile(File("log")), '\n'), how, port, folder_);
    }
    if (SystemClock().Now() >= deadline) {
      server_.Signal(SIGKILL);
      return absl::DeadlineExceededError("nats-server was not ready in time on port " +
                                         std::to_string(port) + ": see " + File("log"));
    }
  }
  return absl::OkStatus();
}

void LocalNatsServer::Share::Watch(int pid) {
  server_ = support::WatchedProcess(pid);
  pid_ = pid;
  log_read_ = 0;
}

int LocalNatsServer::Share::ReadPid() const {
  const int pid = ReadNumber(File("pid"));
  const std::string command = ReadFile("/proc/" + std::to_string(pid) + "/cmdline");
  return pid > 0 && command.find(File("pid")) != std::string::npos ? pid : 0;
}

bool LocalNatsServer::Share::Stopped(int milliseconds) const {
  pollfd stop{stop_.get(), POLLIN, 0};
  while (poll(&stop, 1, milliseconds) < 0) {
  }
  return (stop.revents & POLLIN) != 0;
}

bool LocalNatsServer::Share::WriteFailed() {
  std::ifstream log(File("log"));
  log.seekg(log_read_);
  bool failed = false;
  for (std::string line; std::getline(log, line) && !log.eof();) {  // the last may be incomplete
    log_read_ = log.tellg();
    failed |= SaysWriteFailed(line, ServerRole::kSingle);
  }
  return failed;
}

void LocalNatsServer::Share::ReportDeletedFolder() {
  struct stat users{};
  if (is_folder_deleted_ || fstat(users_.get(), &users) != 0 || users.st_nlink > 0) return;
  is_folder_deleted_ = true;
  options_.logger->Log(LogLevel::kError,
                       "the folder of the local nats-server was deleted, so saves are lost and new "
                       "processes form another cluster: stop this process and the server",
                       {{"data", folder_}, {"pid", pid_.load()}});
}

// Every process that uses the server may send the signal. It never reaches a later server.
void LocalNatsServer::Share::Signal(int number, const char* why) {
  options_.logger->Log(LogLevel::kWarn, why, {{"pid", pid_.load()}, {"port", port_.load()}});
  server_.Signal(number);
}

bool LocalNatsServer::Share::AwaitEnd() {
  ServerProbe probe("127.0.0.1", port_, ServerRole::kSingle, options_.hang_timeout, token_);
  const Duration pause = probe.interval();
  bool write_failed = false;
  while (true) {
    probe.Ask();
    const Time until = TimeAfter(SystemClock().Now(), pause);
    for (Duration left = pause; left > 0ns; left = until - SystemClock().Now()) {
      pollfd fds[] = {{stop_.get(), POLLIN, 0}, {server_.fd(), POLLIN, 0}, {probe.fd(), POLLIN, 0}};
      const auto ms = std::chrono::ceil<std::chrono::milliseconds>(std::min(left, kLocalPollMax));
      if (poll(fds, 3, server_.PollTimeout(static_cast<int>(ms.count()))) > 0) probe.Read();
      if ((fds[0].revents & POLLIN) != 0) return false;
      if (server_.HasEnded()) return true;
    }
    write_failed |= WriteFailed();
    ReportDeletedFolder();
    if (probe.hangs()) {
      Signal(SIGKILL, "the local nats-server has stopped answering: it is killed");
    } else if (write_failed && DataFolder::HasRoomIn(folder_)) {
      Signal(SIGTERM, "the local nats-server refuses writes since its disk was full: it is ended");
    }
  }
}

void LocalNatsServer::Share::Run() {
  Status status;
  Time started = SystemClock().Now();
  while (status.ok() ? AwaitEnd() : !Stopped(kRetryMs)) {
    if (const int pid = pid_.exchange(0); pid != 0) {
      waitpid(pid, nullptr, WNOHANG);  // succeeds only if this process started it
      options_.logger->Log(LogLevel::kWarn, "the local nats-server has ended: starting it again",
                           {{"pid", pid}, {"port", port_.load()}});
      const bool short_life = SystemClock().Now() - started < kShortLife;
      if (Stopped(short_life ? kRetryMs : 0)) return;
    }
    server_ = support::WatchedProcess();
    const Gate gate(gate_.get(), options_.start_timeout);
    const Status before = std::exchange(status, gate.open() ? Ensure(port_) : GateIsShut());
    started = SystemClock().Now();
    if (status.ok()) continue;
    if (status != before) options_.logger->Log(LogLevel::kError, std::string(status.message()));
    server_ = support::WatchedProcess();
  }
}

void LocalNatsServer::Share::Stop() {
  const uint64_t one = 1;
  [[maybe_unused]] const ssize_t written = write(stop_.get(), &one, sizeof one);
  if (!thread_.joinable()) return;
  thread_.join();
  const Gate gate(gate_.get(), SaturatingMultiply(options_.start_timeout, 2));
  if (gate.open() && flock(users_.get(), LOCK_EX | LOCK_NB) == 0) EndServer();
  flock(users_.get(), LOCK_UN);
  pid_ = 0;
}

void LocalNatsServer::Share::EndServer() {
  const int pid = ReadPid();
  if (pid == 0) return;
  Watch(pid);
  server_.Terminate(kServerStopTimeout);
  server_.AwaitEnd(kServerStopTimeout);
  waitpid(pid, nullptr, WNOHANG);
}

StatusOr<std::unique_ptr<LocalNatsServer>> LocalNatsServer::Start(LocalNatsServerOptions options) {
  if (options.data_folder.empty()) {
    return absl::InvalidArgumentError("nats-server: LocalNatsServerOptions::data_folder is empty");
  }
  if (Status valid =
          CheckTimeout("nats-server: LocalNatsServerOptions::start_timeout", options.start_timeout);
      !valid.ok()) {
    return valid;
  }
  auto share = std::make_unique<Share>(std::move(options));
  if (Status started = share->Start(); !started.ok()) return started;
  return std::unique_ptr<LocalNatsServer>(new LocalNatsServer(std::move(share)));
}

LocalNatsServer::LocalNatsServer(std::unique_ptr<Share> share)
    : share_(std::move(share)), process_(getpid()) {}

LocalNatsServer::~LocalNatsServer() {
  if (process_ != getpid()) (void)share_.release();
}

void LocalNatsServer::Stop() {
  if (process_ == getpid()) share_->Stop();
}

std::string LocalNatsServer::url() const {
  return ServerUrl("127.0.0.1", share_->port(), share_->token());
}
uint16_t LocalNatsServer::port() const { return share_->port(); }
int LocalNatsServer::pid() const { return share_->pid(); }

}  // namespace quern::cluster
