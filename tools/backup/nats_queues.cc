// Queues on JetStream. docs/internals/durable.md describes their streams.

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>
#include <boost/json/serialize.hpp>

#include "json_fields.h"
#include "quern/channel/internal/jetstream_names.h"
#include "quern/cluster/internal/nats_servers.h"
#include "quern/runtime/random.h"
#include "tools/backup/parts.h"
#include "tools/backup/queues.h"
#include "tools/replicas/jetstream_api.h"

namespace quern::tools {
namespace {

constexpr size_t kPlaceBytesInStreamName = 32;

class NatsQueues final : public Queues {
 public:
  NatsQueues(JetStreamApi& api, std::string place) : api_(api), place_(std::move(place)) {}

  Status ReadNew(const RecordVisitor& visit) override {
    const StatusOr<std::vector<std::string>> streams = Streams(/*of_queues=*/true);
    if (!streams.ok()) return streams.status();
    for (const std::string& stream : *streams) {
      if (Status read = ReadStream(stream, visit); !read.ok()) return read;
    }
    return absl::OkStatus();
  }

  StatusOr<size_t> CountJobs() override {
    const StatusOr<std::vector<std::string>> streams = Streams(/*of_queues=*/true);
    if (!streams.ok()) return streams.status();
    size_t jobs = 0;
    for (const std::string& stream : *streams) {
      const StatusOr<Info> info = InfoOf(stream);
      if (!info.ok()) return info.status();
      jobs += cluster::NumberOf(info->state, "messages");
    }
    return jobs;
  }

  StatusOr<bool> HasTopics() override {
    const StatusOr<std::vector<std::string>> streams = Streams(/*of_queues=*/false);
    if (!streams.ok()) return streams.status();
    return !streams->empty();
  }

  // A stream is deleted and not purged, because its settings and its consumer may differ.
  Status Replace(const RecordSource& records) override {
    const StatusOr<Info> bucket = InfoOf("KV_" + cluster::BucketOf(place_) + "-state");
    if (!bucket.ok()) return bucket.status();
    const uint64_t replicas = cluster::NumberOf(bucket->config, "num_replicas");
    const StatusOr<std::vector<std::string>> streams = Streams(/*of_queues=*/true);
    if (!streams.ok()) return streams.status();
    for (const std::string& stream : *streams) {
      const Status deleted = api_.Ask("STREAM.DELETE." + stream, {}).status();
      if (!deleted.ok()) return deleted;
    }
    uint64_t id = SystemRandom().Next();
    return records([&](const StoredState& part) {
      if (part.id.kind == kQueuePart) return Create(part, replicas);
      if (part.id.kind != kJobPart) return absl::OkStatus();
      return api_.Publish(part.id.key + ".job", absl::StrCat("r", ++id), part.snapshot.data);
    });
  }

 private:
  struct Info {
    boost::json::object config;
    boost::json::object state;
  };

  StatusOr<std::vector<std::string>> Streams(bool of_queues) {
    StatusOr<std::vector<std::string>> names = api_.StreamNames();
    if (!names.ok()) return names;
    std::erase_if(*names, [&](const std::string& name) {
      if (!jetstream::IsStreamOf(place_, name)) return true;
      const std::string kind = name.substr(place_.size());
      return of_queues != (kind.starts_with("-jobs-") || kind.starts_with("-dead-"));
    });
    return names;
  }

  StatusOr<Info> InfoOf(const std::string& stream) {
    const StatusOr<boost::json::object> info = api_.Ask("STREAM.INFO." + stream, {});
    if (!info.ok()) return info.status();
    const boost::json::object* const config = cluster::ObjectOf(*info, "config");
    const boost::json::object* const state = cluster::ObjectOf(*info, "state");
    if (config != nullptr && state != nullptr) return Info{*config, *state};
    return absl::FailedPreconditionError("JetStream does not describe the stream " + stream);
  }

  // Reads up to the job that is the last one now, so that it ends while producers run.
  Status ReadStream(const std::string& stream, const RecordVisitor& visit) {
    const StatusOr<Info> info = InfoOf(stream);
    if (!info.ok()) return info.status();
    const auto [entry, is_new] = next_.emplace(stream, 1);
    Status status;
    if (is_new) status = visit(Part(kQueuePart, stream, boost::json::serialize(info->config)));
    const uint64_t last = cluster::NumberOf(info->state, "last_seq");
    for (uint64_t& next = entry->second; status.ok() && next <= last;) {
      const StatusOr<boost::json::object> answer =
          api_.Ask("STREAM.MSG.GET." + stream, {{"seq", next}, {"next_by_subj", ">"}});
      if (!answer.ok()) return absl::IsNotFound(answer.status()) ? status : answer.status();
      const boost::json::object* const job = cluster::ObjectOf(*answer, "message");
      std::string payload;
      if (job == nullptr || cluster::NumberOf(*job, "seq") < next ||
          !absl::Base64Unescape(cluster::TextOf(*job, "data"), &payload)) {
        return absl::FailedPreconditionError("JetStream returns a malformed job of " + stream);
      }
      next = cluster::NumberOf(*job, "seq") + 1;
      status = visit(Part(kJobPart, stream, std::move(payload)));
    }
    return status;
  }

  // The settings that describe the former servers stay behind.
  Status Create(const StoredState& queue, uint64_t replicas) {
    std::optional<boost::json::object> config = cluster::ParseObject(queue.snapshot.data);
    if (!config) return absl::DataLossError("the settings of " + queue.id.key + " are malformed");
    config->erase("metadata");
    config->erase("placement");
    (*config)["num_replicas"] = std::max<uint64_t>(replicas, 1);
    return api_.Ask("STREAM.CREATE." + queue.id.key, *config).status();
  }

  JetStreamApi& api_;
  const std::string place_;
  std::map<std::string, uint64_t> next_;  // per stream, the first sequence that was not read
};

}  // namespace

std::unique_ptr<Queues> NatsQueuesOf(JetStreamApi& api, const std::string& place) {
  if (place.size() >= kPlaceBytesInStreamName) return nullptr;
  return std::make_unique<NatsQueues>(api, place);
}

}  // namespace quern::tools
