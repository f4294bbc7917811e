#include "nats_server_supervisor.h"

#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include <absl/strings/match.h>

#include "disk_waits.h"
#include "nats_server_diagnosis.h"
#include "quern/runtime/internal/guarded_call.h"
#include "server_configuration.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;

constexpr size_t kLinesKept = 20;
constexpr Duration kRoomPause = 1s;
constexpr std::chrono::milliseconds kPollMax = 1h;

// The configuration file is an inherited descriptor.
constexpr const char* kDescriptors = "/proc/self/fd/";

// Matches "nats-server: /proc/self/fd/7:3:3: unknown field .." and "open /proc/self/fd/7: no such
// file ..".
bool RejectsConfiguration(const std::string& line) {
  return absl::StrContains(line, kDescriptors) &&
         !absl::StrContains(line, "Using configuration file");
}

}  // namespace

NatsServer::Supervisor::Supervisor(NatsServerOptions options, std::string program, uint16_t port,
                                   DataFolder folder)
    : options_(std::move(options)),
      program_(std::move(program)),
      host_(options_.cluster ? options_.cluster->host : "127.0.0.1"),
      port_(port),
      stop_(eventfd(0, EFD_CLOEXEC)),
      folder_(std::move(folder)),
      configuration_(options_.sync_always ? Configuration::kCapacityAndSync
                                          : Configuration::kCapacity),
      thread_([this] { Run(); }) {}

Status NatsServer::Supervisor::WaitUntilReady() {
  ready_.WaitForNotification();
  return start_status_;
}

void NatsServer::Supervisor::Stop() {
  const uint64_t one = 1;
  [[maybe_unused]] const ssize_t written = write(stop_.get(), &one, sizeof one);
  if (thread_.joinable()) thread_.join();
}

// This thread must outlive every child, because the kernel kills a child when the thread that
// forked it ends.
void NatsServer::Supervisor::Run() {
  start_status_ = StartOne();
  const bool started = start_status_.ok();
  ready_.Notify();
  if (started) Serve();
  folder_.Unlock();
}

void NatsServer::Supervisor::Serve() {
  std::string how;
  int in_a_row = 0;
  for (Time since = SystemClock().Now(); AwaitDeath(&how); since = SystemClock().Now()) {
    if (SystemClock().Now() - since >= options_.restarts_forgotten_after) in_a_row = 0;
    do {
      if (in_a_row++ >= options_.restarts_max) {
        return Tell(NatsServerEvent::Kind::kGaveUp, "nats-server died (" + how + ") on port " +
                                                        std::to_string(port_) + " for good");
      }
      ++restarts_;
      Tell(NatsServerEvent::Kind::kDied, "nats-server died (" + how + "), starting it again");
      if (!AwaitRoom()) return;
    } while (!Restarted());
  }
  EndChild();
}

bool NatsServer::Supervisor::AwaitDeath(std::string* how) {
  probe_ =
      std::make_unique<ServerProbe>(host_, port_, role_, options_.hang_timeout, options_.token);
  DiskWaits disk_waits(pid_);
  while (true) {
    probe_->Ask();
    const Wait wait = WaitFor(TimeAfter(SystemClock().Now(), probe_->interval()), false);
    if (wait == Wait::kStop) return false;
    if (wait == Wait::kDied) {
      *how = Reap();
      return true;
    }
    if (reload_.exchange(false)) child_->Signal(SIGHUP);
    if (probe_->hangs()) {
      child_->Signal(SIGKILL);
      *how = Reap() + " after it had stopped answering";
      return true;
    }
    // Such a server still greets, and keeps the other two from serving in its place.
    if (probe_->enabled() && options_.cluster && disk_waits.Look() >= kUnansweredMax) {
      child_->Signal(SIGKILL);
      pid_ = 0;  // the process ends only when the disk continues
      options_.logger->Log(LogLevel::kError,
                           "nats-server is killed, because its disk has stalled; it is started "
                           "again when that continues",
                           {{"folder", folder_.path()}});
      *how = Reap() + " after its disk had stalled";
      return true;
    }
    if (write_failed_ && HasRoom()) {
      *how = EndChild() + " after a failed write, with space for its data again";
      return true;
    }
  }
}

bool NatsServer::Supervisor::HasRoom() {
  const bool has_room = folder_.HasRoom();
  if (!std::exchange(was_full_, !has_room) && !has_room) {
    options_.logger->Log(
        LogLevel::kError,
        "nats-server is started again when there is space for its data in " + folder_.path(),
        {{"port", port_}});
  }
  return has_room;
}

bool NatsServer::Supervisor::AwaitRoom() {
  while (!HasRoom()) {
    if (WaitFor(TimeAfter(SystemClock().Now(), kRoomPause), false) == Wait::kStop) return false;
  }
  return true;
}

bool NatsServer::Supervisor::Restarted() {
  const Status status = StartOne();
  if (!status.ok()) {
    options_.logger->Log(LogLevel::kError, std::string(status.message()), {});
    // A server of a cluster is started again without limit.
    if (options_.cluster && WaitFor(SystemClock().Now() + kRoomPause, false) == Wait::kStop) {
      return true;
    }
    return absl::IsCancelled(status);  // Stop() was called; the next wait notices it
  }
  Tell(NatsServerEvent::Kind::kRestarted, "nats-server serves again");
  return true;
}

Status NatsServer::Supervisor::StartOne() {
  while (true) {
    const Status status = StartConfigured();
    const bool understood = std::none_of(lines_.begin(), lines_.end(), RejectsConfiguration);
    if (!absl::IsUnavailable(status) || understood || options_.cluster) return status;
    // Without its configuration, the server would demand no token.
    if (configuration_ == Configuration::kCapacity && !options_.token.empty()) return status;
    if (configuration_ == Configuration::kCapacityAndSync) {
      options_.logger->Log(LogLevel::kInfo,
                           "this nats-server has no sync_interval: a power loss may take the "
                           "writes of its last two minutes; 2.10 and later have it",
                           {{"port", port_}});
    }
    configuration_ = configuration_ == Configuration::kCapacityAndSync ? Configuration::kCapacity
                                                                       : Configuration::kNone;
  }
}

Status NatsServer::Supervisor::StartConfigured() {
  lines_.clear();
  write_failed_ = false;
  probe_.reset();
  std::vector<std::string> arguments =
      ServerCommand(program_, host_, port_, options_.data_folder, options_.name);
  std::vector<int> inherited = {folder_.lock_fd()};
  if (options_.cluster) {
    const std::vector<int>& files = options_.cluster->descriptors;
    inherited.insert(inherited.end(), files.begin(), files.end());
  }
  support::Fd configuration;
  if (configuration_ != Configuration::kNone) {
    StatusOr<support::Fd> written = WriteConfiguration();
    if (!written.ok()) return written.status();
    configuration = *std::move(written);
    inherited.push_back(configuration.get());
    arguments.insert(arguments.end(), {"-c", kDescriptors + std::to_string(configuration.get())});
  }
  support::Subprocess::Options launch{.command = std::move(arguments),
                                      .capture = support::Subprocess::Capture::kPipe,
                                      .has_private_files = true};
  for (const int fd : inherited) launch.descriptors.push_back({fd, fd});
  child_ = support::Subprocess::Start(launch);
  if (child_ == nullptr) return absl::ErrnoToStatus(errno, "run " + program_);
  pid_ = child_->pid();
  switch (WaitFor(TimeAfter(SystemClock().Now(), options_.start_timeout), true)) {
    case Wait::kReady:
      return absl::OkStatus();
    case Wait::kDied: {
      const std::string ended = Reap();
      return DiagnoseNatsServer({lines_.begin(), lines_.end()}, ended, port_, options_.data_folder);
    }
    case Wait::kStop:
      EndChild();
      return absl::CancelledError("nats-server was stopped while it started");
    case Wait::kTimeout:
      EndChild();
      break;
  }
  return absl::DeadlineExceededError("nats-server was not ready in time on port " +
                                     std::to_string(port_) + ": see its data in " +
                                     options_.data_folder);
}

StatusOr<support::Fd> NatsServer::Supervisor::WriteConfiguration() {
  // The limit never decreases, because a restart may happen just when other files have filled the
  // disk.
  capacity_ = std::max(capacity_, folder_.Capacity());
  std::string text =
      JetStreamConfiguration(capacity_, configuration_ == Configuration::kCapacityAndSync);
  text += TokenConfiguration(options_.token);
  if (options_.cluster)
    text += ClusterConfiguration(*options_.cluster, options_.name, port_, options_.token);
  support::Fd file =
      support::AboveStandardStreams(support::Fd(memfd_create("nats-server.conf", MFD_CLOEXEC)));
  if (file.get() < 0 ||
      write(file.get(), text.data(), text.size()) != static_cast<ssize_t>(text.size())) {
    return absl::ErrnoToStatus(errno, "write the configuration of nats-server");
  }
  return file;
}

NatsServer::Supervisor::Wait NatsServer::Supervisor::WaitFor(Time deadline, bool until_ready) {
  while (true) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - SystemClock().Now());
    pollfd fds[] = {{stop_.get(), POLLIN, 0},
                    {child_ ? child_->output_fd() : -1, POLLIN, 0},
                    {child_ ? child_->fd() : -1, POLLIN, 0},
                    {probe_ ? probe_->fd() : -1, POLLIN, 0}};
    const auto ms = static_cast<int>(std::clamp(left, 0ms, kPollMax).count());
    if (poll(fds, 4, child_ ? child_->PollTimeout(ms) : ms) < 0) continue;
    const bool ready = TakeLines();
    if (probe_) probe_->Read();
    if ((fds[0].revents & POLLIN) != 0) return Wait::kStop;
    if (until_ready && ready) return Wait::kReady;
    if (child_ && child_->HasEnded()) return Wait::kDied;
    // Check the time last: after a pause of this process, events that arrived meanwhile count.
    if (left <= 0ms) return Wait::kTimeout;
  }
}

bool NatsServer::Supervisor::TakeLines() {
  bool ready = false;
  if (!child_) return ready;
  for (std::string& line : child_->ReadLines()) {
    ready |= SaysReady(line, role_);
    write_failed_ |= SaysWriteFailed(line, role_);
    const bool alarms = absl::StrContains(line, "Failed to reload");
    options_.logger->Log(alarms ? LogLevel::kError : LogLevel::kDebug, line, {{"port", port_}});
    lines_.push_back(std::move(line));
    if (lines_.size() > kLinesKept) lines_.pop_front();
  }
  return ready;
}

std::string NatsServer::Supervisor::Reap() {
  std::string ended = child_->Reap().ToString();
  TakeLines();
  pid_ = 0;
  child_.reset();
  return ended;
}

std::string NatsServer::Supervisor::EndChild() {
  if (!child_) return {};
  child_->Terminate(kServerStopTimeout);
  return Reap();
}

void NatsServer::Supervisor::Tell(NatsServerEvent::Kind kind, const std::string& detail) {
  options_.logger->Log(LogLevel::kWarn, detail, {{"port", port_}, {"restarts", restarts()}});
  if (!options_.on_event) return;
  quern::internal::GuardedCall(*options_.logger, "on_event",
                               [&] { options_.on_event({kind, detail, restarts_}); });
}

}  // namespace quern::cluster
