#include "discovery/dns_query.h"

// Later versions deprecate the functions of 1.18, which Debian 12 has, and keep them.
#define CARES_NO_DEPRECATED
#include <ares.h>
#include <arpa/inet.h>
#include <arpa/nameser.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

#include "carrier/member_address.h"
#include "discovery/discovery_limits.h"
#include "discovery/sample.h"
#include "discovery/search_list.h"

namespace quern::gossip {
namespace {

constexpr uint16_t kDnsPort = 53;
constexpr int kTries = 4;  // per server; c-ares doubles the wait each time

// Returns the text of an address, or nothing if no member can have it.
std::string UnicastText(const sockaddr& address) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (address.sa_family == AF_INET) {
    const in_addr& ip = reinterpret_cast<const sockaddr_in&>(address).sin_addr;
    const uint32_t first_byte = ntohl(ip.s_addr) >> 24;
    if (first_byte != 0 && first_byte < 224) ::inet_ntop(AF_INET, &ip, text.data(), text.size());
  } else if (address.sa_family == AF_INET6) {
    const in6_addr& ip = reinterpret_cast<const sockaddr_in6&>(address).sin6_addr;
    if (!IN6_IS_ADDR_UNSPECIFIED(&ip) && !IN6_IS_ADDR_MULTICAST(&ip)) {
      ::inet_ntop(AF_INET6, &ip, text.data(), text.size());
    }
  }
  return text.data();
}

// Orders by priority, and within one at random in proportion to the weights (RFC 2782), by the keys
// of Efraimidis and Spirakis, "Weighted random sampling with a reservoir", 2006.
std::vector<DnsRecord> InOrderOfTrial(const ares_srv_reply* replies) {
  std::vector<std::pair<std::pair<uint16_t, double>, DnsRecord>> ranked;
  for (const ares_srv_reply* reply = replies; reply != nullptr; reply = reply->next) {
    const std::string target = reply->host;
    if (reply->port == 0 || target.empty() || target == ".") continue;  // "no such service"
    const double uniform = std::ldexp(static_cast<double>((SystemRandom().Next() >> 11) + 1), -53);
    const double rank = -std::log(uniform) / (reply->weight + 0.01);
    ranked.push_back({{reply->priority, rank}, {target + ".", reply->port}});
  }
  std::ranges::sort(ranked, {}, [](const auto& entry) { return entry.first; });
  std::vector<DnsRecord> records;
  for (auto& [rank, record] : ranked) records.push_back(std::move(record));
  return records;
}

// c-ares tries the next server after SERVFAIL or REFUSED, and reports ARES_ECONNREFUSED after the last.
bool IsServerFailure(int status) {
  return status == ARES_ESERVFAIL || status == ARES_EREFUSED || status == ARES_ECONNREFUSED;
}

}  // namespace

DnsQuery::DnsQuery(const DnsOptions& options, Resolver::Query query, std::string name)
    : options_(options), query_(query), name_(std::move(name)) {
  if (const int status = Open(); status != ARES_SUCCESS) {
    Fail(status);
  } else {
    Ask(name_);
    Continue();
  }
}

DnsQuery::~DnsQuery() {
  if (channel_ != nullptr) ares_destroy(channel_);
}

int DnsQuery::Open() {
  static const int library = ares_library_init(ARES_LIB_INIT_ALL);
  if (library != ARES_SUCCESS) return library;
  // Each name of a search begins at the first server, even if that is dead (c-ares 1.18, ares_send.c).
  const auto first_wait = std::chrono::ceil<std::chrono::milliseconds>(options_.timeout / 10);
  ares_options settings{};
  settings.timeout = static_cast<int>(std::min<int64_t>(first_wait.count(), 60'000));
  settings.tries = kTries;
  const int status = ares_init_options(&channel_, &settings, ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES);
  if (status != ARES_SUCCESS || options_.name_servers.empty()) return status;
  std::string servers;
  for (const std::string& text : options_.name_servers) {
    const StatusOr<MemberAddress> server = MemberAddress::Parse(text, kDnsPort);
    if (!server.ok()) return ARES_EBADSTR;
    servers.append(servers.empty() ? "" : ",").append(server->place.HostAndPort());
  }
  return ares_set_servers_ports_csv(channel_, servers.c_str());
}

void DnsQuery::Ask(std::string name) {
  asked_ = std::move(name);
  if (query_ == Resolver::Query::kServices) {
    const auto done = [](void* self, int result, int, unsigned char* message, int bytes) {
      static_cast<DnsQuery*>(self)->OnServices(result, message, bytes);
    };
    return ares_search(channel_, asked_.c_str(), ns_c_in, ns_t_srv, done, this);
  }
  families_ = {AF_INET6, AF_INET};
  if (options_.prefer_ipv6) std::ranges::reverse(families_);
  AskForAddresses(AF_UNSPEC);
}

void DnsQuery::AskForAddresses(int family) {
  const ares_addrinfo_callback both = [](void* self, int status, int, ares_addrinfo* info) {
    static_cast<DnsQuery*>(self)->OnAddresses(status, info);
    if (info != nullptr) ares_freeaddrinfo(info);
  };
  // The failure of one family says nothing about the other.
  const ares_addrinfo_callback one = [](void* self, int status, int, ares_addrinfo* info) {
    if (status == ARES_SUCCESS) static_cast<DnsQuery*>(self)->TakeAddresses(*info);
    if (info != nullptr) ares_freeaddrinfo(info);
  };
  ares_addrinfo_hints hints{};
  hints.ai_flags = ARES_AI_NOSORT;  // sorting connects a socket to each address
  hints.ai_family = family;
  ares_getaddrinfo(channel_, asked_.c_str(), nullptr, &hints, family == AF_UNSPEC ? both : one,
                   this);
  // The pause is longer than the wait for one server, and both families fit into the timeout.
  next_family_at_ =
      families_.empty() ? kNever : TimeAfter(SystemClock().Now(), options_.timeout / 4);
}

void DnsQuery::AskForNextFamily() {
  const int family = families_.back();
  families_.pop_back();
  AskForAddresses(family);
}

int DnsQuery::AppendSockets(std::vector<pollfd>* sockets) const {
  if (result_.has_value()) return 0;
  std::array<ares_socket_t, ARES_GETSOCK_MAXNUM> fds{};
  const auto bits = static_cast<uint32_t>(ares_getsock(channel_, fds.data(), fds.size()));
  for (size_t i = 0; i < fds.size(); ++i) {
    const int events = (((bits >> i) & 1) != 0 ? POLLIN : 0) |
                       (((bits >> (i + ARES_GETSOCK_MAXNUM)) & 1) != 0 ? POLLOUT : 0);
    if (events != 0) sockets->push_back({fds[i], static_cast<int16_t>(events), 0});
  }
  timeval longest{.tv_sec = 1, .tv_usec = 0};
  timeval storage{};
  const timeval* const wait = ares_timeout(channel_, &longest, &storage);
  Duration due = std::chrono::seconds(wait->tv_sec) + std::chrono::microseconds(wait->tv_usec);
  if (next_family_at_ != kNever) {
    due = std::clamp<Duration>(next_family_at_ - SystemClock().Now(), Duration::zero(), due);
  }
  return static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(due).count());
}

void DnsQuery::Process(std::span<const pollfd> sockets) {
  if (result_.has_value()) return;
  for (const pollfd& each : sockets) {
    const bool readable = (each.revents & (POLLIN | POLLERR | POLLHUP)) != 0;
    const bool writable = (each.revents & POLLOUT) != 0;
    ares_process_fd(channel_, readable ? each.fd : ARES_SOCKET_BAD,
                    writable ? each.fd : ARES_SOCKET_BAD);
  }
  ares_process_fd(channel_, ARES_SOCKET_BAD, ARES_SOCKET_BAD);
  Continue();
  if (!result_.has_value() && SystemClock().Now() >= next_family_at_) AskForNextFamily();
}

void DnsQuery::OnAddresses(int status, const ares_addrinfo* info) {
  if (status == ARES_SUCCESS) TakeAddresses(*info);
  failure_ = status == ARES_SUCCESS ? ARES_ENODATA : status;  // a result takes precedence
}

void DnsQuery::TakeAddresses(const ares_addrinfo& info) {
  if (result_.has_value()) return;
  DnsAnswer answer{.records = {}, .ttl = Duration::max()};
  for (const ares_addrinfo_cname* alias = info.cnames; alias != nullptr; alias = alias->next) {
    answer.ttl = std::min<Duration>(answer.ttl, std::chrono::seconds(alias->ttl));
  }
  for (const ares_addrinfo_node* node = info.nodes; node != nullptr; node = node->ai_next) {
    std::string text = UnicastText(*node->ai_addr);
    if (text.empty()) continue;
    answer.records.push_back({.host = std::move(text)});
    answer.ttl = std::min<Duration>(answer.ttl, std::chrono::seconds(node->ai_ttl));
  }
  if (answer.records.empty()) return;
  if (answer.records.size() > limits::kDnsRecordsMax) {
    answer.omitted = answer.records.size() - limits::kDnsRecordsMax;
    KeepSample(limits::kDnsRecordsMax, SystemRandom(), &answer.records);
  }
  std::ranges::stable_partition(answer.records, [this](const DnsRecord& record) {
    return (record.host.find(':') != std::string::npos) == options_.prefer_ipv6;
  });
  result_ = std::move(answer);
}

void DnsQuery::OnServices(int status, const unsigned char* message, int bytes) {
  ares_srv_reply* replies = nullptr;
  if (status == ARES_SUCCESS) status = ares_parse_srv_reply(message, bytes, &replies);
  failure_ = status == ARES_SUCCESS ? ARES_ENODATA : status;  // a result takes precedence
  if (status != ARES_SUCCESS) return;
  DnsAnswer answer{.records = InOrderOfTrial(replies), .ttl = limits::kServiceTtl};
  ares_free_data(replies);
  if (answer.records.empty()) return;
  if (answer.records.size() > limits::kDnsRecordsMax) {
    answer.omitted = answer.records.size() - limits::kDnsRecordsMax;
    answer.records.resize(limits::kDnsRecordsMax);
  }
  result_ = std::move(answer);
}

void DnsQuery::Continue() {
  while (!result_.has_value() && failure_.has_value()) {
    const int status = *std::exchange(failure_, std::nullopt);
    server_failed_ |= IsServerFailure(status);
    if (!left_.has_value() && (server_failed_ || status == ARES_EBADNAME)) {
      left_ = SearchList::OfThisMachine().FullNames(name_);
      std::ranges::reverse(*left_);
    }
    if (!left_.has_value() || left_->empty()) return Fail(server_failed_ ? ARES_ESERVFAIL : status);
    std::string next = std::move(left_->back());
    left_->pop_back();
    Ask(std::move(next));
  }
}

void DnsQuery::Fail(int status) {
  const std::string failed = "cannot look up " + name_ + ": ";
  // c-ares repeats a truncated answer over TCP, and reports that failure like any other.
  const char* const needs_tcp = ". An answer above 512 bytes (30 addresses) needs TCP port 53";
  if (status == ARES_ENOTFOUND || status == ARES_ENODATA) {
    result_ = absl::NotFoundError(failed + "the name has no usable record");
  } else if (status == ARES_ETIMEOUT) {
    result_ = absl::DeadlineExceededError(failed + "no name server answers" + needs_tcp);
  } else if (status == ARES_ESERVFAIL) {
    result_ = absl::UnavailableError(
        failed +
        "the name servers are not running, or answer with an error (SERVFAIL, REFUSED) for "
        "it or for a domain of the search list" +
        needs_tcp);
  } else {
    result_ = absl::UnavailableError(failed + ares_strerror(status));
  }
}

}  // namespace quern::gossip
