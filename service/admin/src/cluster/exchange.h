// The asking end of a request between the admin ports of two nodes. Each direction of a byte stream carries one
// message and then ends, so there is no framing. Owner only.

#ifndef QUERN_ADMIN_SRC_CLUSTER_EXCHANGE_H_
#define QUERN_ADMIN_SRC_CLUSTER_EXCHANGE_H_

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "quern/cluster/wake_event.h"
#include "quern/remoting/byte_stream.h"
#include "quern/runtime/clock.h"

namespace quern::admin {

inline constexpr std::string_view kStreamName = "quern.admin";

class Exchange {
 public:
  // `progress` is signalled when another call of Continue() is worthwhile. Several exchanges may share it.
  Exchange(remoting::ByteStream stream, std::string request,
           std::shared_ptr<cluster::WakeEvent> progress);

  // Sends and receives what it can without waiting. Returns the response, or a failure, once
  // there is one.
  std::optional<StatusOr<std::string>> Continue();

  // Returns the time at which bytes have last arrived, even if Continue() was called later.
  Time arrived_at() const { return *arrived_at_; }

 private:
  Status Write();

  remoting::ByteStream stream_;
  // The callbacks of the stream share these two, because they may run late.
  std::shared_ptr<cluster::WakeEvent> progress_;
  std::shared_ptr<std::atomic<Time>> arrived_at_;
  std::optional<std::string> unsent_;
  std::string received_;
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_CLUSTER_EXCHANGE_H_
