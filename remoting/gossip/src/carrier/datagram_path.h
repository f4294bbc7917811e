// The UDP socket of a carrier: seals what it sends with the current keys, and opens, counts or drops
// what arrives.
//
// Executor only. No callback runs inside a method, or after Stop().

#ifndef QUERN_GOSSIP_SRC_CARRIER_DATAGRAM_PATH_H_
#define QUERN_GOSSIP_SRC_CARRIER_DATAGRAM_PATH_H_

#include <memory>
#include <optional>
#include <string>

#include <absl/container/flat_hash_map.h>

#include "carrier/packet_sink.h"
#include "carrier/problem_log.h"
#include "quern/remoting/datagram_transport.h"
#include "seal/key_files.h"
#include "seal/sealer.h"

namespace quern::gossip {

class DatagramPath final : private remoting::DatagramEvents {
 public:
  struct Parts {
    const Clock& clock;
    PacketSink& sink;
    ProblemLog& problems;
  };

  DatagramPath(const Parts& parts, Sealer::Options options)
      : parts_(parts), suite_(options.suite), sealer_(std::move(options)) {}

  // Reads the keys, unless `key_file` is empty, and binds the socket. Fails as
  // DatagramTransport::Bind(), or because there is no usable key.
  Status Start(remoting::DatagramTransport& transport, const std::string& address,
               const std::string& key_file);

  // Sends a packet to `address`, an IP address of `to`. Returns false if no datagram can carry it
  // there, and true if it was sent or lost.
  bool Send(const std::string& address, const Peer& to, Channel channel, std::string_view bytes);

  void Stop() { socket_.reset(); }

  // Sets the counters of datagrams.
  void FillIn(TransportStats* stats) const;

 private:
  void OnDatagram(const std::string& from, std::string_view bytes) override;
  void OnRefused(const std::string& to) override;

  Status ReadKeys();
  void FollowKeys();

  const Parts parts_;
  const CipherSuite suite_;
  Sealer sealer_;
  std::optional<WatchedKeyFile> key_file_;
  Time keys_read_at_{};
  std::unique_ptr<remoting::DatagramSocket> socket_;
  // The last recipient at each address. A full table replaces the older one.
  absl::flat_hash_map<std::string, Peer> recipients_;
  absl::flat_hash_map<std::string, Peer> older_recipients_;
  uint64_t sent_ = 0;
  uint64_t bytes_sent_ = 0;
  uint64_t received_ = 0;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_CARRIER_DATAGRAM_PATH_H_
