// A nats-server in a temporary folder. Both end with this object.

#ifndef QUERN_BENCH_REMOTE_BROKER_H_
#define QUERN_BENCH_REMOTE_BROKER_H_

#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>
#include <system_error>

#include "must.h"
#include "quern/cluster/nats_server.h"

namespace quern::bench {

class Broker {
 public:
  Broker() {
    MustCall("mkdtemp", ::mkdtemp(folder_.data()) == nullptr ? -1 : 0);
    server_ = Must(cluster::NatsServer::Start({.data_folder = folder_}));
  }
  ~Broker() {
    server_.reset();
    std::error_code ignored;
    std::filesystem::remove_all(folder_, ignored);
  }

  std::string url() const { return server_->url(); }

 private:
  std::string folder_ = std::filesystem::temp_directory_path() / "quern-bench-XXXXXX";
  std::unique_ptr<cluster::NatsServer> server_;
};

}  // namespace quern::bench

#endif  // QUERN_BENCH_REMOTE_BROKER_H_
