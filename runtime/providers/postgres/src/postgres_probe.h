// The StoreProbe of a PostgresStateStore. Its calls share the queue and the connections of saves. Thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_POSTGRES_PROBE_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_POSTGRES_PROBE_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "quern/runtime/internal/store_probe.h"
#include "sender.h"

namespace quern::postgres {

class PostgresProbe : public internal::StoreProbe {
 public:
  // `database` must outlive this object, and its senders must end first.
  explicit PostgresProbe(Database& database) : probed_(database) {}

  void Probe(std::vector<GrainId> ids, bool reads_standbys, Duration timeout,
             std::function<void(StatusOr<Sight>)> done) override;
  std::optional<uint64_t> connections_opened() const override;

 private:
  Database& probed_;
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_POSTGRES_PROBE_H_
