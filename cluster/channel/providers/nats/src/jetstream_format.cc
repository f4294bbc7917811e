#include "jetstream_format.h"

#include <algorithm>
#include <array>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <absl/time/time.h>
#include <xxhash.h>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "jetstream_limits.h"
#include "jetstream_log_note.h"
#include "quern/channel/internal/jetstream_names.h"
#include "quern/channel/internal/topic_pattern.h"
#include "quern/cluster/internal/replica_choice.h"
#include "quern/runtime/codec.h"
#include "quern/support/url.h"

namespace quern::jetstream {

// A stored payload is kFormatVersion, and then this as a protobuf message.
struct Payload {
  std::string type;
  std::string bytes;
  std::string id;
  std::string topic;
  int32_t tries = 0;
  std::string reason;
  std::optional<uint8_t> sign;
};

namespace {

namespace json = boost::json;

constexpr char kFormatVersion = 1;
constexpr std::string_view kQueueDescription = "quern queue 1 ";         // and the type, in base64
constexpr std::string_view kDeadDescription = "quern dead letters of ";  // and the name, as a token
// The bytes that are tried in place of an underscore in the name of a stream, and for how many of those.
constexpr std::string_view kSeparators = "_./: ";
constexpr size_t kSeparatorsMax = 4;

bool IsPlain(char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_'; }

std::string Readable(std::string_view name) {
  std::string part(name.substr(0, kReadableNameBytesMax));
  std::ranges::replace_if(part, [](char c) { return !IsPlain(c); }, '_');
  return part;
}

int64_t Count(size_t count) { return static_cast<int64_t>(std::min<size_t>(count, INT64_MAX)); }

Resource Stream(const std::string& name, int replicas, cluster::StreamUse use,
                json::object config) {
  use.subject = name + ".>";
  config["name"] = name;
  config["subjects"] = json::array{json::value(use.subject)};
  config["storage"] = "file";
  config["num_replicas"] = replicas;
  return {.name = name,
          .subject = "$JS.API.STREAM.CREATE." + name,
          .request = json::serialize(config),
          .use = std::move(use),
          .info = "$JS.API.STREAM.INFO." + name};
}

std::string ConsumerRequest(const std::string& stream, json::object config) {
  return json::serialize(json::object{{"stream_name", stream}, {"config", std::move(config)}});
}

std::string EphemeralRequest(const std::string& stream, json::object config) {
  config["ack_policy"] = "none";
  config["inactive_threshold"] = kReaderInactiveTime.count();
  config["mem_storage"] = true;
  config["num_replicas"] = 1;
  return ConsumerRequest(stream, std::move(config));
}

// Returns a member of an object, or null.
const json::value& Field(const json::value& value, const char* name) {
  static const json::value kNull;
  const json::value* found = value.is_object() ? value.get_object().if_contains(name) : nullptr;
  return found == nullptr ? kNull : *found;
}

uint64_t Number(const json::value& value) {
  boost::system::error_code error;
  const auto number = value.to_number<uint64_t>(error);
  return error ? 0 : number;
}

std::string Text(const json::value& value) {
  return value.is_string() ? std::string(value.get_string().data(), value.get_string().size()) : "";
}

WallTime TimeOf(const json::value& value) {
  absl::Time time;
  if (!value.is_string() || !absl::ParseTime(absl::RFC3339_full, Text(value), &time, nullptr)) {
    return WallTime();
  }
  return WallTime(Duration(absl::ToUnixNanos(time)));
}

Status ErrorOf(int code, const std::string& description) {
  const std::string text = absl::StrCat("JetStream says: ", description, " (", code, ")");
  switch (code) {
    case 10014:  // no such consumer
    case kNoStreamFound:
      return absl::NotFoundError(text);
    case 10008:  // temporarily unavailable
    case 10009:  // not the leader
    case 10118:  // stream offline
    case 10167:  // too many requests
      return absl::UnavailableError(text);
    case cluster::ReplicaChoice::kNoPeers:
      return absl::UnavailableError(text + ": " +
                                    std::string(cluster::ReplicaChoice::kNoPeersAdvice));
    case 10039:  // not enabled for the account
      return absl::UnavailableError(
          text +
          ": start the server with JetStream (-js), and set `jetstream: enabled` in the user's "
          "account, which must not be the system account");
    case 10076:  // not enabled
      return absl::UnavailableError(text + ": start the server with JetStream (-js)");
    case 10099:  // another consumer of a work queue has no filter
    case 10100:  // or one that overlaps
      return absl::UnavailableError(
          text + ": another consumer takes the jobs of this queue; remove it (nats consumer rm)");
    case 10002:  // resources of the account
    case 10027:  // its streams
    case 10028:  // memory
    case 10047:  // storage
      return absl::ResourceExhaustedError(
          text + ": raise this limit of the account or the server, or remove what is not needed");
    case 10026:  // its consumers, or those of a stream
      return absl::ResourceExhaustedError(
          text +
          ": raise this limit of the account, or max_consumers of the stream; each durable "
          "subscription needs a consumer");
    case kMaxBytesRequired:
      return absl::FailedPreconditionError(text);
    case 10120:  // the account has no limits for this number of replicas
    case 10121:  // max_ack_pending of a consumer
    case 10125:  // its max_batch
    case 10153:  // its inactive_threshold
      return absl::FailedPreconditionError(text +
                                           ": change the limits of the account or the stream");
    case 10104:  // the files of a consumer, as after a change of the server's encryption key
      return absl::FailedPreconditionError(text + ": see the server's log");
    case kNotStored:  // storing failed, as in a stream with max_msgs messages
      return absl::ResourceExhaustedError(text);
    case kStoreFull:  // other replicas may have room, and store the record
      return absl::DeadlineExceededError(
          text + ": the server's store is full; raise its max_file_store, or remove records");
    case 10054:  // larger than the stream takes
      return WithReason(absl::InvalidArgumentError(text), Reason::kMessageTooLarge);
    case 10052:  // invalid configuration
    case 10074:  // replicas without a cluster
      return absl::InvalidArgumentError(text);
    default:
      return absl::DeadlineExceededError(text);
  }
}

// Returns a setting with which a consumer would lose jobs or never deliver them, or an empty string.
std::string UnfitSetting(const json::value& config) {
  if (Text(Field(config, "ack_policy")) != "explicit") return "ack_policy";
  if (Text(Field(config, "deliver_policy")) != "all") return "deliver_policy";
  if (Number(Field(config, "max_deliver")) > 0) return "max_deliver";
  for (const char* name :
       {"headers_only", "deliver_subject", "filter_subject", "filter_subjects", "backoff"}) {
    if (!Field(config, name).is_null()) return name;
  }
  return {};
}

StoredRecord MessageOf(const json::value& message) {
  std::string payload;
  absl::Base64Unescape(Text(Field(message, "data")), &payload);
  StoredRecord stored = DecodeRecord(payload);
  stored.sequence = Number(Field(message, "seq"));
  stored.stored_at = TimeOf(Field(message, "time"));
  return stored;
}

}  // namespace

std::string Token(std::string_view text) {
  std::string token;
  for (const char c : text) {
    if (IsPlain(c)) {
      token += c;
    } else {
      absl::StrAppend(&token, "%", absl::Hex(static_cast<unsigned char>(c), absl::kZeroPad2));
    }
  }
  return token;
}

std::string Tokens(std::string_view levels, bool wildcards) {
  std::string tokens;
  for (topic::TopicPattern rest = levels; !rest.empty();) {
    if (!tokens.empty()) tokens += '.';
    const topic::TopicPattern::Level level = rest.TakeLevel();
    switch (wildcards ? level.kind : topic::TopicPattern::Kind::kLiteral) {
      case topic::TopicPattern::Kind::kLiteral:
        tokens += Token(level.text);
        break;
      case topic::TopicPattern::Kind::kOneLevel:
        tokens += '*';
        break;
      case topic::TopicPattern::Kind::kAllLevels:
        tokens += '>';
        break;
    }
  }
  return tokens;
}

// A stream's name is also that of a folder, so it is short. The hash tells names apart; the rest is
// for people.
std::string Layout::Name(std::string_view kind, std::string_view name) const {
  const std::string both = Token(cluster_) + "." + Token(name);
  const XXH128_hash_t hash = XXH3_128bits(both.data(), both.size());
  return absl::StrCat(Readable(cluster_), "-", std::string(kind), "-", Readable(name), "-",
                      absl::Hex(hash.high64, absl::kZeroPad16),
                      absl::Hex(hash.low64, absl::kZeroPad16));
}

bool IsStreamOf(std::string_view cluster, std::string_view stream) {
  constexpr size_t kHashDigits = 32;
  if (stream.size() - (stream.rfind('-') + 1) != kHashDigits) return false;
  return std::ranges::any_of(std::array{"jobs", "dead", "log", "positions"}, [&](const char* kind) {
    return stream.starts_with(absl::StrCat(Readable(cluster), "-", kind, "-"));
  });
}

Resource Layout::Jobs(const QueueSpec& queue) const {
  Resource stream =
      Stream(Name("jobs", queue.name), replicas_,
             {.work_queue = true, .ids_for = durable_limits::kDuplicateWindow},
             {{"description", std::string(kQueueDescription) + absl::Base64Escape(queue.type)},
              {"retention", "workqueue"},
              {"max_msgs", Count(queue.jobs_max)},
              {"discard", "new"},
              {"duplicate_window", durable_limits::kDuplicateWindow.count()}});
  stream.queue = queue;
  return stream;
}

// The consumer has no max_deliver, because the server would then leave the job in the stream and
// only publish an advisory, which is lost without a listener (server/consumer.go, getNextMsg). The
// request replaces the whole configuration of a consumer that exists, so it also undoes such an edit.
Resource Layout::Workers(const QueueSpec& queue) const {
  const std::string stream = Name("jobs", queue.name);
  return {.name = "workers",
          .subject = "$JS.API.CONSUMER.DURABLE.CREATE." + stream + ".workers",
          .request = ConsumerRequest(stream, {{"durable_name", "workers"},
                                              {"deliver_policy", "all"},
                                              {"ack_policy", "explicit"},
                                              {"ack_wait", queue.visibility.count()},
                                              {"max_ack_pending", -1},
                                              {"max_waiting", kWaitingPullsMax}}),
          .info = "$JS.API.CONSUMER.INFO." + stream + ".workers"};
}

Resource Layout::DeadLetters(const QueueSpec& queue) const {
  json::object config{{"max_msgs", Count(queue.jobs_max)}, {"discard", "new"}};
  // Older nodes refuse an addition to the description of the jobs, but ignore this one.
  if (NeedsDescription(queue.name)) {
    config["description"] = std::string(kDeadDescription) + Token(queue.name);
  }
  return Stream(Name("dead", queue.name), replicas_, {}, std::move(config));
}

std::optional<std::string> Layout::DeadLettersBeside(std::string_view stream) const {
  const std::string prefix = Readable(cluster_) + "-jobs-";
  if (!stream.starts_with(prefix)) return std::nullopt;
  return Readable(cluster_) + "-dead-" + std::string(stream.substr(prefix.size()));
}

std::optional<std::string> Layout::QueueOf(std::string_view stream,
                                           std::string_view description) const {
  const std::string_view rest = stream.substr((Readable(cluster_) + "-jobs-").size());
  const std::string readable(rest.substr(0, rest.rfind('-')));
  std::vector<std::string> names{readable};
  for (size_t at = readable.find('_'), tried = 0; at != std::string::npos && tried < kSeparatorsMax;
       at = readable.find('_', at + 1), ++tried) {
    for (const std::string& name : std::exchange(names, {})) {
      for (const char separator : kSeparators) names.emplace_back(name)[at] = separator;
    }
  }
  if (description.starts_with(kDeadDescription)) {
    names.push_back(support::PercentDecoded(description.substr(kDeadDescription.size())));
  }
  for (const std::string& name : names) {
    if (Name("jobs", name) == stream) return name;
  }
  return std::nullopt;
}

bool NeedsDescription(std::string_view queue) {
  size_t separators = 0;
  for (const char c : queue) {
    const bool is_tried = kSeparators.find(c) != kSeparators.npos && ++separators <= kSeparatorsMax;
    if (!is_tried && !IsPlain(c)) return true;
  }
  return queue.size() > kReadableNameBytesMax;
}

Resource Layout::Records(const LogSpec& log) const {
  json::object config{{"max_msgs", Count(log.records_max)}};
  Duration window = durable_limits::kDuplicateWindow;
  if (log.protect_names_for == Duration::zero()) {
    config["discard"] = "old";
    config["max_age"] = log.retention == Duration::max() ? 0 : log.retention.count();
    window = std::min(log.retention, window);
  } else {
    config["discard"] = "new";
    config["description"] = DescriptionOfLog({.retention = log.retention});
  }
  config["duplicate_window"] = window.count();
  return Stream(
      Name("log", log.name), replicas_,
      {.expires = true, .drops_oldest = true, .ids_for = durable_limits::kDuplicateWindow},
      std::move(config));
}

Resource Layout::Positions(const LogSpec& log) const {
  return Stream(Name("positions", log.name), replicas_, {.keyed = true},
                {{"max_msgs_per_subject", 1}});
}

std::string WithReplicas(const std::string& request, int replicas) {
  json::value config = json::parse(request);
  config.as_object()["num_replicas"] = replicas;
  return json::serialize(config);
}

std::optional<std::string> TypeOfQueue(std::string_view description) {
  std::string type;
  if (!description.starts_with(kQueueDescription) ||
      !absl::Base64Unescape(std::string(description.substr(kQueueDescription.size())), &type)) {
    return std::nullopt;
  }
  return type;
}

std::string ReaderRequest(const std::string& stream, std::string_view pattern, uint64_t from) {
  return EphemeralRequest(stream, {{"deliver_policy", "by_start_sequence"},
                                   {"opt_start_seq", from},
                                   {"filter_subject", stream + "." + Tokens(pattern, true)}});
}

std::string SeekRequest(const std::string& stream, WallTime time) {
  const absl::Time start = absl::FromUnixNanos(time.time_since_epoch().count());
  return EphemeralRequest(
      stream,
      {{"deliver_policy", "by_start_time"},
       {"opt_start_time", absl::FormatTime(absl::RFC3339_full, start, absl::UTCTimeZone())}});
}

std::string EncodeRecord(DurableRecord record, int tries, std::string_view reason) {
  std::string payload(1, kFormatVersion);
  Codec<Payload>::Encode(
      {std::move(record.type), std::move(record.bytes), std::move(record.id),
       std::move(record.topic), tries,
       std::string(reason.substr(0, durable_limits::kReasonBytesMax)), record.sign},
      &payload);
  return payload;
}

StoredRecord DecodeRecord(std::string_view payload) {
  Payload read;
  if (!payload.starts_with(kFormatVersion) ||
      !Codec<Payload>::Decode(payload.substr(1), &read).ok()) {
    return {.record = {.type = std::string(kUnknownFormat), .bytes = std::string(payload)}};
  }
  return {.record = {std::move(read.type), std::move(read.bytes), std::move(read.id),
                     std::move(read.topic), read.sign},
          .tries = read.tries,
          .reason = std::move(read.reason)};
}

// The subject is $JS.ACK.stream.consumer.tries.sequence.delivery.time.pending (server/consumer.go,
// ackReply). Its second form has a domain and an account before the stream, and may go on.
std::optional<AckSubject> ParseAckSubject(std::string_view subject) {
  if (!subject.starts_with("$JS.ACK.") || std::ranges::any_of(subject, absl::ascii_isspace)) {
    return std::nullopt;
  }
  const std::vector<std::string> tokens = absl::StrSplit(std::string(subject), '.');
  if (tokens.size() != 9 && tokens.size() < 11) return std::nullopt;
  const size_t first = tokens.size() == 9 ? 4 : 6;
  AckSubject facts;
  int64_t time = 0;
  if (!absl::SimpleAtoi(tokens[first], &facts.tries) ||
      !absl::SimpleAtoi(tokens[first + 1], &facts.sequence) ||
      !absl::SimpleAtoi(tokens[first + 2], &facts.delivery) ||
      !absl::SimpleAtoi(tokens[first + 3], &time)) {
    return std::nullopt;
  }
  facts.stored_at = WallTime(Duration(time));
  return facts;
}

std::string EncodeLease(std::string_view subject, Time taken) {
  return absl::StrCat(std::string(subject), " ", taken.time_since_epoch().count());
}

std::optional<JobLease> ParseLease(std::string_view lease) {
  const size_t space = lease.find(' ');
  const std::string_view subject = lease.substr(0, space);
  const std::optional<AckSubject> job = ParseAckSubject(subject);
  int64_t taken = 0;
  if (!job || space == lease.npos ||
      !absl::SimpleAtoi(std::string(lease.substr(space + 1)), &taken)) {
    return std::nullopt;
  }
  return JobLease{std::string(subject), *job, Time(Duration(taken))};
}

Answer ParseAnswer(std::string_view text) {
  Answer answer;
  if (text.empty()) return answer;
  boost::system::error_code malformed;
  const json::value root = json::parse(json::string_view(text.data(), text.size()), malformed);
  if (malformed || !root.is_object()) {
    answer.error = absl::DeadlineExceededError("the answer is not one of JetStream");
    return answer;
  }
  if (const json::value& error = Field(root, "error"); !error.is_null()) {
    answer.error_code = static_cast<int>(Number(Field(error, "err_code")));
    const std::string why = Text(Field(error, "description"));
    answer.error = ErrorOf(answer.error_code, why);
    // A failure of the disk has the same code (nats-server, server/store.go, ErrMaxMsgs).
    answer.is_at_limit = why == "maximum messages exceeded" || why == "maximum bytes exceeded";
    return answer;
  }
  answer.write = {Number(Field(root, "seq")), Field(root, "duplicate") == json::value(true)};
  // A replicated stream notes an id before it stores the message, and keeps it after a refusal
  // (nats-server 2.10.14 to 2.10.29, jetstream_cluster.go, processClusteredInboundMsg).
  if (answer.write.duplicate && answer.write.sequence == 0) {
    answer.error = absl::DeadlineExceededError(
        "the server knows the id of the record, but has not stored it; nats-server 2.10 keeps an "
        "id that it has refused for two minutes");
  }
  answer.description = Text(Field(Field(root, "config"), "description"));
  if (Field(root, "state").is_object()) answer.config = json::serialize(Field(root, "config"));
  answer.domain = Text(Field(root, "domain"));
  answer.created = TimeOf(Field(root, "created"));
  answer.replicas = Number(Field(Field(root, "config"), "num_replicas"));
  const json::value& group = Field(root, "cluster");
  // A single leaf node gives its own name as that of its cluster.
  answer.clustered = !answer.config.empty() && !Text(Field(group, "name")).empty() &&
                     Text(Field(group, "name")) != Text(Field(group, "leader"));
  if (answer.replicas > 1 && !answer.config.empty() && group.is_object() &&
      Text(Field(group, "leader")).empty()) {
    // Any replica answers then, also one that has missed writes.
    answer.error =
        absl::UnavailableError("the stream has no leader: most of its servers must be up");
  }
  answer.messages = Number(Field(Field(root, "state"), "messages"));
  answer.first_sequence = Number(Field(Field(root, "state"), "first_seq"));
  answer.last_sequence = Number(Field(Field(root, "state"), "last_seq"));
  answer.first_stored_at = TimeOf(Field(Field(root, "state"), "first_ts"));
  answer.last_stored_at = TimeOf(Field(Field(root, "state"), "last_ts"));
  answer.messages_max = Number(Field(Field(root, "config"), "max_msgs"));
  if (const json::object* subjects = Field(Field(root, "state"), "subjects").if_object()) {
    for (const auto& entry : *subjects) answer.subjects.emplace_back(entry.key_c_str());
  }
  if (const json::array* streams = Field(root, "streams").if_array()) {
    for (const json::value& name : *streams) answer.streams.push_back(Text(name));
    answer.streams_total = Number(Field(root, "total"));
  }
  answer.batch_max = Number(Field(Field(root, "config"), "max_batch"));
  answer.consumer = Text(Field(root, "name"));
  if (!answer.consumer.empty()) answer.unfit_setting = UnfitSetting(Field(root, "config"));
  answer.delivered_sequence = Number(Field(Field(root, "delivered"), "stream_seq"));
  answer.acknowledged_sequence = Number(Field(Field(root, "ack_floor"), "stream_seq"));
  answer.deliveries = Number(Field(Field(root, "delivered"), "consumer_seq"));
  if (const json::value& message = Field(root, "message"); message.is_object()) {
    answer.message = MessageOf(message);
    absl::Base64Unescape(Text(Field(message, "hdrs")), &answer.headers);
  }
  return answer;
}

}  // namespace quern::jetstream
