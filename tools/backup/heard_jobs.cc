#include "tools/backup/heard_jobs.h"

#include <functional>
#include <future>
#include <utility>

#include <absl/strings/str_cat.h>

namespace quern::tools {
namespace {

constexpr size_t kBytesMax = size_t{256} << 20;
constexpr size_t kBytesPerJob = 256;  // beside its id and payload
constexpr int kTimeoutSeconds = 5;
// The time for a subscription to reach the other servers of a cluster, and for a job to pass from its sender
// to its stream or to this process. NATS confirms none of those.
constexpr Duration kTransitTime = std::chrono::milliseconds(250);
constexpr char kNotHeard[] =
    "not all jobs were heard (the user must be allowed to subscribe to *.job, and the connection "
    "must last)";

// A user's id may be used again for another job.
std::string KeyOf(std::string_view id, std::string_view payload) {
  return absl::StrCat(std::string(id), " ", std::hash<std::string_view>()(payload));
}

}  // namespace

void HeardJobs::Start(const cluster::NatsClient::Options& servers,
                      const std::vector<Source>& sources) {
  if (sources.empty()) return;
  auto client = cluster::NatsClient::Create(servers, [this] {
    const absl::MutexLock lock(&mutex_);
    if (std::exchange(has_connected_, true)) failure_ = kNotHeard;
  });
  {
    const absl::MutexLock lock(&mutex_);
    for (const Source& source : sources) queues_[source.stream].room = source.room;
    if (!client.ok()) {
      failure_ = client.status().ToString();
      return;
    }
    client_ = *std::move(client);
    client_->Post([this, sources, client = client_.get()] {
      for (const Source& source : sources)
        client->Listen(source.subject, std::bind_front(&HeardJobs::OnJob, this, source.stream));
    });
    mutex_.AwaitWithTimeout(absl::Condition(&has_connected_), absl::Seconds(kTimeoutSeconds));
  }
  AwaitServer(Duration::zero());
  AwaitServer(kTransitTime);
}

void HeardJobs::Stop(bool awaits_last) {
  if (client_ != nullptr && awaits_last) AwaitServer(kTransitTime);
  client_.reset();
}

void HeardJobs::AwaitServer(Duration delay) {
  // The loop may still be inside set_value() when this call returns.
  const auto answered = std::make_shared<std::promise<bool>>();
  std::future<bool> future = answered->get_future();
  const auto ask = [answered, client = client_.get()] {
    client->Request("$JS.API.INFO", {}, "", std::chrono::seconds(kTimeoutSeconds),
                    [answered](const auto& answer) { answered->set_value(answer.ok()); });
  };
  client_->Post([=, client = client_.get()] { client->After(delay, ask); });
  if (future.get()) return;
  const absl::MutexLock lock(&mutex_);
  failure_ = kNotHeard;
}

bool HeardJobs::Reserve(size_t bytes) {
  if (bytes_ + bytes + kBytesPerJob > kBytesMax) {
    failure_ = absl::StrCat("more than ", kBytesMax >> 20, " MiB of jobs were sent meanwhile");
    return false;
  }
  bytes_ += bytes + kBytesPerJob;
  return true;
}

// A sender repeats a job with the same id if it gets no answer.
void HeardJobs::OnJob(const std::string& stream, std::string_view id, std::string_view payload) {
  const absl::MutexLock lock(&mutex_);
  if (!Reserve(id.size() + payload.size())) return;
  Queue& queue = queues_.at(stream);
  Job& job = queue.jobs[KeyOf(id, payload)];
  if (job.place != 0) return;
  job.place = ++queue.heard;
  if (!job.is_read) job.payload = payload;
  queue.untaken.push_back(&job);
}

bool HeardJobs::NoteRead(const std::string& stream, const NatsStream::Message& job, bool is_new) {
  const absl::MutexLock lock(&mutex_);
  const auto queue = queues_.find(stream);
  if (queue == queues_.end()) return true;
  const std::string key = KeyOf(job.id, job.payload);
  if (!queue->second.jobs.contains(key) && (client_ == nullptr || !Reserve(key.size())))
    return true;
  Job& known = queue->second.jobs[key];
  bytes_ -= std::exchange(known.payload, {}).size();
  known.is_read = true;
  known.is_new |= is_new;
  return !std::exchange(known.is_taken, false);
}

size_t HeardJobs::PlaceOf(const std::string& stream, const NatsStream::Message& job) const {
  const absl::MutexLock lock(&mutex_);
  const auto queue = queues_.find(stream);
  if (queue == queues_.end()) return 0;
  const auto known = queue->second.jobs.find(KeyOf(job.id, job.payload));
  return known == queue->second.jobs.end() ? 0 : known->second.place;
}

bool HeardJobs::is_listening() const {
  const absl::MutexLock lock(&mutex_);
  return client_ != nullptr && failure_.empty();
}

// A read may overtake the subscription, which has another connection.
std::vector<std::string> HeardJobs::Take(const std::string& stream,
                                         const NatsStream::Message* job) {
  if (job != nullptr && PlaceOf(stream, *job) == 0 && is_listening()) AwaitServer(Duration::zero());
  const size_t place = job == nullptr ? 0 : PlaceOf(stream, *job);
  const absl::MutexLock lock(&mutex_);
  const auto found = queues_.find(stream);
  if (found == queues_.end()) return {};
  Queue& queue = found->second;
  const size_t end = place == 0 ? queue.heard + 1 : place;
  std::vector<std::string> payloads;
  for (; !queue.untaken.empty() && queue.untaken.front()->place < end; queue.untaken.pop_front()) {
    Job& heard = *queue.untaken.front();
    if (heard.is_read) continue;
    heard.is_taken = true;
    bytes_ -= heard.payload.size();
    payloads.push_back(std::exchange(heard.payload, {}));
  }
  return payloads;
}

// A subscription also hears a job that a full queue refuses, which a restore must not bring to life.
std::string HeardJobs::Doubt(const std::string& stream, uint64_t finished) const {
  const absl::MutexLock lock(&mutex_);
  const auto queue = queues_.find(stream);
  if (queue == queues_.end()) return "the queue was created meanwhile";
  if (!failure_.empty()) return failure_;
  if (queue->second.heard > queue->second.room) return "the queue may have been full";
  uint64_t only_heard = 0;
  for (const auto& [key, job] : queue->second.jobs) {
    if (job.is_new && job.place == 0) return kNotHeard;
    if (!job.is_read) ++only_heard;
  }
  return only_heard < finished ? kNotHeard : "";
}

}  // namespace quern::tools
