#include "process/same_machine.h"

#include <array>
#include <memory>
#include <string>

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>

#include "quern/remoting/internal/address.h"

namespace quern::cluster {
namespace {

using remoting::Address;

// Returns an empty string for other families than IPv4 and IPv6.
std::string NumericHostOf(const sockaddr& address) {
  const void* bytes = nullptr;
  if (address.sa_family == AF_INET) bytes = &reinterpret_cast<const sockaddr_in&>(address).sin_addr;
  if (address.sa_family == AF_INET6) {
    bytes = &reinterpret_cast<const sockaddr_in6&>(address).sin6_addr;
  }
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (bytes != nullptr) inet_ntop(address.sa_family, bytes, text.data(), text.size());
  return text.data();
}

// The loopback interface does not count, because many machines may have the same address there.
bool IsOfAnInterface(const std::string& host) {
  ifaddrs* list = nullptr;
  if (getifaddrs(&list) != 0) return false;
  const std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> owned(list, &freeifaddrs);
  for (const ifaddrs* entry = list; entry != nullptr; entry = entry->ifa_next) {
    if (entry->ifa_addr == nullptr || (entry->ifa_flags & IFF_LOOPBACK) != 0) continue;
    if (NumericHostOf(*entry->ifa_addr) == host) return true;
  }
  return false;
}

bool LeadsToThisMachine(const std::string& text) {
  const StatusOr<Address> address = Address::Parse(text);
  if (!address.ok()) return false;
  if (address->kind == Address::Kind::kUnix || address->IsLoopback()) return true;
  return address->kind != Address::Kind::kName && IsOfAnInterface(address->host);
}

}  // namespace

bool SeemsToBeOnThisMachine(const Member& member, const ProcessIdentity& own,
                            std::string_view own_address) {
  if (!member.host_name.empty() && member.host_name != own.host_name) return false;
  return member.address == own_address || LeadsToThisMachine(member.address);
}

bool HasExitedOnThisMachine(const Member& member, const ProcessIdentity& own,
                            std::string_view own_address) {
  return ProcessIsGone(member, own) && SeemsToBeOnThisMachine(member, own, own_address);
}

}  // namespace quern::cluster
