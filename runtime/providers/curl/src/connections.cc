#include "connections.h"

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <ranges>
#include <utility>

#include "fetch_limits.h"

namespace quern::fetch {
namespace {

// Returns 0 unless it is a socket of IPv4 or IPv6, whose addresses have the port in the same place.
int LocalPortOf(int socket) {
  sockaddr_in6 address{};
  socklen_t size = sizeof address;
  if (getsockname(socket, reinterpret_cast<sockaddr*>(&address), &size) != 0) return 0;
  const bool is_ip = address.sin6_family == AF_INET || address.sin6_family == AF_INET6;
  return is_ip ? ntohs(address.sin6_port) : 0;
}

// libcurl sees the end of a connection only behind all unread bytes.
void ShutDown(const PooledConnection& connection) {
  if (connection.socket < 0) return;
  shutdown(connection.socket, SHUT_RDWR);
  std::array<char, 4096> unread{};
  while (recv(connection.socket, unread.data(), unread.size(), MSG_DONTWAIT) > 0) continue;
}

// Returns true if the unread bytes have an alert of TLS, such as close_notify. TLS 1.3 hides the type of a
// record, but an alert is shorter than any frame of HTTP/2 (RFC 8446, 5.2).
bool HasUnreadAlert(int socket) {
  constexpr ssize_t kHeaderBytes = 5;
  constexpr uint8_t kAlert = 21;
  constexpr ssize_t kHiddenAlertBytes = 2 + 1 + 16;  // with its type and its tag
  std::array<uint8_t, 4096> unread{};
  const ssize_t size = recv(socket, unread.data(), unread.size(), MSG_PEEK | MSG_DONTWAIT);
  for (ssize_t at = 0; at + kHeaderBytes <= size;) {
    const uint8_t* const header = unread.data() + at;
    const ssize_t length = header[3] << 8 | header[4];
    if (header[0] == kAlert || length == kHiddenAlertBytes) return true;
    at += kHeaderBytes + length;
  }
  return false;
}

}  // namespace

// With HTTP/2, frames arrive at any time.
bool PooledConnection::IsStale() const {
  pollfd event{socket, POLLIN | POLLRDHUP, 0};
  if (poll(&event, 1, 0) != 1) return false;
  return is_http1 || event.revents != POLLIN || (users == 0 && HasUnreadAlert(socket));
}

void PooledConnection::NoteRequest() { owes_since = std::min(owes_since, SystemClock().Now()); }

void PooledConnection::NoteAnswer() {
  answered_at = SystemClock().Now();
  owes_since = kNever;
}

int Connections::OnClose(void* self, curl_socket_t socket) {
  auto& connections = *static_cast<Connections*>(self);
  if (const auto closed = connections.by_socket_.extract(socket)) {
    closed.mapped()->socket = -1;
    if (connections.Find(closed.mapped()->ends) == closed.mapped())
      connections.by_ends_.erase(closed.mapped()->ends);
  }
  return close(socket);
}

support::CurlPool Connections::PoolOf(const std::string& origin) const {
  const auto detour = detours_.find(origin);
  return detour == detours_.end() ? nullptr : detour->second.pool;
}

Connections::Shared Connections::Add(const std::string& ends, int local_port,
                                     std::span<const int> sockets, const support::CurlPool& pool) {
  for (const int socket : std::views::reverse(sockets)) {
    if (local_port <= 0 || LocalPortOf(socket) != local_port) continue;
    const auto connection = std::make_shared<PooledConnection>(
        PooledConnection{.socket = socket, .ends = ends, .pool = pool.get()});
    return by_ends_[ends] = by_socket_[socket] = connection;
  }
  return nullptr;
}

Connections::Shared Connections::Find(const std::string& ends) const {
  const auto found = by_ends_.find(ends);
  return found == by_ends_.end() ? nullptr : found->second;
}

void Connections::Release(PooledConnection& connection) {
  if (--connection.users == 0 && connection.is_retired) ShutDown(connection);
}

void Connections::RetireIfSilent(const Shared& connection) {
  if (connection->is_retired || connection->owes_since > SystemClock().Now() - kFetchSilence)
    return;
  Retire(connection);
  if (connection->answered_at == Time::min()) return;
  // It has worked before. A firewall or balancer that has forgotten it has probably forgotten the
  // other idle ones, each of which would cost a request.
  for (const Shared& other : std::views::values(by_socket_)) {
    if (other->users == 0 && other->answered_at < connection->owes_since &&
        other->origin == connection->origin)
      Retire(other);
  }
}

void Connections::Retire(const Shared& connection) {
  if (std::exchange(connection->is_retired, true) || connection->socket < 0) return;
  if (connection->users == 0) return ShutDown(*connection);
  Detour& detour = detours_[connection->origin];
  if (detour.pool == nullptr || detour.pool.get() == connection->pool)
    detour.pool = support::NewCurlPool();
  detour.retired.push_back(connection);
}

void Connections::Sweep() {
  for (Detour& detour : std::views::values(detours_))
    std::erase_if(detour.retired, [](const Shared& one) { return one->users == 0; });
  std::erase_if(detours_, [](const auto& entry) { return entry.second.retired.empty(); });
}

}  // namespace quern::fetch
