#include "quern/bench/other_process.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <string_view>

#include "quern/support/subprocess.h"

namespace quern::bench {
namespace {

constexpr std::string_view kServe = "--serve";

}  // namespace

OtherProcess::OtherProcess(std::vector<std::string> arguments) {
  // The link is resolved, because under valgrind it would start the tool.
  arguments.insert(arguments.begin(),
                   {std::filesystem::read_symlink("/proc/self/exe").string(), std::string(kServe)});
  int ends[2];
  MustCall("socketpair", ::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends));
  socket_ = ends[0];
  process_ = support::Subprocess::Start(
      {.command = arguments,
       .descriptors = {{ends[1], STDIN_FILENO}, {ends[1], STDOUT_FILENO}},
       .group = support::Subprocess::Group::kOfParent});
  if (process_ == nullptr) Die("cannot start " + arguments[0] + ": " + std::strerror(errno));
  ::close(ends[1]);

  for (char next = 0; ::read(socket_, &next, 1) == 1 && next != '\n';) address_ += next;
  if (address_.empty()) Die("the other process has ended before it listened");
}

OtherProcess::~OtherProcess() {
  ::close(socket_);
  process_->Reap();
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
