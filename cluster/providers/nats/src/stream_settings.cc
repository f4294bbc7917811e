#include "quern/cluster/internal/stream_settings.h"

#include <algorithm>
#include <optional>

#include <absl/time/time.h>

#include "json_fields.h"

namespace quern::cluster {
namespace {

// Returns a harmful setting that an edit cannot change on every server (server/stream.go,
// configUpdateCheck), or nothing.
std::string FixedFault(const json::object& config, const StreamUse& use) {
  if (const std::string storage = TextOf(config, "storage"); storage != "file") {
    return "has the storage \"" + storage + "\", so a restart of the server would lose its records";
  }
  if (TextOf(config, "persist_mode") == "async") {
    return "has the persist mode \"async\", so a crash of the server would lose acknowledged "
           "records";
  }
  const std::string retention = TextOf(config, "retention");
  if (const std::string needed = use.work_queue ? "workqueue" : "limits"; retention != needed) {
    return "has the retention \"" + retention + "\" instead of \"" + needed +
           "\", so the server would remove its records at the wrong time";
  }
  if (ObjectOf(config, "mirror") != nullptr) return "is a mirror, so it takes no records";
  if (FlagOf(config, "sealed")) return "is sealed, so it takes no records";
  if (FlagOf(config, "allow_msg_counter")) return "holds counters, so it takes no records";
  return {};
}

// Returns a setting that keeps a write from ending where it is read, with its remedy, or nothing.
std::string RoutingFault(const json::object& config, const StreamUse& use) {
  const json::array subjects = ArrayOf(config, "subjects");
  if (std::ranges::count(subjects, json::value(use.subject)) == 0) {
    return "lacks the subject " + use.subject + ", so records would not reach it: add the subject";
  }
  if (ObjectOf(config, "subject_transform") != nullptr) {
    return "has a subject transform, so its records would not be found: remove the transform";
  }
  if (FlagOf(config, "no_ack")) {
    return "has no_ack, so no write would be confirmed: turn its acknowledgements on";
  }
  if (use.keyed && !ArrayOf(config, "sources").empty()) {
    return "has sources, whose messages would replace its records: remove the sources";
  }
  return {};
}

// Returns a limit that removes records or blocks their replacement, with its remedy, or nothing.
// Per-message TTLs are harmless, because they apply only to messages with a header that asks for one.
std::string LimitFault(const json::object& config, const StreamUse& use) {
  const bool has_age = NumberOf(config, "max_age") > 0;
  if (has_age && !use.expires) {
    return "has a max age, so its records would expire: set its max age to 0";
  }
  if (has_age && NumberOf(config, "subject_delete_marker_ttl") > 0) {
    return "has subject delete markers, which would be read as records: set their TTL to 0";
  }
  const bool is_bounded = NumberOf(config, "max_msgs") > 0 || NumberOf(config, "max_bytes") > 0;
  if (is_bounded && !use.drops_oldest && TextOf(config, "discard") != "new") {
    return "would discard its oldest records when it is full: set its discard policy to \"new\"";
  }
  // Servers before 2.10.5 admit a record without counting its subject, and then remove the oldest
  // (server/filestore.go, storeRawMsg). Only those from 2.10 on show a compression.
  if (NumberOf(config, "max_bytes") > 0 && !use.drops_oldest && !config.contains("compression")) {
    return "has max_bytes, at which nats-server 2.9 removes the oldest records: upgrade the server "
           "to 2.10.6 or later, or set max_bytes to -1 and limit max_msgs instead";
  }
  const bool refuses_per_subject = FlagOf(config, "discard_new_per_subject");
  if (use.keyed && refuses_per_subject) {
    return "has discard_new_per_subject, so no record could be replaced: turn that off";
  }
  if (!use.keyed && !refuses_per_subject && NumberOf(config, "max_msgs_per_subject") > 0) {
    return "has a limit of messages per subject, so new records would remove older ones: set that "
           "limit to -1";
  }
  return {};
}

// Returns a setting with which a record would be stored or run too often, with its remedy, or nothing.
std::string RepeatFault(const json::object& config, const StreamUse& use) {
  // The server allows no window above the max age (server/stream.go, checkStreamCfg).
  const Duration age(NumberOf(config, "max_age"));
  const Duration needed = age > Duration::zero() ? std::min(age, use.ids_for) : use.ids_for;
  if (Duration(NumberOf(config, "duplicate_window")) < needed) {
    return "has a short duplicate window, so a retry could be stored twice: set the window to " +
           absl::FormatDuration(absl::FromChrono(needed));
  }
  // Each consumer inherits this limit (server/consumer.go, setConsumerConfigDefaults).
  const json::object* const consumers = ObjectOf(config, "consumer_limits");
  if (use.work_queue && consumers != nullptr && NumberOf(*consumers, "inactive_threshold") > 0) {
    return "has an inactive threshold for consumers, so the server would forget how often each job "
           "has run: set that threshold to 0";
  }
  return {};
}

}  // namespace

Status CheckStreamSettings(const std::string& stream, std::string_view config,
                           const StreamUse& use) {
  const std::optional<json::object> settings = ParseObject(config);
  if (!settings) {
    return absl::FailedPreconditionError("the server shows no configuration of stream " + stream);
  }
  if (const std::string fault = FixedFault(*settings, use); !fault.empty()) {
    return absl::FailedPreconditionError(
        "stream " + stream + " " + fault +
        ": save the records that you need and remove the stream (nats stream rm), so that Quern "
        "creates it anew");
  }
  std::string fault = RoutingFault(*settings, use);
  if (fault.empty()) fault = LimitFault(*settings, use);
  if (fault.empty()) fault = RepeatFault(*settings, use);
  if (fault.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError("stream " + stream + " " + fault + " (nats stream edit)");
}

}  // namespace quern::cluster
