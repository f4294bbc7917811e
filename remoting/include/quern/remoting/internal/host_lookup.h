// Looks up the names of servers for a client library that blocks. Such a library would count the
// wait for a dead name server against its own timeout, and could not be stopped meanwhile (nats.c
// 3.4.1, comsock.c, natsSock_ConnectTcp). So it gets addresses.
//
// For "nats.example:4222" these may be "10.0.0.5:4222" and "[fd00::5]:4222". Without a port in the
// question, there is none in the answer.
//
// For a single thread. The lookups run on other threads, which the destructor does not wait for.

#ifndef QUERN_REMOTING_INTERNAL_HOST_LOOKUP_H_
#define QUERN_REMOTING_INTERNAL_HOST_LOOKUP_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "quern/remoting/internal/socket.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::remoting {

class HostLookup {
 public:
  // Returns the addresses of a host. May block, and may be called after the HostLookup has ended.
  using Function = std::function<StatusOr<std::vector<SocketAddress>>(const std::string& host)>;

  HostLookup();  // asks the system, and waits for one second
  HostLookup(Function look_up, Duration patience);

  // Returns "HOST[:PORT]" once for each address of its host. Blocks for `patience` at most. A slower
  // lookup continues, and this call returns the previous result.
  //   UNAVAILABLE  The name is unknown, or its first lookup has not ended yet.
  StatusOr<std::vector<std::string>> Find(const std::string& server);

 private:
  struct Host;

  const Function look_up_;
  const Duration patience_;
  std::map<std::string, std::shared_ptr<Host>> hosts_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_INTERNAL_HOST_LOOKUP_H_
