#include "tools/dev/control.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <cerrno>
#include <cstddef>
#include <fstream>
#include <set>

#include <absl/strings/str_join.h>

#include "tools/command_line.h"
#include "tools/dev/limits.h"
#include "tools/dev/plan.h"
#include "tools/output/text.h"

namespace quern::tools::dev {
namespace {

std::string NamePrefix() { return "quern-dev/" + std::to_string(::geteuid()) + "/"; }

// Calls bind or connect with the address of the cluster.
template <typename Call>
bool WithAddress(Call call, const support::Fd& socket, const std::string& cluster) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const size_t bytes =
      (NamePrefix() + cluster).copy(address.sun_path + 1, sizeof address.sun_path - 1);
  return call(socket.get(), reinterpret_cast<const sockaddr*>(&address),
              static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + bytes)) == 0;
}

// An abstract socket has no permissions, so any user could connect to it or take its name.
bool IsOwnUser(const support::Fd& socket) {
  ucred peer{};
  socklen_t bytes = sizeof peer;
  return ::getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &peer, &bytes) == 0 &&
         peer.uid == ::geteuid();
}

// Returns the next packet; an empty one at the end; nothing if none has arrived in time.
std::optional<std::string> Receive(const support::Fd& socket) {
  std::string packet(kControlBytesMax, '\0');
  ssize_t count = 0;
  while ((count = ::recv(socket.get(), packet.data(), packet.size(), 0)) < 0 && errno == EINTR) {
  }
  if (count < 0 && errno == EAGAIN) return std::nullopt;
  packet.resize(count < 0 ? 0 : static_cast<size_t>(count));
  return packet;
}

Answer NoSuchCluster(const std::string& cluster) {
  const std::string prefix = " @" + NamePrefix();
  std::set<std::string> running;
  std::ifstream sockets("/proc/net/unix");
  for (std::string line; std::getline(sockets, line);) {
    const size_t at = line.find(prefix);
    if (at != line.npos) running.insert(Printable(line.substr(at + prefix.size())));
  }
  const std::string what = "no cluster " + Quoted(cluster) + " of this user runs here";
  if (running.empty()) return {kExitUnanswered, what + "; start one with \"quern dev\""};
  return {kExitUnanswered, what + "; choose one with --cluster: " + absl::StrJoin(running, ", ")};
}

}  // namespace

StatusOr<support::Fd> ListenForCommands(const std::string& cluster) {
  support::Fd listener(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (listener.valid() && WithAddress(::bind, listener, cluster) &&
      ::listen(listener.get(), SOMAXCONN) == 0) {
    return listener;
  }
  if (errno != EADDRINUSE) return absl::ErrnoToStatus(errno, "cannot listen for commands");
  return absl::AlreadyExistsError("the cluster " + Quoted(cluster) +
                                  " runs already: end it with Ctrl-C in its terminal, or give this "
                                  "one another name with --cluster NAME");
}

support::Fd AcceptCommand(const support::Fd& listener) {
  support::Fd client(::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
  return client.valid() && IsOwnUser(client) ? std::move(client) : support::Fd();
}

std::optional<std::vector<std::string>> ReadRequest(const support::Fd& client) {
  const std::optional<std::string> packet = Receive(client);
  if (!packet) return std::nullopt;
  return UnpackWords(*packet);
}

void SendAnswer(const support::Fd& client, const Answer& answer) {
  const std::string packet = static_cast<char>(answer.code) + answer.text;
  ::send(client.get(), packet.data(), packet.size(), MSG_NOSIGNAL);
}

Answer Request(const std::string& cluster, const std::vector<std::string>& words,
               Duration timeout) {
  const std::string request = PackWords(words);
  if (request.size() > kControlBytesMax) return {kExitUsage, "the arguments are too long"};
  const support::Fd socket(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
  const timeval patience{.tv_sec = std::chrono::ceil<std::chrono::seconds>(timeout).count(),
                         .tv_usec = 0};
  for (const int option : {SO_SNDTIMEO, SO_RCVTIMEO}) {
    ::setsockopt(socket.get(), SOL_SOCKET, option, &patience, sizeof patience);
  }
  if (!WithAddress(::connect, socket, cluster)) return NoSuchCluster(cluster);
  const std::string name = "the cluster " + Quoted(cluster);
  if (!IsOwnUser(socket)) return {kExitFailure, "another user has taken the socket of " + name};

  ::send(socket.get(), request.data(), request.size(), MSG_NOSIGNAL);
  const std::optional<std::string> packet = Receive(socket);
  if (!packet) {
    return {kExitUnanswered, name + " has not answered for " + DurationText(timeout) +
                                 "; if Ctrl-Z has suspended it, type \"fg\" in its terminal"};
  }
  if (packet->empty()) return {kExitUnanswered, name + " has ended"};
  return {static_cast<unsigned char>(packet->front()), packet->substr(1)};
}

std::string PackWords(const std::vector<std::string>& words) {
  std::string text;
  for (const std::string& word : words) text += word + '\0';
  return text;
}

std::vector<std::string> UnpackWords(std::string_view text) {
  std::vector<std::string> words;
  for (size_t end = 0; (end = text.find('\0')) != text.npos; text.remove_prefix(end + 1)) {
    words.emplace_back(text.substr(0, end));
  }
  return words;
}

}  // namespace quern::tools::dev
