// A fixture with a real I/O thread.

#ifndef QUERN_TESTS_GOSSIP_CARRIER_IO_TEST_H_
#define QUERN_TESTS_GOSSIP_CARRIER_IO_TEST_H_

#include <functional>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "quern/gossip/discovery.h"
#include "quern/remoting/asio_io.h"

namespace quern::gossip {

class IoTest : public ::testing::Test {
 protected:
  using Seeds = std::vector<std::string>;

  // Calls `start` on the I/O thread with a callback, and returns the argument of its call.
  template <typename T, typename Start>
  T Await(Start start) {
    const auto promise = std::make_shared<std::promise<T>>();
    std::future<T> result = promise->get_future();
    io->Run([&] { start([promise](T value) { promise->set_value(std::move(value)); }); });
    return result.get();
  }

  Status StartProvider(Discovery& provider, const std::string& cluster,
                       const std::string& address) {
    return Await<Status>([&](auto done) {
      done(provider.Start({cluster, address, *io, NullLogger(), io->datagrams()}));
    });
  }

  StatusOr<Seeds> Find(Discovery& provider) {
    return Await<StatusOr<Seeds>>([&](auto done) { provider.Find(done); });
  }

  std::unique_ptr<remoting::AsioIo> io = remoting::AsioIo::Start({.spin = {}}).value();
};

}  // namespace quern::gossip

#endif  // QUERN_TESTS_GOSSIP_CARRIER_IO_TEST_H_
