#include "quern/gossip/transport_options.h"

#include <algorithm>

#include "carrier/carrier_limits.h"
#include "carrier/member_address.h"
#include "seal/crypto.h"
#include "seal/seal_limits.h"

namespace quern::gossip {
namespace {

Status Invalid(std::string_view option, std::string_view why) {
  return absl::InvalidArgumentError(std::string(option) + " " + std::string(why));
}

Status CheckAddresses(const TransportOptions& options) {
  const StatusOr<MemberAddress> listen = MemberAddress::Parse(options.listen, 0);
  if (!listen.ok()) return Invalid("listen:", std::string(listen.status().message()));
  if (listen->is_service) return Invalid("listen", "cannot be an SRV name; set it as advertise");
  for (const std::string& text : options.name_servers) {
    const StatusOr<MemberAddress> server = MemberAddress::Parse(text, 0);
    if (!server.ok() || server->NeedsLookup() || !server->TakesDatagrams()) {
      return Invalid("name_servers", "has \"" + text + "\"; write IP or IP:PORT");
    }
  }
  if (options.advertise.empty()) return absl::OkStatus();
  const StatusOr<MemberAddress> advertise = MemberAddress::Parse(options.advertise, 0);
  if (!advertise.ok()) return Invalid("advertise:", std::string(advertise.status().message()));
  if (advertise->place.IsWildcard()) {
    return Invalid("advertise", "is " + options.advertise +
                                    ", which no member can dial; leave it empty, or set an address "
                                    "of this machine");
  }
  return absl::OkStatus();
}

Status CheckPassphrases(const TransportOptions& options) {
  if (options.passphrases.empty()) return absl::OkStatus();
  if (!options.security.key_file.empty() || options.security.insecure) {
    return Invalid("passphrases", "contradict key_file and insecure: use one of the three");
  }
  const auto is_short = [](const std::string& text) {
    return text.size() < limits::kPassphraseBytesMin;
  };
  if (options.passphrases.size() > limits::kPassphrasesMax ||
      std::ranges::any_of(options.passphrases, is_short)) {
    return Invalid("passphrases", "must be at most " + std::to_string(limits::kPassphrasesMax) +
                                      ", each of at least " +
                                      std::to_string(limits::kPassphraseBytesMin) + " bytes");
  }
  return absl::OkStatus();
}

}  // namespace

Status TransportOptions::Validate() const {
  if (datagram_bytes_max < limits::kDatagramOptionMin ||
      datagram_bytes_max > limits::kDatagramOptionMax) {
    return Invalid("datagram_bytes_max", "is " + std::to_string(datagram_bytes_max) +
                                             "; set it to a number from " +
                                             std::to_string(limits::kDatagramOptionMin) + " to " +
                                             std::to_string(limits::kDatagramOptionMax));
  }
  if (!IsSuite(static_cast<uint8_t>(cipher))) return Invalid("cipher", "is none of CipherSuite");
  if (clock_skew_max < std::chrono::seconds(2)) {
    return Invalid("clock_skew_max", "must be at least 2 s");
  }
  if (connect_timeout <= Duration::zero()) return Invalid("connect_timeout", "must be above 0");
  if (idle_timeout <= Duration::zero()) return Invalid("idle_timeout", "must be above 0");
  Status status = CheckAddresses(*this);
  status.Update(CheckPassphrases(*this));
  status.Update(security.Validate());
  status.Update(wire.Validate());
  return status;
}

}  // namespace quern::gossip
