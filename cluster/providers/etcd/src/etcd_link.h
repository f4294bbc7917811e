// Keeps one usable connection to a cluster of etcd. It dials the endpoints in turn, logs in, and
// tests the endpoint with a linearizable read, which only a member with a quorum can answer. That
// read also shows whether etcd has lost writes (EtcdHistory). It is repeated while the connection
// lasts, and as soon as answers are missing. Pings of HTTP/2 would not do: a member without a quorum
// answers them, and etcd drops clients that send more than one in five seconds.
//
// I/O thread only, except for losses().

#ifndef QUERN_CLUSTER_SRC_ETCD_LINK_H_
#define QUERN_CLUSTER_SRC_ETCD_LINK_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "etcd_error.h"
#include "etcd_history.h"
#include "etcd_url.h"
#include "grpc_connection.h"
#include "quern/cluster/etcd_control_plane.h"

namespace quern::cluster {

inline constexpr std::string_view kEtcdRange = "/etcdserverpb.KV/Range";
inline constexpr std::string_view kEtcdTxn = "/etcdserverpb.KV/Txn";

// Returns the pause after `failures` failures in a row: exponential backoff with jitter.
Duration EtcdPause(int failures);

class EtcdLink {
 public:
  struct Options {
    EtcdUrl url;
    EtcdSecurity security;
    std::string root;  // all keys begin with it
    Duration endpoint_timeout;
    Logger* logger;
    std::function<void()> on_ready;
    std::function<void()> on_all_failed;  // each endpoint has been tried once more, in vain
  };
  using OnAnswer = std::function<void(const GrpcEnd& end, std::string response)>;

  EtcdLink(remoting::AsioIo& io, Options options);

  void Open();
  // Ends all calls. The link makes no further callback.
  void Close();

  // Calls may only be started while the link is ready. Each has ended before the link is ready on
  // another connection, so its id stays unambiguous. The link itself reacts to errors that ask for
  // another endpoint or another token, before the call learns of them.
  bool ready() const { return ready_; }
  int32_t Stream(GrpcCall call);
  int32_t Call(std::string_view method, std::string_view request, OnAnswer done);
  // As GrpcConnection::Cancel().
  bool Cancel(int32_t id);

  // Returns the last failure of each endpoint: PERMISSION_DENIED if one is, or else UNAVAILABLE.
  Status trouble() const;
  const std::string& address() const { return options_.url.endpoints[endpoint_].address; }
  uint64_t connections() const { return connections_; }

  const Options& options() const { return options_; }  // thread-safe
  EtcdHistory& history() { return history_; }
  // Returns how often etcd was found to have lost writes. Thread-safe.
  uint64_t losses() const { return losses_; }

 private:
  void Dial();
  void LogIn();
  void OnLogin(const GrpcEnd& end, const std::string& response);
  void Probe();
  void OnProbe(const EtcdHistory& asked, const GrpcEnd& end, const std::string& response);
  // Notes that the endpoint contradicts the history. Returns true if most endpoints do.
  bool MostContradict();
  void BecomeReady();
  void React(const GrpcEnd& end, uint64_t login);
  void Tick();
  // Gives the endpoint up, and dials the next one.
  void Leave(const Status& why, bool names_address = false);
  bool has_credentials() const;

  remoting::AsioIo& io_;
  const Options options_;
  std::shared_ptr<GrpcConnection> connection_;
  Executor::TimerId timer_ = 0;  // the next tick, or the next dial
  bool ready_ = false;

  size_t endpoint_ = 0;
  std::vector<Status> troubles_;    // per endpoint
  std::set<size_t> contradicting_;  // endpoints, since the link was last ready
  size_t failures_ = 0;             // since the link was last ready
  uint64_t connections_ = 0;
  bool was_ready_ = false;
  Status logged_;  // the last trouble in the log

  std::string token_;  // valid at every member
  uint64_t logins_ = 0;
  int logins_in_a_row_ = 0;
  bool logging_in_ = false;

  bool probing_ = false;
  uint64_t answered_at_tick_ = 0;  // values of answered_bytes()
  uint64_t answered_at_call_ = 0;
  int silent_ticks_ = 0;
  int ticks_since_probe_ = 0;

  EtcdHistory history_;
  std::atomic<uint64_t> losses_{0};
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_ETCD_LINK_H_
