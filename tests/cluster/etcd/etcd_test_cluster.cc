#include "etcd_test_cluster.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fstream>
#include <iostream>
#include <utility>

namespace quern::cluster {
namespace {

std::vector<char*> Pointers(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  pointers.reserve(texts.size() + 1);
  for (std::string& text : texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  return pointers;
}

std::string NameOf(size_t member) { return std::string("member-") + std::to_string(member); }

}  // namespace

TestChild::TestChild(std::vector<std::string> arguments, std::vector<std::string> variables,
                     const std::string& log) {
  int ends[2] = {-1, -1};
  if (log.empty()) {
    EXPECT_EQ(pipe2(ends, O_CLOEXEC), 0);
  } else {
    ends[1] = open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  }
  const std::vector<char*> argv = Pointers(arguments);
  const std::vector<char*> envp = Pointers(variables);
  const std::string missing = "cannot run " + arguments.front() + ": see packages.txt\n";
  pid_ = fork();
  if (pid_ == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    dup2(ends[1], STDOUT_FILENO);
    dup2(ends[1], STDERR_FILENO);
    execvpe(argv.front(), argv.data(), envp.data());
    _exit(write(STDERR_FILENO, missing.data(), missing.size()) < 0 ? 126 : 127);
  }
  EXPECT_GT(pid_, 0);
  close(ends[1]);
  output_ = ends[0];
}

TestChild::~TestChild() {
  Signal(SIGKILL);
  if (output_ >= 0) close(output_);
}

bool TestChild::ReadLine(std::string& line) {
  line.clear();
  pollfd readable{.fd = output_, .events = POLLIN, .revents = 0};
  for (char byte = 0; poll(&readable, 1, 30'000) == 1 && read(output_, &byte, 1) == 1;) {
    if (byte == '\n') return true;
    line.push_back(byte);
  }
  return false;
}

void TestChild::Signal(int signal) {
  if (pid_ <= 0) return;
  kill(pid_, signal);
  if (signal == SIGKILL) Wait();
  siginfo_t stopped{};
  if (signal == SIGSTOP)
    waitid(P_PID, static_cast<id_t>(pid_), &stopped, WSTOPPED | WEXITED | WNOWAIT);
}

int TestChild::Wait() {
  int status = -1;
  if (pid_ > 0) waitpid(std::exchange(pid_, -1), &status, 0);
  return status;
}

ReservedPort::ReservedPort() : socket_(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  EXPECT_EQ(bind(socket_, reinterpret_cast<sockaddr*>(&address), size), 0);
  const int on = 1;
  EXPECT_EQ(setsockopt(socket_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on), 0);
  EXPECT_EQ(getsockname(socket_, reinterpret_cast<sockaddr*>(&address), &size), 0);
  address_ = "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
}

ReservedPort::~ReservedPort() { close(socket_); }

EtcdTestCluster::EtcdTestCluster(EtcdTestOptions options)
    : options_(std::move(options)), members_(options_.members) {
  for (size_t member = 0; member < members_.size(); ++member) Start(member);
}

EtcdTestCluster::~EtcdTestCluster() {
  if (!::testing::Test::HasFailure()) return;
  std::cerr << "the planes' log:\n" << log_.Text();
  for (size_t member = 0; member < members_.size(); ++member) {
    std::ifstream file(folder() + "/" + NameOf(member) + ".log");
    std::cerr << "the beginning of the log of " << NameOf(member) << ":\n";
    std::string line;
    for (int i = 0; i < 20 && std::getline(file, line); ++i) std::cerr << line << "\n";
  }
}

std::vector<std::string> EtcdTestCluster::IdentityFlags(size_t member,
                                                        const std::string& token) const {
  std::string peers;
  for (size_t i = 0; i < members_.size(); ++i) {
    peers += (i == 0 ? "" : ",") + NameOf(i) + "=http://" + members_[i].peer.address();
  }
  return {"--name=" + NameOf(member), "--data-dir=" + folder() + "/" + NameOf(member),
          "--initial-cluster=" + peers, "--initial-cluster-token=" + token,
          "--initial-advertise-peer-urls=http://" + members_[member].peer.address()};
}

void EtcdTestCluster::Start(size_t member) {
  const std::string client = (options_.tls ? "https://" : "http://") + address(member);
  const bool alone = members_.size() == 1;
  std::vector<std::string> arguments = {
      "etcd",
      "--listen-client-urls=" + client,
      "--advertise-client-urls=" + client,
      "--listen-peer-urls=http://" + members_[member].peer.address(),
      alone ? "--heartbeat-interval=5" : "--heartbeat-interval=50",
      alone ? "--election-timeout=25" : "--election-timeout=500",
      "--bcrypt-cost=4",
      "--logger=zap",
      "--log-level=warn"};
  for (const auto& flags : {IdentityFlags(member, "test"), options_.flags}) {
    arguments.insert(arguments.end(), flags.begin(), flags.end());
  }
  members_[member].process = std::make_unique<TestChild>(
      std::move(arguments), std::vector<std::string>{}, folder() + "/" + NameOf(member) + ".log");
}

void EtcdTestCluster::Kill(size_t member) { members_[member].process.reset(); }
void EtcdTestCluster::Pause(size_t member) { members_[member].process->Signal(SIGSTOP); }
void EtcdTestCluster::Resume(size_t member) { members_[member].process->Signal(SIGCONT); }

void EtcdTestCluster::Restore(const std::string& snapshot, const std::string& token) {
  Kill();
  std::filesystem::remove_all(folder() + "/" + NameOf(0));
  std::vector<std::string> arguments = IdentityFlags(0, token);
  arguments.insert(arguments.begin(), {"snapshot", "restore", snapshot});
  Ctl(std::move(arguments));
  Start();
}

std::string EtcdTestCluster::url(size_t first, const std::string& credentials) const {
  std::string text = (options_.tls ? "etcds://" : "etcd://") + credentials + address(first);
  for (size_t i = 1; i < members_.size(); ++i) text += "," + address((first + i) % members_.size());
  return text;
}

size_t EtcdTestCluster::Leader() {
  for (size_t i = 0; i < 10 * members_.size(); ++i) {
    const size_t member = i % members_.size();
    if (members_[member].process == nullptr) continue;
    Connect({.url = "etcd://" + address(member)});  // returns when it knows a leader
    if (Ctl(member, {"endpoint", "status"}).find(", true, ") != std::string::npos) return member;
  }
  ADD_FAILURE() << "no member is the leader";
  return 0;
}

StatusOr<std::unique_ptr<EtcdControlPlane>> EtcdTestCluster::TryToConnect(
    EtcdControlPlaneOptions options) {
  if (options.url.empty()) options.url = url();
  if (options.cluster.empty()) options.cluster = "test";
  if (options.logger == nullptr) options.logger = &log_;
  return EtcdControlPlane::Connect(std::move(options));
}

std::unique_ptr<EtcdControlPlane> EtcdTestCluster::Connect(EtcdControlPlaneOptions options) {
  options.connect_timeout = std::chrono::seconds(30);
  auto plane = TryToConnect(std::move(options));
  EXPECT_TRUE(plane.ok()) << plane.status();
  return std::move(plane).value();
}

std::string EtcdTestCluster::Ctl(size_t member, std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(),
                   {"etcdctl", "--endpoints=" + address(member), "--command-timeout=20s"});
  TestChild child(std::move(arguments));
  std::string output;
  for (std::string line; child.ReadLine(line);) output += line + "\n";
  EXPECT_EQ(child.Wait(), 0) << output;
  return output;
}

void EtcdTestCluster::Compact() {
  const std::string fields = Ctl({"get", "none", "--write-out=fields"});
  const std::string label = "\"Revision\" : ";
  const size_t at = fields.find(label);
  ASSERT_NE(at, std::string::npos) << fields;
  Ctl({"compact", "--physical", std::to_string(std::stoll(fields.substr(at + label.size())))});
}

}  // namespace quern::cluster
