// Checks that a Transport keeps the rules on which a Network relies (docs/use/transports.md). All of
// Quern's transports pass this suite, and it needs no particular test framework.
//
//   quern::Status conforms = quern::testing::CheckTransport({
//       .listener = {first.get(), first_executor.get()},
//       .dialler = {second.get(), second_executor.get()},
//       .listen_address = "web-1:0",
//   });
//   EXPECT_TRUE(conforms.ok()) << conforms;
//
// Run it under AddressSanitizer, too: several rules destroy a stream inside its own callbacks.
//
// Blocks the thread, which must not be that of a real executor.

#ifndef QUERN_TESTING_TRANSPORT_CONFORMANCE_H_
#define QUERN_TESTING_TRANSPORT_CONFORMANCE_H_

#include <chrono>
#include <string>

#include "quern/remoting/transport.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/status.h"
#include "quern/testing/virtual_time.h"

namespace quern::testing {

struct TransportUnderTest {
  struct Side {
    remoting::Transport* transport = nullptr;
    Executor* executor = nullptr;  // it runs, and always on the same thread
  };

  Side listener{};
  Side dialler{};  // may be the same as `listener`
  std::string listen_address{};
  // Set it if the executors belong to a VirtualTime. The suite then advances it.
  VirtualTime* time = nullptr;
  // False if the transport cannot tell that nothing listens on an address. Connect() may then fail
  // with another code than UNAVAILABLE.
  bool detects_absence = true;
  Duration patience = std::chrono::seconds(20);  // for each event that has to come
};

// Checks one rule after the other, each with a new listener.
//   FAILED_PRECONDITION  The message names the first broken rule, and says what happened.
//   INVALID_ARGUMENT     A transport or an executor is missing.
Status CheckTransport(const TransportUnderTest& subject);

}  // namespace quern::testing

#endif  // QUERN_TESTING_TRANSPORT_CONFORMANCE_H_
