#include "quern/cluster/network_host.h"

#include <functional>

#include "quern/cluster/run_and_wait.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/system.h"

namespace quern::cluster {
namespace {

constexpr Duration kDeliveryPatience = std::chrono::seconds(5);
constexpr Duration kDeliveryCheckEvery = std::chrono::milliseconds(2);

}  // namespace

StatusOr<std::unique_ptr<remoting::AsioIo>> StartIoFor(const remoting::Network::Options& options) {
  if (Status valid = options.wire.Validate(); !valid.ok()) return valid;
  remoting::WebSocketOptions websocket = options.wire.websocket;
  websocket.allow_clear_text |= options.security.insecure;
  return remoting::AsioIo::Start({.name = options.identity.node_id + "-io",
                                  .beyond_loopback = options.security.beyond_loopback(),
                                  .io_threads = options.wire.io_threads,
                                  .sockets = options.wire.sockets,
                                  .websocket = websocket});
}

void PublishUnsure(const remoting::UnsureMessages& messages, System& system, Logger& logger) {
  logger.Log(LogLevel::kWarn, "messages may not have arrived",
             {{"peer", messages.node.empty() ? messages.address : messages.node},
              {"lane", messages.lane},
              {"first", messages.first},
              {"last", messages.last},
              {"why", messages.why}});
  system.events().Publish(messages);
}

void AwaitDelivery(remoting::Network& network, remoting::AsioIo& io, Logger& logger) {
  if (io.OnIoThread()) return;
  Executor::TimerId timer = 0;  // executor only
  std::function<void(const std::function<void()>&)> check = [&](const auto& done) {
    if (!network.HasUndeliveredMessages()) return done();
    timer = io.PostAfter(kDeliveryCheckEvery, [&check, done] { check(done); });
  };
  const bool delivered = RunAndWait(io, kDeliveryPatience, check);
  io.Run([&] { io.Cancel(timer); });
  if (delivered) return;
  logger.Log(LogLevel::kWarn,
             "the last messages may not arrive: a peer has not confirmed them within 5 s");
}

}  // namespace quern::cluster
