#include "directory/directory_core.h"

namespace quern::cluster::internal {

Executor::TimerId DirectoryCore::After(Duration delay, std::function<void()> closure) {
  return executor.PostAfter(delay,
                            [weak = std::weak_ptr<const int>(alive), closure = std::move(closure)] {
                              if (!weak.expired()) closure();
                            });
}

Duration DirectoryCore::NextBackoff(Duration* backoff) const {
  *backoff = std::clamp(SaturatingMultiply(*backoff, 2), options.retry_first, options.retry_max);
  return *backoff;
}

void DirectoryCore::CallBytes(const remoting::PeerAddress& to, remoting::SystemBody body,
                              DirectoryPort::CallDone done) {
  auto guarded = [weak = std::weak_ptr<const int>(alive),
                  done = std::move(done)](StatusOr<remoting::SystemBody> reply) {
    if (!weak.expired()) done(std::move(reply));
  };
  if (to.process_id != self)
    return port->Call(to, std::move(body), options.call_timeout, std::move(guarded));
  // Post the request, and post the reply as well, because it may come from inside to_self or from
  // any later closure. Otherwise one role could be called while another iterates over its entries.
  // The roles copy the reply function, so it holds only a pointer.
  executor.Post([this, weak = std::weak_ptr<const int>(alive), body = std::move(body),
                 shared = std::make_shared<decltype(guarded)>(std::move(guarded))]() mutable {
    if (weak.expired()) return;
    to_self(std::move(body), [this, shared](StatusOr<remoting::SystemBody> reply) {
      executor.Post([shared, reply = std::move(reply)]() mutable { (*shared)(std::move(reply)); });
    });
  });
}

void DirectoryCore::Send(const remoting::PeerAddress& to, remoting::SystemBody body) {
  if (to.process_id != self) return port->Send(to, std::move(body));
  executor.Post([this, weak = std::weak_ptr<const int>(alive), body = std::move(body)]() mutable {
    if (!weak.expired()) to_self(std::move(body), nullptr);
  });
}

}  // namespace quern::cluster::internal
