#include "jetstream_wire.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

#include <absl/algorithm/container.h>
#include <absl/strings/escaping.h>
#include <absl/time/time.h>
#include <boost/json/src.hpp>  // this file compiles the library for all others

#include "json_fields.h"

namespace quern::cluster {
namespace {

// Error codes of nats-server (server/errors.json). The answers to a publish are created in
// stream.go (processJetStreamMsg), jetstream_cluster.go (processClusteredInboundMsg) and
// jetstream_batching.go.
constexpr int kWrongLastSequence = 10071;
constexpr int kNoMessageFound = 10037;
constexpr int kStreamNotFound = 10059;

// Reported before anything is stored: the mutation is guaranteed not applied.
constexpr std::array kNotStored{
    10008,  // temporarily unavailable
    10009,  // not the leader
    10028,  // memory resources exceeded
    10035,  // account not found
    10039,  // not enabled for the account
    10047,  // storage resources exceeded
    10059,  // no such stream
    10060,  // another stream than expected
    10076,  // JetStream not enabled
    10109,  // sealed
    10118,  // stream offline
    10167,  // too many requests
    10194,  // stream offline, with a reason
};

// The same, and no later attempt with this value can succeed.
constexpr std::array kNeverStored{
    10054,  // message larger than the stream takes
    10097,  // headers larger than 64 KiB
};

// Reported from 2.11 on, while another conditional write to the subject is in progress on a
// replicated stream.
constexpr std::array kSubjectBusy{
    10163,  // expected last sequence temporarily unavailable
    10164,  // wrong last sequence, without saying which
};

// Before 2.10.11, a server that is not clustered first stores the message, which drops the
// subject's previous one. It then finds that the account exceeds its limits and removes the new
// message as well (v2.9.10, stream.go).
constexpr std::array kMayHaveDeleted{
    10002,  // account resource limits
    10120,  // no limits for the account's tier
    10077,  // storing failed
};

// The leader of a replicated stream may report this for a message that its followers store.
constexpr int kInsufficientResources = 10023;

// The account or the server has reached its limit on storage.
constexpr std::array kNoSpace{10002, kInsufficientResources, 10047};

// Returns what an operator can do if the error says that space is lacking, and else nothing. Only the
// description tells the limits of a stream from other failures to store (server/store.go).
std::string_view RemedyIfFull(int code, std::string_view description) {
  if (description == "maximum bytes exceeded") return "raise its max_bytes (nats stream edit)";
  if (description == "maximum messages exceeded") return "raise its max_msgs (nats stream edit)";
  if (absl::c_linear_search(kNoSpace, code)) return "raise the limits of JetStream and the account";
  return {};
}

// Returns the answer's error, or OK if it has none.
Status ErrorOf(const json::object& answer, int not_found_code) {
  const json::object* error = ObjectOf(answer, "error");
  if (error == nullptr) return absl::OkStatus();
  const auto code = static_cast<int>(NumberOf(*error, "err_code"));
  const std::string words = TextOf(*error, "description") + " (" + std::to_string(code) + ")";
  return code == not_found_code ? absl::NotFoundError(words) : absl::UnavailableError(words);
}

Status NotAnAnswer() { return absl::DataLossError("not an answer of JetStream"); }

}  // namespace

PublishAnswer ParsePublishAnswer(std::string_view text) {
  PublishAnswer parsed;
  CasResult& result = parsed.result;
  const std::optional<json::object> answer = ParseObject(text);
  const uint64_t sequence = answer ? NumberOf(*answer, "seq") : 0;
  const json::object* const error = answer ? ObjectOf(*answer, "error") : nullptr;
  if (error == nullptr) {
    if (sequence == 0) {
      result.detail = std::string(NotAnAnswer().message());
    } else {
      result = {CasOutcome::kApplied, sequence, {}};
    }
    return parsed;
  }
  const auto code = static_cast<int>(NumberOf(*error, "err_code"));
  const std::string words = TextOf(*error, "description");
  result.detail = words + " (" + std::to_string(code) + ")";
  parsed.error_code = code;
  result.permanent = absl::c_linear_search(kNeverStored, code);
  parsed.remedy_if_full = RemedyIfFull(code, words);
  if (code == kWrongLastSequence) {
    result.outcome = CasOutcome::kRefused;
    // The description ends with the subject's sequence: "wrong last sequence: 42".
    const size_t digits = words.find_last_not_of("0123456789") + 1;
    std::from_chars(words.data() + digits, words.data() + words.size(), parsed.last_sequence);
  } else if (absl::c_linear_search(kNotStored, code) || result.permanent) {
    result.outcome = CasOutcome::kUnsent;
  } else if (absl::c_linear_search(kSubjectBusy, code)) {
    result.outcome = CasOutcome::kUnsent;
    parsed.next = PublishAnswer::Next::kRepeat;
  } else if (absl::c_linear_search(kMayHaveDeleted, code) || code == kInsufficientResources) {
    parsed.next = PublishAnswer::Next::kProbe;
  }
  return parsed;
}

std::string StoredMessage::Header(std::string_view name) const {
  const std::string label = "\n" + std::string(name) + ": ";
  const size_t found = headers.find(label);
  if (found == headers.npos) return "";
  const size_t begin = found + label.size();
  return headers.substr(begin, headers.find('\r', begin) - begin);
}

std::string LastMessageRequest(std::string_view subject) {
  return json::serialize(
      json::object{{"last_by_subj", json::string_view(subject.data(), subject.size())}});
}

std::string NextMessageRequest(std::string_view filter, uint64_t sequence) {
  return json::serialize(json::object{
      {"seq", sequence}, {"next_by_subj", json::string_view(filter.data(), filter.size())}});
}

StatusOr<StoredMessage> ParseStoredMessage(std::string_view text) {
  const std::optional<json::object> answer = ParseObject(text);
  if (!answer) return NotAnAnswer();
  if (Status status = ErrorOf(*answer, kNoMessageFound); !status.ok()) return status;
  const json::object* message = ObjectOf(*answer, "message");
  if (message == nullptr) return NotAnAnswer();
  StatusOr<std::string> value = DecodeBase64(TextOf(*message, "data"));
  StatusOr<std::string> headers = DecodeBase64(TextOf(*message, "hdrs"));
  StoredMessage stored;
  stored.subject = TextOf(*message, "subject");
  stored.sequence = NumberOf(*message, "seq");
  if (!value.ok() || !headers.ok() || stored.sequence == 0) return NotAnAnswer();
  stored.value = *std::move(value);
  stored.deleted = headers->find("KV-Operation: DEL") != std::string::npos ||
                   headers->find("KV-Operation: PURGE") != std::string::npos;
  stored.headers = *std::move(headers);
  return stored;
}

std::string StreamSummaryRequest(std::string_view subjects_filter) {
  return json::serialize(json::object{
      {"subjects_filter", json::string_view(subjects_filter.data(), subjects_filter.size())}});
}

std::string StepDownRequest(std::string_view preferred) {
  json::object placement;
  placement["preferred"] = json::string_view(preferred.data(), preferred.size());
  json::object request;
  request["placement"] = std::move(placement);
  return json::serialize(request);
}

StatusOr<StreamSummary> ParseStreamSummary(std::string_view text) {
  const std::optional<json::object> answer = ParseObject(text);
  if (!answer) return NotAnAnswer();
  if (Status status = ErrorOf(*answer, kStreamNotFound); !status.ok()) return status;
  const json::object* state = ObjectOf(*answer, "state");
  if (state == nullptr) return NotAnAnswer();
  StreamSummary summary;
  summary.created = TextOf(*answer, "created");
  absl::Time created;
  absl::Time first;
  summary.has_older_record =
      NumberOf(*state, "messages") > 0 &&
      absl::ParseTime(absl::RFC3339_full, summary.created, &created, nullptr) &&
      absl::ParseTime(absl::RFC3339_full, TextOf(*state, "first_ts"), &first, nullptr) &&
      first < created;
  summary.last_sequence = NumberOf(*state, "last_seq");
  // While a message replaces another one, both may be counted, because the server releases its lock in
  // between (2.15.2, server/filestore.go, storeRawMsg).
  summary.keys = std::min(NumberOf(*state, "messages"), NumberOf(*state, "num_subjects"));
  if (const json::object* config = ObjectOf(*answer, "config")) {
    summary.replicas = std::max(static_cast<int>(NumberOf(*config, "num_replicas")), 1);
    const auto limit = static_cast<int64_t>(NumberOf(*config, "max_msg_size"));
    if (limit > 0) summary.message_bytes_max = limit;
  }
  const json::object* group = ObjectOf(*answer, "cluster");
  // A single server names no cluster, or itself if it is a leaf node (server.go, NewServer).
  summary.clustered = group != nullptr && !TextOf(*group, "name").empty() &&
                      TextOf(*group, "name") != TextOf(*group, "leader");
  if (summary.replicas > 1 && group != nullptr && TextOf(*group, "leader").empty()) {
    // Any replica answers then, also one that has missed writes.
    return absl::UnavailableError("the stream has no leader: most of its servers must be up");
  }
  if (group != nullptr) summary.leader = TextOf(*group, "leader");
  if (group != nullptr) summary.leader_since = TextOf(*group, "leader_since");
  for (const json::value& replica :
       group == nullptr ? json::array() : ArrayOf(*group, "replicas")) {
    const json::object* const fields = replica.if_object();
    if (fields == nullptr) continue;
    summary.followers.push_back(
        {TextOf(*fields, "name"), FlagOf(*fields, "current") && !FlagOf(*fields, "offline"),
         Duration(std::min<uint64_t>(NumberOf(*fields, "active"), INT64_MAX))});
  }
  if (const json::object* subjects = ObjectOf(*state, "subjects")) {
    for (const auto& subject : *subjects) {
      summary.subjects.emplace_back(subject.key().data(), subject.key().size());
    }
  }
  summary.subjects_total = std::max(NumberOf(*answer, "total"), summary.subjects.size());
  return summary;
}

StreamConfigAnswer ParseStreamConfig(std::string_view text) {
  const json::object answer = ParseObject(text).value_or(json::object());
  if (const json::object* error = ObjectOf(answer, "error")) {
    return {.error = TextOf(*error, "description"),
            .error_code = static_cast<int>(NumberOf(*error, "err_code"))};
  }
  const json::object* config = ObjectOf(answer, "config");
  if (config == nullptr) return {.error = std::string(NotAnAnswer().message())};
  return {.config = json::serialize(*config)};
}

StatusOr<ServerInfo> ParseServerInfo(std::string_view text) {
  const std::optional<json::object> answer = ParseObject(text);
  ServerInfo info;
  if (answer) info.version = TextOf(*answer, "version");
  if (info.version.empty()) return absl::DataLossError("not the greeting of a nats-server");
  info.name = TextOf(*answer, "server_name");
  info.id = TextOf(*answer, "server_id");
  info.cluster = TextOf(*answer, "cluster");
  info.tls_required = FlagOf(*answer, "tls_required");
  const json::value* const urls = answer->if_contains("connect_urls");
  if (urls == nullptr || !urls->is_array()) return info;
  for (const json::value& url : urls->get_array()) {
    if (url.is_string()) info.cluster_addresses.emplace_back(url.get_string().c_str());
  }
  return info;
}

StatusOr<int64_t> ParseTokenExpiry(std::string_view token) {
  const size_t begin = token.find('.') + 1;  // 0 if there is none
  const size_t end = token.find('.', begin);
  std::optional<json::object> claims;
  if (std::string text; begin > 0 && end != std::string_view::npos &&
                        absl::WebSafeBase64Unescape({token.data() + begin, end - begin}, &text)) {
    claims = ParseObject(text);
  }
  if (!claims) return absl::DataLossError("not a JSON Web Token");
  return static_cast<int64_t>(NumberOf(*claims, "exp"));
}

StatusOr<std::string> DecodeBase64(std::string_view text) {
  if (text.size() % 4 != 0) return absl::InvalidArgumentError("base64: length");
  std::string bytes;
  if (!absl::Base64Unescape({text.data(), text.size()}, &bytes)) {
    return absl::InvalidArgumentError("base64: character");
  }
  return bytes;
}

}  // namespace quern::cluster
