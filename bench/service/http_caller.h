// One connection to an HTTP port on loopback. Unlike support::HttpClient it has a header per request,
// and takes little of the CPU that it shares with the nodes. For one thread, which it blocks.

#ifndef QUERN_BENCH_SERVICE_HTTP_CALLER_H_
#define QUERN_BENCH_SERVICE_HTTP_CALLER_H_

#include <string>

#include "quern/support/fd.h"

namespace quern::bench {

class HttpCaller {
 public:
  explicit HttpCaller(const std::string& address);

  // Returns the body of the answer, whose status must be 200. The key may be empty.
  std::string Post(const std::string& path, const std::string& json,
                   const std::string& idempotency_key);

 private:
  void ReceiveMore(std::string& received) const;

  support::Fd socket_;
};

}  // namespace quern::bench

#endif  // QUERN_BENCH_SERVICE_HTTP_CALLER_H_
