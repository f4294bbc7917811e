#include "nats_server_info.h"

#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <memory>

#include "nats_limits.h"
#include "quern/support/fd.h"

namespace quern::cluster {
namespace {

constexpr size_t kGreetingBytesMax = 32'768;
constexpr size_t kRefusalBytesMax = 256;
constexpr std::string_view kInfo = "INFO ";
constexpr std::string_view kError = "-ERR '";

bool Await(int fd, short events, Time deadline) {
  const Duration left = deadline - SystemClock().Now();
  const auto ms = std::chrono::ceil<std::chrono::milliseconds>(left).count();
  pollfd poll_fd{fd, events, 0};
  return ms > 0 && poll(&poll_fd, 1, static_cast<int>(ms)) > 0;
}

// Returns the first `count` lines without their line ends, or as many as have arrived.
std::vector<std::string> FirstLines(const addrinfo& address, size_t count, Time deadline) {
  const support::Fd fd(socket(address.ai_family, address.ai_socktype | SOCK_CLOEXEC | SOCK_NONBLOCK,
                              address.ai_protocol));
  connect(fd.get(), address.ai_addr, address.ai_addrlen);  // in progress; recv reports errors
  std::vector<std::string> lines;
  std::string text;
  std::array<char, 4096> buffer;
  while (text.size() < kGreetingBytesMax && Await(fd.get(), POLLIN, deadline)) {
    const ssize_t bytes = recv(fd.get(), buffer.data(), buffer.size(), 0);
    if (bytes <= 0) break;
    text.append(buffer.data(), static_cast<size_t>(bytes));
    for (size_t end = text.find("\r\n"); end != std::string::npos; end = text.find("\r\n")) {
      lines.push_back(text.substr(0, end));
      if (lines.size() == count) return lines;
      text.erase(0, end + 2);
      shutdown(fd.get(), SHUT_WR);  // a server that has nothing to add then closes at once
    }
  }
  return lines;
}

// Returns up to `count` lines of a server, of which the first is its greeting.
StatusOr<std::vector<std::string>> Greeting(const std::string& address, size_t count,
                                            Duration timeout) {
  const size_t colon = address.rfind(':');
  std::string host = address.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), address.substr(colon + 1).c_str(), &hints, &found) != 0) {
    return absl::UnavailableError(address + " is not a known host");
  }
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> list(found, freeaddrinfo);
  const Time deadline = TimeAfter(SystemClock().Now(), timeout);
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    std::vector<std::string> lines = FirstLines(*one, count, deadline);
    if (!lines.empty() && lines.front().starts_with(kInfo)) return lines;
  }
  return absl::UnavailableError(address + " does not greet");
}

}  // namespace

StatusOr<ServerInfo> ReadServerInfo(const std::string& address, Duration timeout) {
  const auto lines = Greeting(address, 1, timeout);
  if (!lines.ok()) return lines.status();
  return ParseServerInfo(std::string_view(lines->front()).substr(kInfo.size()));
}

std::string ReadRefusal(const std::string& address, Duration timeout) {
  const auto lines = Greeting(address, 2, timeout);
  if (!lines.ok() || !lines->back().starts_with(kError)) return {};
  const std::string text = lines->back().substr(kError.size(), kRefusalBytesMax);
  return text.substr(0, text.rfind('\''));
}

bool IsVersionFrom(std::string_view version, int major, int minor, int patch) {
  std::array<int, 3> parts{};
  const char* at = version.data();
  const char* const end = at + version.size();
  for (int& part : parts) {
    const auto parsed = std::from_chars(at, end, part);
    if (parsed.ec != std::errc()) return false;
    at = parsed.ptr;
    if (at != end && *at == '.') ++at;
  }
  return parts >= std::array{major, minor, patch};
}

bool HasAtomicReplicas(std::string_view version) { return IsVersionFrom(version, 2, 9, 21); }

Status CheckReplicatedWrites(std::vector<std::string> addresses, Logger& logger) {
  for (size_t i = 0; i < addresses.size(); ++i) {
    const std::string address = addresses[i];
    const StatusOr<ServerInfo> info = ReadServerInfo(address, kNatsGreetingTimeout);
    if (!info.ok()) {
      logger.Log(
          LogLevel::kWarn,
          "a nats-server does not answer: if it is down, start it. Its version is unchecked, "
          "and one before 2.9.21 may lose writes to buckets with replicas",
          {{"server", address}, {"why", info.status().ToString()}});
      continue;
    }
    if (!HasAtomicReplicas(info->version)) {
      return absl::FailedPreconditionError(
          "nats-server " + info->version + " at " + address +
          " may apply two writes that expect the same revision when a bucket has replicas: upgrade "
          "every server of the cluster to 2.9.21 or later, or use buckets with one replica");
    }
    for (const std::string& other : info->cluster_addresses) {
      if (std::ranges::find(addresses, other) == addresses.end()) addresses.push_back(other);
    }
  }
  return absl::OkStatus();
}

// Different names of clusters prove nothing: gateways and leaf links share one JetStream.
Status CheckOneStore(const std::vector<std::string>& addresses) {
  if (addresses.size() < 2) return absl::OkStatus();
  std::string first_id;
  std::string first_address;
  for (const std::string& address : addresses) {
    const StatusOr<ServerInfo> info = ReadServerInfo(address, kNatsGreetingTimeout);
    if (!info.ok()) continue;
    if (!info->cluster.empty()) break;
    if (first_id.empty()) {
      first_id = info->id;
      first_address = address;
    } else if (info->id != first_id) {
      return absl::FailedPreconditionError(
          first_address + " and " + address +
          " are not one NATS cluster, so nodes would split between them and lose state: name only "
          "the server that has the data, or make them a cluster");
    }
  }
  return absl::OkStatus();
}

}  // namespace quern::cluster
