#include "discovery/dns_resolver.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <system_error>
#include <thread>
#include <utility>

#include <absl/synchronization/mutex.h>

#include "discovery/discovery_limits.h"
#include "discovery/dns_query.h"
#include "quern/support/fd.h"
#include "quern/support/lifetime.h"

namespace quern::gossip {
namespace {

// The thread that runs the queries. Its methods are thread-safe.
class QueryThread {
 public:
  using Answered = std::function<void(uint64_t id, StatusOr<DnsAnswer>)>;  // runs on the thread

  struct Question {
    Resolver::Query query;
    std::string name;
  };

  QueryThread(DnsOptions options, Answered answered)
      : options_(std::move(options)), answered_(std::move(answered)) {}

  ~QueryThread() {
    if (thread_.joinable()) {
      RequestStop();
      thread_.join();
    }
  }

  // Starts the thread unless it runs. Returns false if no descriptor or thread is available. Owner
  // only.
  bool Start() {
    if (!wake_up_.valid()) wake_up_ = support::Fd(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
    try {
      if (wake_up_.valid() && !thread_.joinable()) thread_ = std::thread([this] { Loop(); });
    } catch (const std::system_error&) {
      return false;
    }
    return thread_.joinable();
  }

  void Ask(uint64_t id, const Question& question) {
    absl::MutexLock lock(&mutex_);
    wanted_.emplace(id, question);
    ::eventfd_write(wake_up_.get(), 1);
  }

  void Cancel(uint64_t id) {
    absl::MutexLock lock(&mutex_);
    if (wanted_.erase(id) > 0) ::eventfd_write(wake_up_.get(), 1);
  }

 private:
  void RequestStop() {
    absl::MutexLock lock(&mutex_);
    stopped_ = true;
    ::eventfd_write(wake_up_.get(), 1);
  }

  void Loop() {
    ::pthread_setname_np(::pthread_self(), "quern-dns");
    while (StartWanted()) {
      WaitAndProcess();
      ReportEnded();
    }
    running_.clear();
  }

  // Makes the oldest wanted questions the running ones. Returns false when the thread is to end.
  bool StartWanted() {
    std::map<uint64_t, Question> oldest;
    {
      absl::MutexLock lock(&mutex_);
      if (stopped_) return false;
      for (const auto& entry : wanted_) {
        if (oldest.size() == limits::kDnsLookupsAtOnce) break;
        oldest.insert(entry);
      }
    }
    std::erase_if(running_, [&](const auto& entry) { return !oldest.contains(entry.first); });
    for (const auto& [id, question] : oldest) {
      running_.try_emplace(id, options_, question.query, question.name);
    }
    return true;
  }

  void WaitAndProcess() {
    std::vector<pollfd> sockets = {{wake_up_.get(), POLLIN, 0}};
    std::vector<size_t> ends = {1};  // of each query's part of `sockets`
    int wait_ms = -1;
    for (const auto& [id, query] : running_) {
      const int due_ms = query.AppendSockets(&sockets);
      wait_ms = wait_ms < 0 ? due_ms : std::min(wait_ms, due_ms);
      ends.push_back(sockets.size());
    }
    ::poll(sockets.data(), sockets.size(), wait_ms);
    eventfd_t ignored = 0;
    ::eventfd_read(wake_up_.get(), &ignored);
    size_t part = 0;
    for (auto& [id, query] : running_) {
      query.Process(std::span(sockets).subspan(ends[part], ends[part + 1] - ends[part]));
      ++part;
    }
  }

  void ReportEnded() {
    for (auto& [id, query] : running_) {
      if (!query.result().has_value()) continue;
      Cancel(id);
      answered_(id, *std::move(query.result()));
    }
  }

  const DnsOptions options_;
  const Answered answered_;
  absl::Mutex mutex_;
  std::map<uint64_t, Question> wanted_ ABSL_GUARDED_BY(mutex_);
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  std::map<uint64_t, DnsQuery> running_;  // the thread only
  support::Fd wake_up_;
  std::thread thread_;
};

class DnsResolver final : public Resolver {
 public:
  DnsResolver(DnsOptions options, Executor& executor)
      : timeout_(options.timeout),
        executor_(executor),
        thread_(std::move(options), [this](uint64_t id, StatusOr<DnsAnswer> answer) {
          executor_.Post(
              lifetime_.Guard([this, id, answer = std::move(answer)] { Finish(id, answer); }));
        }) {}

  ~DnsResolver() override {
    for (const auto& [id, lookup] : lookups_) executor_.Cancel(lookup.timer);
  }

  void Lookup(Query query, const std::string& name, Done done) override {
    const std::string failed = "cannot look up " + name + ": ";
    if (lookups_.size() >= limits::kDnsLookupsMax || !thread_.Start()) {
      return executor_.Post(lifetime_.Guard([failed, done = std::move(done)] {
        done(absl::ResourceExhaustedError(failed + "too many lookups, threads or open files"));
      }));
    }
    const uint64_t id = ++last_id_;
    const Executor::TimerId timer = executor_.PostAfter(timeout_, [this, id, failed] {
      thread_.Cancel(id);
      Finish(id, absl::DeadlineExceededError(failed + "no name server answers"));
    });
    lookups_[id] = {std::move(done), timer};
    thread_.Ask(id, {query, name});
  }

 private:
  struct PendingLookup {
    Done done;
    Executor::TimerId timer = 0;
  };

  void Finish(uint64_t id, const StatusOr<DnsAnswer>& answer) {
    const auto lookup = lookups_.extract(id);
    if (lookup.empty()) return;  // it has timed out
    executor_.Cancel(lookup.mapped().timer);
    lookup.mapped().done(answer);
  }

  const Duration timeout_;
  Executor& executor_;
  std::map<uint64_t, PendingLookup> lookups_;
  uint64_t last_id_ = 0;
  const support::Lifetime lifetime_;
  QueryThread thread_;  // the last member, because it uses the others until it ends
};

}  // namespace

std::unique_ptr<Resolver> NewDnsResolver(DnsOptions options, Executor& executor) {
  return std::make_unique<DnsResolver>(std::move(options), executor);
}

}  // namespace quern::gossip
