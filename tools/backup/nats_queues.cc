// Queues and topics on JetStream. docs/internals/durable-work.md describes their streams.

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include <absl/strings/str_replace.h>
#include <boost/json/serialize.hpp>

#include "jetstream_format.h"
#include "jetstream_subjects.h"
#include "json_fields.h"
#include "quern/channel/internal/jetstream_names.h"
#include "quern/channel/internal/parking.h"
#include "quern/cluster/internal/nats_servers.h"
#include "quern/runtime/codec.h"
#include "tools/backup/heard_jobs.h"
#include "tools/backup/nats_stream.h"
#include "tools/backup/parts.h"
#include "tools/backup/queues.h"

namespace quern::tools {
namespace {

constexpr size_t kPlaceBytesInStreamName = 32;

// Returns the cluster or datacenter whose states are in this stream, or "". It undoes BucketOf().
std::string PlaceOfBucket(std::string_view stream) {
  constexpr std::string_view kFront = "KV_";
  constexpr std::string_view kEnd = "-state";
  if (!stream.starts_with(kFront) || !stream.ends_with(kEnd)) return {};
  const std::string bucket(
      stream.substr(kFront.size(), stream.size() - kFront.size() - kEnd.size()));
  return cluster::UnescapeKeyToken(absl::StrReplaceAll(bucket, {{"__", "_"}, {"_", "="}}))
      .value_or("");
}

Status UnclearStream(const std::string& stream, const std::string& why) {
  return absl::FailedPreconditionError(
      "cannot tell whose jobs or topics " + stream + " has, because " + why +
      ": add --states-only, and copy the streams with `nats stream backup`");
}

// A position names the time of its message, which a restore changes. Without that time it is trusted.
Status VisitPosition(const NatsStream::Message& position, const RecordVisitor& visit) {
  DurableRecord record = jetstream::DecodeRecord(position.payload).record;
  record.id.clear();
  return visit(Part(kPositionPart, position.subject, jetstream::EncodeRecord(std::move(record))));
}

// Returns true for a message that Parking::DiscardOfGrain() removes for one of the grains.
bool IsParkedFor(const std::set<std::string>& grains, const StoredState& part) {
  if (grains.empty() || part.id.kind != kJobPart) return false;
  const DurableRecord record = jetstream::DecodeRecord(part.snapshot.data).record;
  durable::ParkedLetter letter;
  if (record.type != durable::kParkedType ||
      !DerivedCodec<durable::ParkedLetter>::Decode(record.bytes, &letter).ok()) {
    return false;
  }
  if (grains.contains(letter.receiver)) return true;
  if (!letter.source.starts_with(durable::kOutboxSource)) return false;
  const std::string route = letter.source.substr(durable::kOutboxSource.size());
  return grains.contains(route.substr(0, route.rfind(" to " + letter.receiver)));
}

// Returns the subject to which the jobs of a stream are sent, which may name a domain, and the room for them.
HeardJobs::Source SourceOf(const std::string& stream, const NatsStream::Info& info) {
  jetstream::StreamRoots roots;
  roots.Learn(boost::json::serialize(info.config));
  const uint64_t limit = cluster::NumberOf(info.config, "max_msgs");  // 0 without a limit
  return {.stream = stream,
          .subject = roots.Of(stream) + ".job",
          .room = limit == 0 ? UINT64_MAX : limit - std::min(limit, info.messages)};
}

class NatsQueues final : public Queues {
 public:
  NatsQueues(JetStreamApi& api, cluster::NatsClient::Options servers, std::string place)
      : api_(api), servers_(std::move(servers)), place_(std::move(place)) {}

  Status ReadNew(RecordBackup which, const RecordVisitor& visit) override {
    return ForEachStream(which, [&](NatsStream& stream) { return Read(which, stream, visit); });
  }

  Status ReadBeforeMoment(const RecordVisitor& visit) override {
    std::vector<HeardJobs::Source> sources;
    Status described = ForEachStream(RecordBackup::kQueue, [&](NatsStream& stream) {
      const StatusOr<NatsStream::Info> info = stream.Describe();
      if (info.ok()) sources.push_back(SourceOf(stream.name(), *info));
      return info.status();
    });
    if (!described.ok()) return described;
    heard_.Start(servers_, sources);
    return ReadNew(RecordBackup::kQueue, visit);
  }

  // A job that was sent and finished between the two reads leaves a gap in the sequences of its queue.
  StatusOr<std::string> ReadAfterMoment(const RecordVisitor& visit) override {
    is_after_moment_ = true;
    Status status = ReadNew(RecordBackup::kQueue, visit);
    is_after_moment_ = false;
    heard_.Stop(/*awaits_last=*/status.ok() && !gaps_.empty());
    std::string doubt;
    for (const auto& [stream, finished] : gaps_) {
      if (status.ok()) status = VisitHeard(stream, nullptr, visit);
      if (doubt.empty()) doubt = heard_.Doubt(stream, finished);
    }
    if (!status.ok()) return status;
    return doubt;
  }

  StatusOr<size_t> Count(RecordBackup which) override {
    size_t messages = 0;
    const Status counted = ForEachStream(which, [&](NatsStream& stream) {
      const StatusOr<NatsStream::Info> info = stream.Describe();
      if (info.ok()) messages += info->messages;
      return info.status();
    });
    if (!counted.ok()) return counted;
    return messages;
  }

  // A stream is deleted and not purged, because its settings and its consumer may differ.
  Status Replace(const RecordSource& records, bool with_topics,
                 const std::set<std::string>& erased) override {
    const auto bucket = NatsStream(api_, "KV_" + cluster::BucketOf(place_) + "-state").Describe();
    if (!bucket.ok()) return bucket.status();
    const uint64_t replicas = cluster::NumberOf(bucket->config, "num_replicas");
    const auto remove = [this](const NatsStream& stream) {
      return api_.Ask("STREAM.DELETE." + stream.name(), {}).status();
    };
    Status status = ForEachStream(RecordBackup::kQueue, remove);
    if (status.ok() && with_topics) status = ForEachStream(RecordBackup::kLog, remove);
    if (status.ok() && with_topics) status = ForEachStream(RecordBackup::kPositions, remove);
    const auto write = [&](const StoredState& part) {
      return IsParkedFor(erased, part) ? absl::OkStatus() : Write(part, replicas);
    };
    if (status.ok()) status = records(write);
    for (auto& [name, target] : targets_) {
      if (status.ok()) status = target.stream.SkipTo(target.last);
    }
    return status;
  }

 private:
  struct Target {
    NatsStream stream;
    uint64_t last = 0;  // of a log, whose last messages may have been deleted
  };

  Status ForEachStream(RecordBackup which, const std::function<Status(NatsStream&)>& visit) {
    const StatusOr<std::vector<std::string>> names = api_.StreamNames();
    if (!names.ok()) return names.status();
    for (const std::string& name : *names) {
      if (!jetstream::IsStreamOf(place_, name)) continue;
      if (Status own = CheckIsOwn(name, *names); !own.ok()) return own;
      const std::string rest = name.substr(place_.size() + 1);
      const auto* const known = cluster::internal::FindRecordClass(
          cluster::internal::RecordPlace::kStream, rest.substr(0, rest.find('-')));
      if (known == nullptr) return absl::InternalError("unknown class of the stream " + name);
      if (known->backup != which) continue;
      NatsStream stream(api_, name);
      if (Status visited = visit(stream); !visited.ok()) return visited;
    }
    return absl::OkStatus();
  }

  Status CheckIsOwn(const std::string& stream, const std::vector<std::string>& all) const {
    if (place_.size() >= kPlaceBytesInStreamName) {
      return UnclearStream(stream, "the name " + place_ + " has 32 bytes or more");
    }
    for (const std::string& name : all) {
      const std::string other = PlaceOfBucket(name);
      if (other.empty() || other == place_ || !jetstream::IsStreamOf(other, stream)) continue;
      return UnclearStream(stream, "the streams of " + other + " are named alike");
    }
    return absl::OkStatus();
  }

  // Reads up to the message that is the last one now, so that it ends while producers run.
  Status Read(RecordBackup which, NatsStream& stream, const RecordVisitor& visit) {
    const StatusOr<NatsStream::Info> info = stream.Describe();
    if (!info.ok()) return info.status();
    const bool is_queue = which == RecordBackup::kQueue;
    StoredState head = Part(is_queue ? kQueuePart : kTopicsPart, stream.name(),
                            boost::json::serialize(info->config));
    if (which == RecordBackup::kLog)
      head.snapshot.marks = {{"first", info->first}, {"last", info->last}};
    const auto [entry, is_new] = next_.emplace(stream.name(), 1);
    Status status = is_new ? visit(head) : Status();
    if (status.ok() && which == RecordBackup::kPositions) {
      return stream.ForEachSubject(
          [&](const auto& position) { return VisitPosition(position, visit); });
    }
    for (uint64_t& next = entry->second; status.ok() && next <= info->last;) {
      StatusOr<NatsStream::Message> message = stream.Next(next);
      if (!message.ok() && !absl::IsNotFound(message.status())) return message.status();
      const uint64_t found = message.ok() ? message->sequence : info->last + 1;
      if (is_after_moment_ && found > next) gaps_[stream.name()] += found - next;
      next = found;
      if (!message.ok()) break;
      ++next;
      if (is_queue) {
        status = VisitJob(stream.name(), *std::move(message), visit);
        continue;
      }
      StoredState part = Part(kMessagePart, message->subject, std::move(message->payload));
      part.snapshot.marks = {{"sequence", message->sequence}};
      status = visit(part);
    }
    return status;
  }

  // After a gap, the jobs that were heard before this one precede it.
  Status VisitJob(const std::string& stream, NatsStream::Message job, const RecordVisitor& visit) {
    if (!heard_.NoteRead(stream, job, is_after_moment_)) return absl::OkStatus();
    const Status earlier = gaps_.contains(stream) ? VisitHeard(stream, &job, visit) : Status();
    return earlier.ok() ? visit(Part(kJobPart, stream, std::move(job.payload))) : earlier;
  }

  Status VisitHeard(const std::string& stream, const NatsStream::Message* before,
                    const RecordVisitor& visit) {
    for (std::string& payload : heard_.Take(stream, before)) {
      if (Status visited = visit(Part(kJobPart, stream, std::move(payload))); !visited.ok())
        return visited;
    }
    return absl::OkStatus();
  }

  Status Write(const StoredState& part, uint64_t replicas) {
    const auto& [kind, key] = part.id;
    const std::string& data = part.snapshot.data;
    const std::string name = key.substr(0, key.find('.'));
    Target& target = targets_.try_emplace(name, Target{{api_, name}}).first->second;
    if (kind == kJobPart) return target.stream.Append(key + ".job", data).status();
    if (kind == kPositionPart) return target.stream.Append(key, data).status();
    if (kind == kMessagePart)
      return target.stream.Put({key, std::max<uint64_t>(MarkOf(part, "sequence"), 1), data});
    std::optional<boost::json::object> config = cluster::ParseObject(data);
    if (!config) return absl::DataLossError("the settings of " + key + " are malformed");
    // The settings that describe the former servers stay behind.
    config->erase("metadata");
    config->erase("placement");
    (*config)["num_replicas"] = std::max<uint64_t>(replicas, 1);
    target.last = MarkOf(part, "last");
    return target.stream.Create(*std::move(config), MarkOf(part, "first"));
  }

  JetStreamApi& api_;
  const cluster::NatsClient::Options servers_;
  const std::string place_;
  std::map<std::string, uint64_t> next_;  // per stream, the first sequence that was not read
  HeardJobs heard_;
  bool is_after_moment_ = false;          // during ReadAfterMoment()
  std::map<std::string, uint64_t> gaps_;  // per stream, the jobs that it has found finished
  std::map<std::string, Target> targets_;
};

}  // namespace

std::unique_ptr<Queues> NatsQueuesOf(JetStreamApi& api, const std::string& url,
                                     const cluster::NatsSecurity& security,
                                     const std::string& place) {
  return std::make_unique<NatsQueues>(
      api, cluster::NatsClient::Options{.url = url, .security = security, .logger = &NullLogger()},
      place);
}

}  // namespace quern::tools
