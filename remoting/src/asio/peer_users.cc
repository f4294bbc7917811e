#include "quern/remoting/internal/peer_users.h"

#include <netinet/tcp.h>
#include <unistd.h>

#include <array>
#include <cstring>
#include <fstream>
#include <locale>
#include <sstream>
#include <string>

#include <absl/strings/str_cat.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>

namespace quern::remoting {
namespace {

// One end of a TCP connection. An IPv4 address is in the first word, also that of an IPv6 socket.
struct TcpEnd {
  bool is_ipv6 = false;
  std::array<uint32_t, 4> host = {};
  uint16_t port = 0;
};

TcpEnd TcpEndOf(const SocketAddress& address) {
  TcpEnd end{.port = address.port()};
  const in6_addr& six = reinterpret_cast<const sockaddr_in6&>(address.storage).sin6_addr;
  if (address.storage.ss_family == AF_INET) {
    end.host[0] = reinterpret_cast<const sockaddr_in&>(address.storage).sin_addr.s_addr;
  } else if (IN6_IS_ADDR_V4MAPPED(&six)) {
    end.host[0] = six.s6_addr32[3];
  } else {
    end.is_ipv6 = true;
    std::memcpy(end.host.data(), &six, sizeof six);
  }
  return end;
}

// Looks one socket up by sock_diag(7). The kernel answers within send(). Returns false without a result.
bool AskSockDiag(int netlink, const TcpEnd& local, const TcpEnd& remote, inet_diag_msg& found) {
  struct {
    nlmsghdr header;
    inet_diag_req_v2 body;
  } request{};
  request.header.nlmsg_len = sizeof request;
  request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.header.nlmsg_flags = NLM_F_REQUEST;
  request.body.sdiag_family = local.is_ipv6 ? AF_INET6 : AF_INET;
  request.body.sdiag_protocol = IPPROTO_TCP;
  inet_diag_sockid& id = request.body.id;
  id.idiag_sport = htons(local.port);
  id.idiag_dport = htons(remote.port);
  std::memcpy(id.idiag_src, local.host.data(), sizeof id.idiag_src);
  std::memcpy(id.idiag_dst, remote.host.data(), sizeof id.idiag_dst);
  id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
  struct {
    nlmsghdr header;
    inet_diag_msg body;
  } answer{};
  if (::send(netlink, &request, sizeof request, 0) < 0 ||
      ::recv(netlink, &answer, sizeof answer, MSG_DONTWAIT) < 0) {
    return false;
  }
  found = answer.body;
  return answer.header.nlmsg_type == SOCK_DIAG_BY_FAMILY;
}

// Returns an end as /proc/net/tcp shows it, or as /proc/net/tcp6 does (proc_net_tcp in the kernel's manual).
std::string InProcTable(TcpEnd end, bool is_tcp6) {
  if (is_tcp6 && !end.is_ipv6) end.host = {0, 0, htonl(0xffff), end.host[0]};
  std::string text;
  for (size_t i = 0; i < (is_tcp6 ? end.host.size() : 1); ++i)
    absl::StrAppend(&text, absl::Hex(end.host[i], absl::kZeroPad8));
  return absl::StrCat(text, ":", absl::Hex(end.port, absl::kZeroPad4));
}

// Reads the tables of all sockets. That is slower, but works in sandboxes that forbid netlink.
std::optional<uid_t> OwnerInProc(const TcpEnd& local, const TcpEnd& remote) {
  for (const bool is_tcp6 : {false, true}) {
    if (local.is_ipv6 && !is_tcp6) continue;
    const std::string own = InProcTable(local, is_tcp6);
    const std::string any = std::string(own.find(':'), '0') + own.substr(own.find(':'));
    const std::string other = InProcTable(remote, is_tcp6);
    std::ifstream table(is_tcp6 ? "/proc/self/net/tcp6" : "/proc/self/net/tcp");
    for (std::string line; std::getline(table, line);) {
      std::istringstream row(line);
      row.imbue(std::locale::classic());
      std::string from, to, skipped;
      unsigned state = 0;
      uid_t user = 0;
      uint64_t inode = 0;
      row >> skipped >> from >> to >> std::hex >> state >> std::dec >> skipped >> skipped >>
          skipped >> user >> skipped >> inode;
      const auto is = [](const std::string& a, const std::string& b) {
        return ::strcasecmp(a.c_str(), b.c_str()) == 0;
      };
      const bool matches = remote.port == 0
                               ? state == TCP_LISTEN && (is(from, own) || is(from, any))
                               : is(from, own) && is(to, other);
      if (matches && inode != 0) return user;
    }
  }
  return std::nullopt;
}

std::optional<uid_t> UserOfUnixPeer(int fd) {
  ucred peer{};
  socklen_t bytes = sizeof peer;
  if (::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &bytes) != 0) return std::nullopt;
  return peer.uid;
}

}  // namespace

PeerUsers::PeerUsers()
    : netlink_(::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG)) {}

std::optional<uid_t> PeerUsers::OfClient(int fd) {
  const SocketAddress own = LocalAddress(fd);
  if (own.IsUnix()) return UserOfUnixPeer(fd);
  const SocketAddress peer = PeerAddressOf(fd);
  return peer.IsLocal() ? OwnerOf(peer, own) : std::nullopt;
}

// A connection has no owner until the server has accepted it, so its listener is asked then.
std::optional<uid_t> PeerUsers::OfServer(int fd) {
  if (const std::optional<uid_t> user = OfClient(fd)) return user;
  const SocketAddress peer = PeerAddressOf(fd);
  if (peer.IsUnix() || !peer.IsLocal()) return std::nullopt;
  SocketAddress any_port = LocalAddress(fd);
  any_port.SetPort(0);
  return OwnerOf(peer, any_port);
}

// A remote port of 0 stands for a listener, which the kernel also returns if the connection is gone. A socket
// that no process has open has the inode 0, and may show root as its user (net/ipv4/inet_diag.c).
std::optional<uid_t> PeerUsers::OwnerOf(const SocketAddress& local, const SocketAddress& remote) {
  const absl::MutexLock lock(&mutex_);
  inet_diag_msg found{};
  if (!AskSockDiag(netlink_.get(), TcpEndOf(local), TcpEndOf(remote), found))
    return OwnerInProc(TcpEndOf(local), TcpEndOf(remote));
  if (found.idiag_inode == 0 || (found.idiag_state == TCP_LISTEN) != (remote.port() == 0))
    return std::nullopt;
  return found.idiag_uid;
}

bool IsOwnUserOrRoot(std::optional<uid_t> user) { return user == ::geteuid() || user == uid_t{0}; }

}  // namespace quern::remoting
