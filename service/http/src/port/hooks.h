// Runs HttpOptions::authenticate on threads of its own, because it may block. Open streams have other threads
// than requests, so that neither delays the other. Thread-safe.

#ifndef QUERN_HTTP_SRC_PORT_HOOKS_H_
#define QUERN_HTTP_SRC_PORT_HOOKS_H_

#include <functional>
#include <string>

#include "port/provider_error_log.h"
#include "port/route.h"
#include "quern/runtime/logger.h"
#include "server/thread_pool.h"

namespace quern::http {

class Hooks {
 public:
  using Done = std::function<void(StatusOr<std::string> caller)>;

  // All must outlive it.
  Hooks(System& system, const HttpOptions& options, Logger& logger);

  // Asks the hook, for a stream once per topic, and calls `done` on that thread, or at once if no thread can be
  // started. The caller bounds the number of those that wait. The destructor drops them.
  void Run(const Route& route, HttpCall call, bool is_recheck, const Done& done);

 private:
  StatusOr<std::string> Ask(const HttpCall& call) const;

  System& system_;
  const HttpOptions& options_;
  Logger& logger_;
  mutable ProviderErrorLog provider_errors_;
  ThreadPool requests_;
  ThreadPool rechecks_;
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_HOOKS_H_
