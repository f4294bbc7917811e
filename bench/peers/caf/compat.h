// Wraps the few functions whose names differ between CAF 1 and Debian's CAF 0.17. The messages are
// built-in types, which need no registration in either version.

#ifndef QUERN_BENCH_PEERS_CAF_COMPAT_H_
#define QUERN_BENCH_PEERS_CAF_COMPAT_H_

#include <caf/all.hpp>
#include <cstddef>
#include <utility>

// A build of CAF 1.1.0 can have the CAF_VERSION 0100.
#if CAF_VERSION >= 10000 || CAF_VERSION_MAJOR >= 1

template <typename Self, typename M>
void Send(Self* self, const caf::actor& to, M message) {
  self->mail(message).send(to);
}
template <typename Self, typename M>
auto Request(Self* self, const caf::actor& to, M message) {
  return self->mail(message).request(to, caf::infinite);
}
inline void Configure(caf::actor_system_config& config, size_t workers) {
  config.set("caf.scheduler.max-threads", workers);
  config.set("caf.logger.console.verbosity", "quiet");
}

#else

template <typename Self, typename M>
void Send(Self* self, const caf::actor& to, M message) {
  self->send(to, message);
}
template <typename Self, typename M>
auto Request(Self* self, const caf::actor& to, M message) {
  return self->request(to, caf::infinite, message);
}
inline void Configure(caf::actor_system_config& config, size_t workers) {
  config.set("scheduler.max-threads", workers);
}

#endif

#endif  // QUERN_BENCH_PEERS_CAF_COMPAT_H_
