#include "tools/replicas/jetstream_api.h"

#include <algorithm>
#include <future>
#include <optional>

#include <absl/strings/str_cat.h>
#include <boost/json/serialize.hpp>

#include "json_fields.h"
#include "quern/cluster/internal/replica_choice.h"

namespace quern::tools {
namespace {

namespace json = boost::json;
using cluster::ArrayOf;
using cluster::FlagOf;
using cluster::NumberOf;
using cluster::ObjectOf;
using cluster::TextOf;

constexpr Duration kAnswerTimeout = std::chrono::seconds(5);
constexpr Duration kConnectTimeout = std::chrono::seconds(5);
constexpr Duration kElectionTimeout = std::chrono::seconds(30);
constexpr Duration kRequestPause = std::chrono::milliseconds(100);
// While a stream takes writes, the slower follower is seldom current (server/raft.go, Peers). It counts
// as complete within these limits.
constexpr uint64_t kFollowerLagMax = 100;
constexpr Duration kFollowerSilenceMax = std::chrono::seconds(1);
constexpr uint64_t kTemporarilyUnavailable = 10008;  // nats-server, server/errors.json
constexpr uint64_t kNoMessageFound = 10037;

// Returns why the Raft group in the description of a stream or consumer lacks a complete replica, or "".
// The leader lists its followers, and marks one that still copies as not current (nats-server 2.15.2,
// server/jetstream_cluster.go, clusterInfo and checkClusterInfo).
std::string LackOf(const json::object& description, int replicas) {
  const json::object* const group = ObjectOf(description, "cluster");
  if (group == nullptr) return {};
  if (TextOf(*group, "leader").empty()) return "there is no leader";
  const json::array followers = ArrayOf(*group, "replicas");
  for (const json::value& value : followers) {
    if (!value.is_object()) continue;
    const json::object& follower = value.get_object();
    const std::string name = TextOf(follower, "name");
    if (FlagOf(follower, "offline")) return name + " is offline";
    if (FlagOf(follower, "current")) continue;
    const uint64_t lag = NumberOf(follower, "lag");
    const uint64_t silence = NumberOf(follower, "active");  // in nanoseconds; 0: never heard
    const bool answers = silence > 0 && std::cmp_less(silence, kFollowerSilenceMax.count());
    if (answers && lag > 0 && lag <= kFollowerLagMax) continue;
    return lag == 0 ? name + " is copying" : absl::StrCat(name, " is ", lag, " writes behind");
  }
  const bool is_whole = std::cmp_greater_equal(followers.size() + 1, replicas);
  return is_whole && ObjectOf(*group, "desired") == nullptr ? ""
                                                            : "the servers are forming a group";
}

Status ErrorIn(const json::object& answer) {
  const json::object* const error = ObjectOf(answer, "error");
  if (error == nullptr) return absl::OkStatus();
  const uint64_t code = NumberOf(*error, "err_code");
  std::string text =
      absl::StrCat("JetStream says: ", TextOf(*error, "description"), " (", code, ")");
  if (code == kTemporarilyUnavailable) return absl::UnavailableError(text);
  if (code == kNoMessageFound) return absl::NotFoundError(text);
  if (code == cluster::ReplicaChoice::kNoPeers) text += ": start or add servers, or lower --count";
  return absl::FailedPreconditionError(text);
}

}  // namespace

StatusOr<JetStreamApi> JetStreamApi::Create(const std::string& url,
                                            cluster::NatsSecurity security) {
  auto client = cluster::NatsClient::Create(
      {.url = url, .security = std::move(security), .logger = &NullLogger()}, [] {});
  if (!client.ok()) return client.status();
  return JetStreamApi(*std::move(client));
}

StatusOr<std::string> JetStreamApi::Send(const std::string& subject, const Headers& headers,
                                         const std::string& payload, Duration delay) {
  // The loop may still be inside set_value() when this call returns.
  const auto result = std::make_shared<std::promise<StatusOr<std::string>>>();
  std::future<StatusOr<std::string>> future = result->get_future();
  const auto send = [=, client = client_.get()] {
    if (Status state = client->state(); !state.ok()) return result->set_value(state);
    client->Request(
        subject, headers, payload, kAnswerTimeout, [result](StatusOr<std::string_view> text) {
          result->set_value(text.ok() ? StatusOr<std::string>(std::string(*text)) : text.status());
        });
  };
  client_->Post([=, client = client_.get()] { client->After(delay, send); });
  return future.get();
}

StatusOr<json::object> JetStreamApi::Ask(const std::string& subject, const json::object& body) {
  return Repeat("$JS.API." + subject, {}, body.empty() ? "" : json::serialize(body));
}

StatusOr<uint64_t> JetStreamApi::Publish(const std::string& subject, const std::string& id,
                                         const std::string& payload) {
  const StatusOr<json::object> stored = Repeat(subject, {{"Nats-Msg-Id", id}}, payload);
  if (!stored.ok()) return stored.status();
  return NumberOf(*stored, "seq");
}

StatusOr<json::object> JetStreamApi::Repeat(const std::string& subject, const Headers& headers,
                                            const std::string& payload) {
  const Time began = SystemClock().Now();
  for (Duration delay = Duration::zero();; delay = kRequestPause) {
    const StatusOr<std::string> text = Send(subject, headers, payload, delay);
    std::optional<json::object> answer = text.ok() ? cluster::ParseObject(*text) : std::nullopt;
    if (text.ok() && !answer) return absl::FailedPreconditionError("this is not JetStream");
    const Status status = text.ok() ? ErrorIn(*answer) : text.status();
    if (status.ok()) return *std::move(answer);
    if (absl::IsPermissionDenied(status) || absl::IsFailedPrecondition(status)) return status;
    if (absl::IsInvalidArgument(status) || (text.ok() && absl::IsNotFound(status))) return status;
    const Duration limit = absl::IsUnavailable(text.status()) ? kConnectTimeout : kElectionTimeout;
    if (SystemClock().Now() - began >= limit) return absl::UnavailableError(status.message());
  }
}

// JetStream lists streams in order, but only by offset, and a deletion moves names into an earlier page. So
// each page has to begin with a name that is not beyond the last one, or else the listing steps back.
StatusOr<std::vector<std::string>> JetStreamApi::StreamNames() {
  std::vector<std::string> names;
  for (size_t offset = 0;;) {
    const StatusOr<json::object> answer = Ask("STREAM.NAMES", {{"offset", offset}});
    if (!answer.ok()) return answer.status();
    std::vector<std::string> page;
    for (const json::value& name : ArrayOf(*answer, "streams")) {
      if (name.is_string()) page.emplace_back(name.get_string().c_str());
    }
    std::ranges::sort(page);
    if (offset > 0 && (page.empty() || page.front() > names.back())) {
      offset /= 2;
      continue;
    }
    names.insert(names.end(),
                 names.empty() ? page.begin() : std::ranges::upper_bound(page, names.back()),
                 page.end());
    if (page.size() <= 1 || offset + page.size() >= NumberOf(*answer, "total")) return names;
    offset += page.size() - 1;
  }
}

StatusOr<StreamCopies> JetStreamApi::Describe(const std::string& stream) {
  const StatusOr<json::object> info = Ask("STREAM.INFO." + stream, {});
  if (!info.ok()) return info.status();
  const json::object* const config = ObjectOf(*info, "config");
  const json::object* const state = ObjectOf(*info, "state");
  if (config == nullptr || state == nullptr) {
    return absl::FailedPreconditionError("JetStream does not describe the stream");
  }
  const json::object* const group = ObjectOf(*info, "cluster");
  const std::string cluster = group == nullptr ? "" : TextOf(*group, "name");
  StreamCopies copies{.config = *config,
                      .replicas = std::max(static_cast<int>(NumberOf(*config, "num_replicas")), 1),
                      // A single leaf node gives its own name as that of its cluster.
                      .clustered = !cluster.empty() && cluster != TextOf(*group, "leader"),
                      .bytes = NumberOf(*state, "bytes")};
  copies.lack = LackOf(*info, copies.replicas);
  if (!copies.lack.empty() || TextOf(*config, "retention") != "workqueue") return copies;

  const StatusOr<json::object> list = Ask("CONSUMER.LIST." + stream, {});
  if (!list.ok()) return list.status();
  if (!ArrayOf(*list, "missing").empty()) copies.lack = "its consumer does not answer";
  for (const json::value& consumer : ArrayOf(*list, "consumers")) {
    if (!consumer.is_object()) continue;
    const std::string lack = LackOf(consumer.get_object(), copies.replicas);
    if (!lack.empty()) copies.lack = "for its consumer, " + lack;
  }
  return copies;
}

Status JetStreamApi::SetReplicas(const std::string& stream, const StreamCopies& present,
                                 int replicas) {
  json::object config = present.config;
  config["num_replicas"] = replicas;
  return Ask("STREAM.UPDATE." + stream, config).status();
}

}  // namespace quern::tools
