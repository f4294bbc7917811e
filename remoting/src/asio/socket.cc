#include "quern/remoting/internal/socket.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <net/if.h>
#include <netinet/tcp.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <string_view>
#include <system_error>

#include <absl/strings/ascii.h>

#include "quern/remoting/limits.h"
#include "quern/runtime/internal/cause.h"
#include "quern/support/whole_number.h"

namespace quern::remoting {
namespace {

constexpr mode_t kSocketFileMode = 0600;
// After this time the kernel passes on a connection that has sent nothing (tcp(7)).
constexpr int kDeferAcceptSeconds = 3;

// Asks the kernel for one of the two addresses of a connection.
SocketAddress AddressBy(int (*get_name)(int, sockaddr*, socklen_t*), int fd) {
  SocketAddress address;
  if (get_name(fd, address.get(), &address.bytes) != 0) return {};
  return address;
}

template <typename Family>
Family& As(sockaddr_storage& storage) {
  return reinterpret_cast<Family&>(storage);
}

template <typename Family>
const Family& As(const sockaddr_storage& storage) {
  return reinterpret_cast<const Family&>(storage);
}

// Returns the path of a Unix socket. Sockets that only dial have none.
std::string PathOf(const SocketAddress& address) {
  const auto& socket = As<sockaddr_un>(address.storage);
  constexpr size_t kBefore = offsetof(sockaddr_un, sun_path);
  if (address.bytes <= kBefore) return {};
  return std::string(socket.sun_path, ::strnlen(socket.sun_path, address.bytes - kBefore));
}

// Returns the number of the network interface, or 0 if there is none of that name or number.
uint32_t InterfaceOf(std::string_view zone) {
  if (const auto index = support::WholeNumber<uint32_t>(zone)) return *index;
  return ::if_nametoindex(std::string(zone).c_str());
}

std::string Zone(uint32_t interface) {
  if (interface == 0) return {};
  std::array<char, IF_NAMESIZE> name{};
  const bool named = ::if_indextoname(interface, name.data()) != nullptr;
  return "%" + (named ? std::string(name.data()) : std::to_string(interface));
}

std::string BindErrorText(int error) {
  if (error == EADDRINUSE) {
    return "the port is taken by another process; choose another, or :0 for a free one";
  }
  if (error == EADDRNOTAVAIL) {
    return "this machine has no such address; listen on 0.0.0.0:PORT, and advertise this address "
           "(IPv6: [::]:PORT; a new address is usable after a few seconds)";
  }
  return ErrorText(error);
}

// Sets the options of a listener, which is bound already.
Status ApplySocketOptions(int fd, const SocketOptions& options) {
  const auto refused = [](const char* option) {
    const std::string why = ErrorText(errno);
    return absl::UnavailableError("the kernel refuses sockets." + std::string(option) + " (" + why +
                                  "); leave it at its default");
  };
  if (options.acceptors > 1 && !SetOption(fd, SOL_SOCKET, SO_REUSEPORT, 1)) {
    return refused("acceptors");
  }
  if (options.fast_open && !SetOption(fd, IPPROTO_TCP, TCP_FASTOPEN, limits::kListenBacklog)) {
    return refused("fast_open");
  }
  if (options.defer_accept && !SetOption(fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, kDeferAcceptSeconds)) {
    return refused("defer_accept");
  }
  return absl::OkStatus();
}

// The first socket of a port gets SO_REUSEPORT only after bind(). Otherwise a node would silently
// join the listeners of another node, and get a part of its connections.
enum class Port { kFree, kOfFirstSocket };

StatusOr<Fd> NewListener(const SocketAddress& address, const SocketOptions& options, Port port) {
  StatusOr<Fd> fd = NewSocket(address);
  if (!fd.ok()) return fd.status();
  // SO_REUSEADDR lets a restarted node use its port again while old connections are in TIME_WAIT.
  // On Linux it does not allow two listeners on one port: listen() fails then.
  SetOption(fd->get(), SOL_SOCKET, SO_REUSEADDR, 1);
  if (port == Port::kOfFirstSocket) SetOption(fd->get(), SOL_SOCKET, SO_REUSEPORT, 1);
  // The default of this option depends on the machine (ipv6(7)).
  SetOption(fd->get(), IPPROTO_IPV6, IPV6_V6ONLY, 0);
  const auto failed = [] { return absl::UnavailableError(BindErrorText(errno)); };
  if (::bind(fd->get(), address.get(), address.bytes) != 0) return failed();
  // A connection needs the right to write to the file (unix(7)), and until listen() all are refused.
  if (address.IsUnix() && ::chmod(PathOf(address).c_str(), kSocketFileMode) != 0) return failed();
  const Status set = ApplySocketOptions(fd->get(), options);
  if (!set.ok()) return set;
  if (::listen(fd->get(), limits::kListenBacklog) != 0) return failed();
  return fd;
}

}  // namespace

bool SocketAddress::IsLocal() const {
  if (storage.ss_family == AF_INET)
    return ntohl(As<sockaddr_in>(storage).sin_addr.s_addr) >> 24 == 127;
  if (storage.ss_family != AF_INET6) return IsUnix();
  const in6_addr& host = As<sockaddr_in6>(storage).sin6_addr;
  return IN6_IS_ADDR_LOOPBACK(&host) || (IN6_IS_ADDR_V4MAPPED(&host) && host.s6_addr[12] == 127);
}

bool SocketAddress::IsWildcard() const {
  if (storage.ss_family == AF_INET) return As<sockaddr_in>(storage).sin_addr.s_addr == INADDR_ANY;
  return storage.ss_family == AF_INET6 &&
         IN6_IS_ADDR_UNSPECIFIED(&As<sockaddr_in6>(storage).sin6_addr);
}

uint16_t SocketAddress::port() const {
  if (storage.ss_family == AF_INET) return ntohs(As<sockaddr_in>(storage).sin_port);
  return storage.ss_family == AF_INET6 ? ntohs(As<sockaddr_in6>(storage).sin6_port) : uint16_t{0};
}

void SocketAddress::SetPort(uint16_t port) {
  if (storage.ss_family == AF_INET) {
    As<sockaddr_in>(storage).sin_port = htons(port);
  } else if (storage.ss_family == AF_INET6) {
    As<sockaddr_in6>(storage).sin6_port = htons(port);
  }
}

std::string SocketAddress::ToString() const {
  if (IsUnix()) return "unix:" + PathOf(*this);
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (storage.ss_family == AF_INET) {
    ::inet_ntop(AF_INET, &As<sockaddr_in>(storage).sin_addr, text.data(), text.size());
    return std::string(text.data()) + ":" + std::to_string(port());
  }
  const sockaddr_in6& v6 = As<sockaddr_in6>(storage);
  ::inet_ntop(AF_INET6, &v6.sin6_addr, text.data(), text.size());
  return "[" + std::string(text.data()) + Zone(v6.sin6_scope_id) + "]:" + std::to_string(port());
}

StatusOr<SocketAddress> ToSocketAddress(const Address& address) {
  SocketAddress out;
  if (address.kind == Address::Kind::kUnix) {
    auto& socket = As<sockaddr_un>(out.storage);
    socket.sun_family = AF_UNIX;
    address.host.copy(socket.sun_path, sizeof socket.sun_path - 1);
    out.bytes = sizeof socket;
    return out;
  }
  if (address.kind == Address::Kind::kIpv6) {
    auto& v6 = As<sockaddr_in6>(out.storage);
    const size_t percent = address.host.find('%');
    v6.sin6_family = AF_INET6;
    out.bytes = sizeof v6;
    ::inet_pton(AF_INET6, address.host.substr(0, percent).c_str(), &v6.sin6_addr);
    if (percent != std::string::npos) {
      v6.sin6_scope_id = InterfaceOf(std::string_view(address.host).substr(percent + 1));
      if (v6.sin6_scope_id == 0) {
        return absl::InvalidArgumentError("\"" + address.ToString() +
                                          "\" names a network interface that is not here");
      }
    }
  } else {
    auto& v4 = As<sockaddr_in>(out.storage);
    v4.sin_family = AF_INET;
    out.bytes = sizeof v4;
    const std::string host =
        address.IsLoopback() && address.kind == Address::Kind::kName ? "127.0.0.1" : address.host;
    if (::inet_pton(AF_INET, host.c_str(), &v4.sin_addr) != 1) {
      return absl::InvalidArgumentError("\"" + address.ToString() + "\" has a name, not a number");
    }
  }
  out.SetPort(address.port);
  return out;
}

StatusOr<Fd> NewSocket(const SocketAddress& address) {
  const int fd = ::socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd >= 0) return Fd(fd);
  return ConnectError(errno);
}

StatusOr<Fd> ListenOn(const SocketAddress& address) {
  return NewListener(address, {}, Port::kFree);
}

StatusOr<std::vector<Fd>> ListenOn(const SocketAddress& address, const SocketOptions& options) {
  const SocketOptions used = address.IsUnix() ? SocketOptions() : options;
  std::vector<Fd> fds;
  for (int i = 0; i < used.acceptors; ++i) {
    StatusOr<Fd> fd = i == 0 ? NewListener(address, used, Port::kFree)
                             : NewListener(LocalAddress(fds[0].get()), used, Port::kOfFirstSocket);
    if (!fd.ok()) return fd.status();
    fds.push_back(*std::move(fd));
  }
  return fds;
}

Status PrepareForAdoption(int fd) {
  int type = 0;
  socklen_t bytes = sizeof type;
  ::getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &bytes);
  if (type != SOCK_STREAM || PeerAddressOf(fd).storage.ss_family == AF_UNSPEC) {
    return absl::InvalidArgumentError("descriptor " + std::to_string(fd) +
                                      " is not a connected TCP or Unix stream socket");
  }
  ::fcntl(fd, F_SETFL, ::fcntl(fd, F_GETFL) | O_NONBLOCK);
  ::fcntl(fd, F_SETFD, FD_CLOEXEC);
  return absl::OkStatus();
}

size_t DescriptorsMax() {
  rlimit limit{};
  return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : SIZE_MAX;
}

SocketAddress LocalAddress(int fd) { return AddressBy(::getsockname, fd); }

SocketAddress PeerAddressOf(int fd) { return AddressBy(::getpeername, fd); }

bool IsConnectedToItself(int fd) {
  const SocketAddress local = LocalAddress(fd);
  const SocketAddress peer = PeerAddressOf(fd);
  return local.bytes == peer.bytes && local.ToString() == peer.ToString();
}

void SetNoDelay(int fd) { SetOption(fd, IPPROTO_TCP, TCP_NODELAY, 1); }

bool SetOption(int fd, int level, int name, int value) {
  return ::setsockopt(fd, level, name, &value, sizeof value) == 0;
}

std::string ErrorText(int error) {
  std::string text = std::generic_category().message(error);
  text[0] = absl::ascii_tolower(static_cast<unsigned char>(text[0]));
  return text;
}

Status NeedsKeyError(std::string prefix) {
  return WithCause(absl::FailedPreconditionError(prefix.append(kNeedsKey)),
                   quern::internal::ErrorCause::kNeedsKey);
}

Status ConnectError(int error) {
  switch (error) {
    case ECONNREFUSED:
      return absl::UnavailableError(ErrorText(error));
    case EADDRNOTAVAIL:
    case EAFNOSUPPORT:
    case EAGAIN:
    case EMFILE:
    case ENFILE:
    case ENOBUFS:
      return absl::ResourceExhaustedError(ErrorText(error));
    default:
      return absl::DeadlineExceededError(ErrorText(error));
  }
}

}  // namespace quern::remoting
