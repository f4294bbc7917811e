// One lookup with c-ares. It has a channel of its own, so it sees the present /etc/resolv.conf, has a
// new source port, and is cancelled by its destructor.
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
  void OnAddresses(int status, const ares_addrinfo* info);
  void OnServices(int status, const unsigned char* message, int bytes);
  void Fail(int status);

  const DnsOptions& options_;
  const std::string name_;
  ares_channeldata* channel_ = nullptr;
  std::optional<StatusOr<DnsAnswer>> result_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_DISCOVERY_DNS_QUERY_H_
