#include "quern/bench/other_process.h"

#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <string_view>

namespace quern::bench {
namespace {

constexpr std::string_view kServe = "--serve";

}  // namespace

OtherProcess::OtherProcess(std::vector<std::string> arguments) {
  // The link is resolved, because under valgrind it would start the tool.
  arguments.insert(arguments.begin(),
                   {std::filesystem::read_symlink("/proc/self/exe").string(), std::string(kServe)});
  std::vector<char*> argv(arguments.size() + 1);
  for (size_t i = 0; i < arguments.size(); ++i) argv[i] = arguments[i].data();

  int ends[2];
  MustCall("socketpair", ::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends));
  socket_ = ends[0];
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, ends[1], STDIN_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
  const int error =
      ::posix_spawn(&pid_, arguments[0].c_str(), &actions, nullptr, argv.data(), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  ::close(ends[1]);
  if (error != 0) Die("cannot start " + arguments[0] + ": " + std::strerror(error));

  for (char next = 0; ::read(socket_, &next, 1) == 1 && next != '\n';) address_ += next;
  if (address_.empty()) Die("the other process has ended before it listened");
}

OtherProcess::~OtherProcess() {
  ::close(socket_);
  ::waitpid(pid_, nullptr, 0);
}

std::optional<std::vector<std::string>> ArgumentsOfOtherProcess(int argc, char** argv) {
  if (argc < 2 || argv[1] != kServe) return std::nullopt;
  return std::vector<std::string>(argv + 2, argv + argc);
}

void ServeAt(const std::string& address) {
  std::puts(address.c_str());
  std::fflush(stdout);
  while (std::getchar() != EOF) continue;
  std::_Exit(0);
}

void Die(const std::string& why) {
  std::fprintf(stderr, "%s\n", why.c_str());
  std::_Exit(1);
}

int MustCall(const char* name, ssize_t result) {
  if (result < 0) Die(std::string(name) + ": " + std::strerror(errno));
  return static_cast<int>(result);
}

}  // namespace quern::bench
