// The UDP sockets of an event loop. The loop's thread only.

#ifndef QUERN_REMOTING_SRC_ASIO_ASIO_DATAGRAMS_H_
#define QUERN_REMOTING_SRC_ASIO_ASIO_DATAGRAMS_H_

#include <memory>

#include "asio/event_loop.h"
#include "quern/remoting/datagram_transport.h"

namespace quern::remoting {

class AsioDatagrams final : public DatagramTransport {
 public:
  AsioDatagrams(EventLoop& loop, bool beyond_loopback)
      : loop_(loop), beyond_loopback_(beyond_loopback) {}

  StatusOr<std::unique_ptr<DatagramSocket>> Bind(const Options& options,
                                                 DatagramEvents* events) override;

 private:
  EventLoop& loop_;
  const bool beyond_loopback_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_ASIO_DATAGRAMS_H_
