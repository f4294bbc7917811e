// Reads the settings of a bucket at intervals, because an operator may edit them at any time. It corrects what a
// start would correct. While a setting would lose records, NatsBucket::unsafe says so, which stops all writes.
// For the loop's thread.

#ifndef QUERN_CLUSTER_PROVIDERS_NATS_SRC_SETTINGS_AUDIT_H_
#define QUERN_CLUSTER_PROVIDERS_NATS_SRC_SETTINGS_AUDIT_H_

#include <string>

#include "nats_bucket.h"
#include "nats_loop.h"
#include "nats_requests.h"
#include "quern/runtime/logger.h"

namespace quern::cluster {

class SettingsAudit {
 public:
  SettingsAudit(NatsLoop& loop, NatsRequests& requests, Logger& logger)
      : loop_(loop), requests_(requests), logger_(logger) {}

  // Audits the bucket until the loop stops.
  void Follow(NatsBucket& bucket);

 private:
  void Judge(NatsBucket& bucket, const std::string& config);
  void Note(NatsBucket& bucket, const Status& verdict);

  NatsLoop& loop_;
  NatsRequests& requests_;
  Logger& logger_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_PROVIDERS_NATS_SRC_SETTINGS_AUDIT_H_
