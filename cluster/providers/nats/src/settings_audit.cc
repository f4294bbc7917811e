#include "settings_audit.h"

#include <utility>

#include "bucket_settings.h"
#include "jetstream_wire.h"
#include "nats_limits.h"

namespace quern::cluster {
namespace {

std::string ConfigIn(const NatsAnswer& answer) {
  return answer.kind == NatsAnswer::Kind::kAnswered ? ParseStreamConfig(answer.text).config : "";
}

}  // namespace

void SettingsAudit::Follow(NatsBucket& bucket) {
  loop_.After(kNatsSettingsAuditPause, [this, &bucket] {
    requests_.Send({.subject = "$JS.API.STREAM.INFO." + bucket.stream}, kNatsReadTryTime,
                   [this, &bucket](const NatsAnswer& answer) {
                     const std::string config = ConfigIn(answer);
                     if (!config.empty()) Judge(bucket, config);
                     Follow(bucket);
                   });
  });
}

void SettingsAudit::Judge(NatsBucket& bucket, const std::string& config) {
  const BucketCorrection correction = CorrectBucket(config, bucket.max_age);
  const Status corrected = bucket.CheckSettings(correction.config);
  if (!corrected.ok() || !correction.required) return Note(bucket, corrected);
  requests_.Send(
      {.subject = "$JS.API.STREAM.UPDATE." + bucket.stream, .payload = correction.config},
      kNatsReadTryTime,
      [this, &bucket, config, changes = correction.changes](const NatsAnswer& answer) {
        if (ConfigIn(answer).empty()) return Note(bucket, bucket.CheckSettings(config));
        logger_.Log(LogLevel::kWarn, "control plane has corrected an edit of its bucket",
                    {{"stream", bucket.stream}, {"changes", changes}});
        Note(bucket, absl::OkStatus());
      });
}

void SettingsAudit::Note(NatsBucket& bucket, const Status& verdict) {
  const std::string before = std::exchange(bucket.unsafe, std::string(verdict.message()));
  if (before == bucket.unsafe) return;
  if (verdict.ok()) {
    return logger_.Log(LogLevel::kInfo, "control plane writes to its bucket again",
                       {{"stream", bucket.stream}});
  }
  logger_.Log(LogLevel::kError, "control plane refuses writes", {{"why", bucket.unsafe}});
}

}  // namespace quern::cluster
