#include "directory/directory_core.h"

#include "control_plane/posted.h"
#include "quern/runtime/check.h"
#include "quern/support/backoff.h"

namespace quern::cluster::internal {

Executor::TimerId DirectoryCore::After(Duration delay, std::function<void()> closure) {
  QUERN_DCHECK(executor.IsCallerSerialized());
  return executor.PostAfter(delay, lifetime->Guard(std::move(closure)));
}

Duration DirectoryCore::NextBackoff(int64_t* retries) const {
  return support::Backoff(options.retry_first, options.retry_max).At((*retries)++);
}

void DirectoryCore::CallBytes(const remoting::PeerAddress& to, remoting::SystemBody body,
                              DirectoryPort::CallDone done) {
  QUERN_DCHECK(executor.IsCallerSerialized());
  auto guarded = lifetime->Guard(std::move(done));
  if (to.process_id != self)
    return port->Call(to, std::move(body), options.call_timeout, std::move(guarded));
  // Post the request, and post the reply as well, because it may come from inside to_self or from
  // any later closure. Otherwise one role could be called while another iterates over its entries.
  // The roles copy the reply function, so it holds only a pointer.
  const auto shared = std::make_shared<decltype(guarded)>(std::move(guarded));
  const auto deliver = Posted(executor, *lifetime, [this, shared](remoting::SystemBody request) {
    to_self(std::move(request), [this, shared](StatusOr<remoting::SystemBody> reply) {
      executor.Post([shared, reply = std::move(reply)]() mutable { (*shared)(std::move(reply)); });
    });
  });
  deliver(std::move(body));
}

void DirectoryCore::Send(const remoting::PeerAddress& to, remoting::SystemBody body) {
  if (to.process_id != self) return port->Send(to, std::move(body));
  const auto deliver = Posted(executor, *lifetime, [this](remoting::SystemBody message) {
    to_self(std::move(message), nullptr);
  });
  deliver(std::move(body));
}

}  // namespace quern::cluster::internal
