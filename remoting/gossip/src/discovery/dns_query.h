// One lookup with c-ares. It has a channel of its own, so it sees the present /etc/resolv.conf, has a
// new source port, and is cancelled by its destructor.
//
// c-ares reports addresses only when the questions for A and AAAA have both ended, and some name
// servers and firewalls drop one of the two (RFC 4074, 4.1). So a lookup that stays unanswered also
// asks for the preferred family alone, later for the other one, and takes the first addresses. It
// does not begin that way, because the two families could then come from different search domains,
// or one from /etc/hosts and the other from DNS.
//
// c-ares 1.18 ends its search at a domain whose server fails, and at the domain "." that
// systemd-resolved writes. The C library continues. So after such an end, the lookup asks for each
// full name by itself.
//
// It has one owner, which waits for its sockets.

#ifndef QUERN_GOSSIP_SRC_DISCOVERY_DNS_QUERY_H_
#define QUERN_GOSSIP_SRC_DISCOVERY_DNS_QUERY_H_

#include <poll.h>

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "discovery/dns_resolver.h"

struct ares_addrinfo;
struct ares_channeldata;

namespace quern::gossip {

class DnsQuery {
 public:
  // Starts the lookup. `options` must outlive this object.
  DnsQuery(const DnsOptions& options, Resolver::Query query, std::string name);
  ~DnsQuery();
  DnsQuery(const DnsQuery&) = delete;
  DnsQuery& operator=(const DnsQuery&) = delete;

  // Appends the sockets to wait for, and returns the milliseconds until Process() is due anyway.
  int AppendSockets(std::vector<pollfd>* sockets) const;

  // Handles the events of those sockets, and timeouts.
  void Process(std::span<const pollfd> sockets);

  // Has a value when the lookup has ended.
  std::optional<StatusOr<DnsAnswer>>& result() { return result_; }

 private:
  int Open();
  void Ask(std::string name);
  void AskForAddresses(int family);
  void AskForNextFamily();
  void OnAddresses(int status, const ares_addrinfo* info);
  // Makes the addresses the result, unless none is usable.
  void TakeAddresses(const ares_addrinfo& info);
  void OnServices(int status, const unsigned char* message, int bytes);
  // After a failure, asks for the next full name or makes the failure the result. It must not run
  // inside a callback, which c-ares also calls while the channel is destroyed.
  void Continue();
  void Fail(int status);

  const DnsOptions& options_;
  const Resolver::Query query_;
  const std::string name_;
  std::string asked_;                             // `name_`, or one of its full names
  std::optional<int> failure_;                    // of `asked_`, until Continue()
  std::optional<std::vector<std::string>> left_;  // full names; the last one is next
  bool server_failed_ = false;
  ares_channeldata* channel_ = nullptr;
  std::vector<int> families_;  // that have not been asked for alone; the last one is next
  Time next_family_at_ = kNever;
  std::optional<StatusOr<DnsAnswer>> result_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_DISCOVERY_DNS_QUERY_H_
