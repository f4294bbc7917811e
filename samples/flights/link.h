// The launcher's connection to the datacenters: its own System, with the router of a client.
//
//   auto link = Link::Open({.cluster = "flights", .global_url = url, .lease = 20s}, airports);
//   (*link)->system().Grain<AirportApi>("ORD").Ask(v1::GetTotals());
//
// Open() blocks until both datacenters are active.

#ifndef QUERN_SAMPLES_FLIGHTS_LINK_H_
#define QUERN_SAMPLES_FLIGHTS_LINK_H_

#include <memory>
#include <string>

#include "flights/airports.h"
#include "quern/runtime/system.h"

namespace flights {

struct LinkOptions {
  std::string cluster;
  std::string global_url;
  quern::Duration lease = {};  // of the nodes
  std::string key_file{};      // empty: connections are not encrypted
  std::string compression = "auto";
  std::string token_file{};  // for the control plane, unless its URL has the token
};

class Link {
 public:
  // Connects to the datacenters. Fails with the codes of datacenter::Client::Connect.
  static quern::StatusOr<std::unique_ptr<Link>> Open(const LinkOptions& options,
                                                     const Airports& airports);

  virtual ~Link() = default;

  virtual quern::System& system() = 0;
};

}  // namespace flights

#endif  // QUERN_SAMPLES_FLIGHTS_LINK_H_
