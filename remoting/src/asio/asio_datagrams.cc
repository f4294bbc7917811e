#include "asio/asio_datagrams.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <utility>

#include <linux/errqueue.h>

#include "quern/remoting/internal/socket.h"

namespace quern::remoting {
namespace {

using boost::system::error_code;

constexpr int kTurnDatagrams = 64;     // then the other work of the loop has its turn
constexpr int kBufferBytes = 2 << 20;  // the kernel grants at most net.core.rmem_max or wmem_max
constexpr int kSendAttempts = 3;

StatusOr<SocketAddress> PlaceOf(const std::string& text) {
  const StatusOr<Address> address = Address::Parse(text);
  if (!address.ok()) return address.status();
  if (address->kind == Address::Kind::kUnix || address->scheme != Address::Scheme::kNone) {
    return absl::InvalidArgumentError("\"" + text + "\" is not of the form IP:PORT");
  }
  return ToSocketAddress(*address);
}

// Returns the text of an address. IPv4 peers of an IPv6 socket get their usual form.
std::string TextOf(const SocketAddress& address) {
  const auto& six = reinterpret_cast<const sockaddr_in6&>(address.storage);
  if (six.sin6_family != AF_INET6 || !IN6_IS_ADDR_V4MAPPED(&six.sin6_addr)) {
    return address.ToString();
  }
  SocketAddress plain{.bytes = sizeof(sockaddr_in)};
  auto& four = reinterpret_cast<sockaddr_in&>(plain.storage);
  four.sin_family = AF_INET;
  four.sin_port = six.sin6_port;
  std::memcpy(&four.sin_addr, &six.sin6_addr.s6_addr[12], sizeof four.sin_addr);
  return plain.ToString();
}

Status SendError(int error, const std::string& to) {
  const std::string text = "cannot send a datagram to " + to + ": " + ErrorText(error);
  if (error == EAGAIN || error == ENOBUFS) return absl::ResourceExhaustedError(text);
  if (error == EMSGSIZE) return absl::OutOfRangeError(text);
  if (error == EAFNOSUPPORT || error == EINVAL) return absl::InvalidArgumentError(text);
  return absl::UnavailableError(text);
}

// Returns true if an entry of the error queue says that the port is closed (ip(7), IP_RECVERR).
bool IsRefusal(msghdr& message) {
  for (cmsghdr* part = CMSG_FIRSTHDR(&message); part != nullptr;
       part = CMSG_NXTHDR(&message, part)) {
    const bool is_error = (part->cmsg_level == IPPROTO_IP && part->cmsg_type == IP_RECVERR) ||
                          (part->cmsg_level == IPPROTO_IPV6 && part->cmsg_type == IPV6_RECVERR);
    if (!is_error) continue;
    sock_extended_err error{};
    std::memcpy(&error, CMSG_DATA(part), sizeof error);
    return error.ee_errno == ECONNREFUSED;
  }
  return false;
}

// The receiving side of a socket. It exists as long as a wait or a closure refers to it.
class DatagramReader : public std::enable_shared_from_this<DatagramReader> {
 public:
  DatagramReader(EventLoop& loop, DatagramEvents* events)
      : loop_(loop), descriptor_(loop.io()), events_(events) {}

  bool Open(Fd fd) {
    error_code error;
    descriptor_.assign(fd.get(), error);
    if (error) return false;
    fd.release();
    Await();
    return true;
  }

  void Close() {
    error_code ignored;
    descriptor_.close(ignored);
  }

  int fd() { return descriptor_.native_handle(); }

 private:
  void Await() {
    if (!descriptor_.is_open()) return;
    descriptor_.async_wait(Descriptor::wait_read, [self = shared_from_this()](const error_code&) {
      self->loop_.NoteAwake();
      self->ReadDatagrams();
      self->ReadErrors();
      self->loop_.PostFor(self, [reader = self.get()] { reader->Await(); });
    });
  }

  void ReadDatagrams() {
    const std::span<char> buffer = loop_.read_buffer();
    for (int i = 0; i < kTurnDatagrams && descriptor_.is_open(); ++i) {
      SocketAddress from;
      const ssize_t got =
          ::recvfrom(fd(), buffer.data(), buffer.size(), 0, from.get(), &from.bytes);
      if (got < 0 && errno == EAGAIN) return;
      if (got >= 0) events_->OnDatagram(TextOf(from), {buffer.data(), static_cast<size_t>(got)});
    }
  }

  void ReadErrors() {
    for (int i = 0; i < kTurnDatagrams && descriptor_.is_open(); ++i) {
      SocketAddress to;
      alignas(cmsghdr) std::array<char, 256> control;
      msghdr message{};
      message.msg_name = to.get();
      message.msg_namelen = to.bytes;
      message.msg_control = control.data();
      message.msg_controllen = control.size();
      if (::recvmsg(fd(), &message, MSG_ERRQUEUE) < 0) return;
      to.bytes = message.msg_namelen;
      if (IsRefusal(message)) events_->OnRefused(TextOf(to));
    }
  }

  EventLoop& loop_;
  Descriptor descriptor_;
  DatagramEvents* const events_;
};

class UdpSocket final : public DatagramSocket {
 public:
  UdpSocket(std::shared_ptr<DatagramReader> reader, bool beyond_loopback)
      : reader_(std::move(reader)), beyond_loopback_(beyond_loopback) {}
  ~UdpSocket() override { reader_->Close(); }

  std::string bound_address() const override { return LocalAddress(reader_->fd()).ToString(); }

  Status Send(const std::string& to, std::string_view bytes) override {
    const StatusOr<SocketAddress> place = PlaceOf(to);
    if (!place.ok()) return place.status();
    if (!beyond_loopback_ && !place->IsLocal()) {
      return NeedsKeyError("cannot send a datagram to " + to + ": ");
    }
    // A call also fails once for each ICMP error that an earlier datagram to any address has caused.
    for (int attempt = 1;; ++attempt) {
      if (::sendto(reader_->fd(), bytes.data(), bytes.size(), 0, place->get(), place->bytes) >= 0) {
        return absl::OkStatus();
      }
      if (errno == EAGAIN || attempt == kSendAttempts) return SendError(errno, to);
    }
  }

 private:
  const std::shared_ptr<DatagramReader> reader_;
  const bool beyond_loopback_;
};

}  // namespace

StatusOr<std::unique_ptr<DatagramSocket>> AsioDatagrams::Bind(const Options& options,
                                                              DatagramEvents* events) {
  const StatusOr<SocketAddress> place = PlaceOf(options.address);
  if (!place.ok()) return place.status();
  const std::string failed = "cannot bind UDP to " + options.address + ": ";
  if (!beyond_loopback_ && !place->IsLocal()) return NeedsKeyError(failed);
  Fd fd(::socket(place->storage.ss_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!fd.valid()) return absl::ResourceExhaustedError(failed + ErrorText(errno));
  SetOption(fd.get(), SOL_SOCKET, SO_REUSEADDR, options.shared ? 1 : 0);
  SetOption(fd.get(), SOL_SOCKET, SO_BROADCAST, options.broadcast ? 1 : 0);
  SetOption(fd.get(), SOL_SOCKET, SO_RCVBUF, kBufferBytes);
  // Datagrams to a dead neighbour stay in this buffer, up to unres_qlen_bytes for each (arp(7)).
  SetOption(fd.get(), SOL_SOCKET, SO_SNDBUF, kBufferBytes);
  SetOption(fd.get(), IPPROTO_IP, IP_RECVERR, 1);
  SetOption(fd.get(), IPPROTO_IPV6, IPV6_RECVERR, 1);
  SetOption(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, 0);
  if (::bind(fd.get(), place->get(), place->bytes) != 0) {
    if (errno != EADDRINUSE) return absl::UnavailableError(failed + ErrorText(errno));
    return absl::UnavailableError(
        failed + "the port is taken by another process; choose another, " +
        (options.shared ? "the same for all members" : "or :0 for a free one"));
  }
  auto reader = std::make_shared<DatagramReader>(loop_, events);
  if (!reader->Open(std::move(fd))) {
    return absl::ResourceExhaustedError(failed + "the event loop takes no more descriptors");
  }
  return std::make_unique<UdpSocket>(std::move(reader), beyond_loopback_);
}

}  // namespace quern::remoting
