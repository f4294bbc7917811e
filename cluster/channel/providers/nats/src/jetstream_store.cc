#include "quern/channel/jetstream_store.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include "jetstream_calls.h"
#include "jetstream_format.h"
#include "jetstream_limits.h"
#include "jetstream_listing.h"
#include "jetstream_log_room.h"
#include "jetstream_pulls.h"
#include "jetstream_reads.h"
#include "jetstream_sweeper.h"
#include "quern/channel/internal/durable_checks.h"
#include "quern/channel/topic_name.h"
#include "quern/runtime/random.h"

namespace quern {
namespace jetstream {
namespace {

using durable::FirstError;
using Records = std::vector<StoredRecord>;

constexpr int kReplicasMax = 5;  // nats-server, server/stream.go, StreamMaxReplicas

class Store final : public DurableStore {
 public:
  explicit Store(const JetStreamStoreOptions& options)
      : layout_(options.cluster, options.replicas) {}

  Status Open(const JetStreamStoreOptions& options) {
    auto client = cluster::NatsClient::Create({.url = options.url,
                                               .security = options.security,
                                               .logger = options.logger,
                                               .role = "the durable store"},
                                              [this] {
                                                pulls_->DropAll();
                                                calls_->OnConnectionChanged();
                                              });
    if (!client.ok()) return client.status();
    owned_client_ = *std::move(client);
    client_ = owned_client_.get();
    Logger& logger = options.logger != nullptr ? *options.logger : *default_logger_;
    logger_ = &logger;
    calls_.emplace(*client_, clock(), logger,
                   cluster::ReplicaChoice::Options{
                       options.replicas, kThirdServerGrace,
                       [url = options.url] { return cluster::NatsServers::Survey(url); }},
                   options.witness, options.may_roll_back);
    pulls_.emplace(*client_, *calls_, clock());
    reads_.emplace(*client_, *calls_, *pulls_, clock(), logger);
    room_.emplace(*this, *client_, *calls_, *reads_);
    sweeper_.emplace(*client_, *calls_, clock());
    return absl::OkStatus();
  }

  ~Store() override {
    if (used_) {
      client_->Post([this] {
        calls_->Close();
        pulls_->DropAll();
      });
    }
    owned_client_.reset();
  }

  void Enqueue(const QueueSpec& queue, DurableRecord record, Duration timeout,
               Done<DurableWrite> done) override {
    const CallPtr call = NewCall(queue, timeout, done);
    const Status valid = FirstError({durable::CheckQueue(queue), durable::CheckRecord(record)});
    if (NeedsDescription(queue.name)) call->needs.push_back(layout_.DeadLetters(queue));
    call->attempt = Writer(call->needs[0].name + ".job", std::move(record), std::move(done));
    Start(call, valid);
  }

  CallId Take(const QueueSpec& queue, size_t count, Duration wait, Duration timeout,
              Done<Records> done) override {
    const CallPtr first = NewCall(queue, timeout, done);
    const Time wait_end = AddWait(*first, wait);
    const std::string consumer = first->needs[0].name + "." + layout_.Workers(queue).name;
    first->needs.push_back(layout_.Workers(queue));
    first->give_up = [done] { done(Records()); };
    first->attempt = [=, this](const CallPtr& call) {
      sweeper_->Sweep(call->needs[0].name, consumer, ++last_call_);
      call->cancel_from = clock().Now() + kCancelGrace;
      PullerPtr puller = pulls_->Reuse(call, consumer);
      if (puller == nullptr) puller = pulls_->Open(call, consumer, /*is_reader=*/false);
      pulls_->Pull(call, puller, count, wait_end - clock().Now(), [=, this](Records jobs) {
        pulls_->Keep(call, puller, consumer);
        calls_->Finish(call);
        BuryExhausted(queue, jobs);
        done(std::move(jobs));
      });
    };
    return Start(first, FirstError({durable::CheckQueue(queue), durable::CheckCount(count)}));
  }

  void Settle(const QueueSpec& queue, StoredRecord job, Settlement how, Duration timeout,
              StatusDone done) override {
    using enum Settlement::Kind;
    const CallPtr first = NewCall(queue, timeout, done);
    const Status valid = FirstError({durable::CheckQueue(queue), durable::CheckSettlement(how)});
    const std::optional<JobLease> lease = ParseLease(job.lease);
    if (!lease) {
      Start(first, absl::InvalidArgumentError("the job does not come from Take()"));
      return;
    }
    const bool small = how.kind != kExtend && job.record.bytes.size() <= kRereadBytesMax;
    Request verdict{.subject = lease->subject, .payload = "+ACK", .writes = true};
    std::optional<Request> burial;
    if (how.kind == kDead || (how.kind == kRetry && job.tries >= queue.tries_max)) {
      first->needs.push_back(layout_.DeadLetters(queue));
      burial = {.subject = first->needs[1].name + ".job",
                .payload = EncodeRecord(std::move(job.record), job.tries, how.reason),
                .writes = true,
                .id = absl::StrCat(job.sequence, "-", job.stored_at.time_since_epoch().count())};
    } else if (how.kind == kRetry) {
      verdict.payload = how.delay > Duration::zero()
                            ? absl::StrCat(R"(-NAK {"delay":)", how.delay.count(), "}")
                            : "-NAK";
    } else if (how.kind == kExtend) {
      verdict.payload = "+WPI";
    }
    // The dead letter is stored before the job is removed, so a crash between them loses nothing.
    first->attempt = [=, this](const CallPtr& call) {
      const auto settle = [=, this](const Answer&) {
        IsQueued(call, *lease, small, [=, this](bool queued) {
          if (queued) return Last(call, verdict, done, Succeeded);
          calls_->Finish(call);
          done(absl::OkStatus());
        });
      };
      burial.has_value() ? calls_->Ask(call, *burial, settle) : settle({});
    };
    Start(first, valid);
  }

  void Depth(const QueueSpec& queue, Duration timeout, Done<QueueDepth> done) override {
    const CallPtr first = NewCall(queue, timeout, done);
    first->needs.push_back(layout_.DeadLetters(queue));
    first->attempt = [=, this](const CallPtr& call) {
      calls_->Ask(call, StreamInfo(call->needs[0]), [=, this](const Answer& jobs) {
        Last(call, StreamInfo(call->needs[1]), done, [count = jobs.messages](const Answer& dead) {
          return QueueDepth{.jobs = count, .dead_letters = dead.messages};
        });
      });
    };
    Start(first, durable::CheckQueue(queue));
  }

  void ReadDeadLetters(const QueueSpec& queue, uint64_t from, size_t count, Duration timeout,
                       Done<Records> done) override {
    const CallPtr first = NewCall(queue, timeout, done);
    first->needs.push_back(layout_.DeadLetters(queue));
    first->attempt = [=, this](const CallPtr& call) {
      AttemptRecordListing(*calls_, call, call->needs[1], {queue.name, "", from, count}, done);
    };
    Start(first, FirstError({durable::CheckQueue(queue), durable::CheckCount(count)}));
  }

  void RemoveDeadLetter(const QueueSpec& queue, uint64_t sequence, Duration timeout,
                        StatusDone done) override {
    const CallPtr first = NewCall(queue, timeout, done);
    first->needs.push_back(layout_.DeadLetters(queue));
    // The server has one code for "no such message" and for real failures, so a read tells them apart.
    first->attempt = [=, this](const CallPtr& call) {
      const std::string& stream = call->needs[1].name;
      const Request removal{.subject = "$JS.API.STREAM.MSG.DELETE." + stream,
                            .payload = absl::StrCat(R"({"no_erase":true,"seq":)", sequence, "}"),
                            .writes = true};
      calls_->Ask(
          call,
          GetMessage(call->needs[1], absl::StrCat(R"("seq":)", sequence ? sequence : UINT64_MAX)),
          [=, this](const Answer& found) {
            if (found.error.ok()) return Last(call, removal, done, Succeeded);
            calls_->Finish(call);
            done(absl::OkStatus());
          });
    };
    Start(first, durable::CheckQueue(queue));
  }

  void AddDeadLetter(const QueueSpec& queue, const StoredRecord& letter, Duration timeout,
                     const Done<DurableWrite>& done) override {
    const CallPtr call = NewCall(queue, timeout, done);
    call->needs.push_back(layout_.DeadLetters(queue));
    call->attempt =
        Writer(call->needs[1].name + ".job", letter.record, done, letter.tries, letter.reason);
    Start(call, FirstError({durable::CheckQueue(queue), durable::CheckRecord(letter.record)}));
  }

  void Append(const LogSpec& log, DurableRecord record, Duration timeout,
              Done<DurableWrite> done) override {
    const CallPtr call = NewCall(log, timeout, done);
    const Status valid = FirstError(
        {durable::CheckLog(log), ValidateTopic(record.topic), durable::CheckRecord(record)});
    std::string subject = call->needs[0].name + "." + Tokens(record.topic, false);
    call->attempt = Writer(std::move(subject), std::move(record), std::move(done), 0, {}, log);
    Start(call, valid, log);
  }

  CallId Read(const LogSpec& log, LogQuery query, Duration timeout, Done<LogBatch> done) override {
    query.from = std::max<uint64_t>(query.from, 1);
    const CallPtr first = NewCall(log, timeout, done);
    const Time wait_end = AddWait(*first, query.wait);
    reads_->Prepare(*first, query, wait_end, std::move(done));
    return Start(first,
                 FirstError({durable::CheckLog(log), ValidateTopicPattern(query.pattern),
                             durable::CheckCount(query.count)}),
                 log);
  }

  void Seek(const LogSpec& log, WallTime time, Duration timeout, Done<uint64_t> done) override {
    const CallPtr first = NewCall(log, timeout, done);
    first->attempt = [=, this](const CallPtr& call) {
      reads_->Seek(call, time, [=, this](uint64_t sequence) {
        calls_->Finish(call);
        done(sequence);
      });
    };
    Start(first, durable::CheckLog(log), log);
  }

  void SavePosition(const LogSpec& log, std::string subscriber, uint64_t next, Duration timeout,
                    StatusDone done) override {
    SaveSubscriber(log, {.subscriber = std::move(subscriber), .next = next}, timeout, done);
  }

  void SaveSubscriber(const LogSpec& log, const LogPosition& position, Duration timeout,
                      const StatusDone& done) override {
    const CallPtr first = NewCall(log, timeout, done);
    first->needs = {layout_.Positions(log)};
    first->attempt = [=, this, records = layout_.Records(log).name](const CallPtr& call) {
      DurableRecord record{.bytes = std::to_string(position.next), .topic = position.pattern};
      // Without a pattern, the number may be no sequence.
      if (!position.pattern.empty()) record.id = reads_->BookmarkFor(records, position);
      const Request write{.subject = call->needs[0].name + "." + Token(position.subscriber),
                          .payload = EncodeRecord(std::move(record)),
                          .writes = true};
      Last(call, write, done, Succeeded);
    };
    Start(first, CheckSubscriber(log, position.subscriber));
  }

  void LoadPosition(const LogSpec& log, std::string subscriber, Duration timeout,
                    Done<uint64_t> done) override {
    const CallPtr first = NewCall(log, timeout, done);
    const Resource& positions = first->needs.emplace_back(layout_.Positions(log));
    const Request read = GetMessage(positions, absl::StrCat(R"("last_by_subj":")", positions.name,
                                                            ".", Token(subscriber), "\""));
    first->attempt = [=, this](const CallPtr& call) {
      const auto finish = [=, this](const StatusOr<uint64_t>& next) {
        calls_->Finish(call);
        done(next);
      };
      calls_->Ask(call, read, [=, this](const Answer& found) {
        LogPosition saved{.subscriber = subscriber, .next = 0};
        if (!found.error.ok() || absl::SimpleAtoi(found.message.record.bytes, &saved.next))
          return reads_->Resume(call, saved, found.message.record.id, finish);
        finish(
            absl::DataLossError("the position of " + durable::Quote(subscriber) + " is malformed"));
      });
    };
    Start(first, CheckSubscriber(log, subscriber));
  }

  void List(const ListQuery& query, Duration timeout, const Done<StoreListing>& done) override {
    if (query.queues) return ListQueues(query, timeout, done);
    const CallPtr first = NewCall(query.log, timeout, done);
    first->attempt = [=, this](const CallPtr& call) {
      const auto list = [=, this] {
        AttemptListing(*calls_, call, layout_.Positions(query.log), query, done);
      };
      query.only_reads ? list() : room_->Protect(call, query.log, list);
    };
    const Status valid = durable::CheckLog(query.log);
    query.only_reads ? Start(first, valid) : Start(first, valid, query.log);
  }

  void Peek(const PeekQuery& query, Duration timeout, const Done<Records>& done) override {
    const bool is_log = !query.pattern.empty();
    const CallPtr first = NewCall(Resource(), timeout, done);
    first->needs.clear();
    first->attempt = [=, this](const CallPtr& call) {
      const Resource stream = is_log ? layout_.Records({query.name}) : layout_.Jobs({query.name});
      AttemptRecordListing(*calls_, call, stream, query, done);
    };
    Start(first, FirstError({is_log ? ValidateTopicPattern(query.pattern) : Status(),
                             durable::CheckCount(query.count)}));
  }

  void Cancel(CallId id) override {
    Post([this, id] {
      const CallPtr call = calls_->Find(id);
      if (call == nullptr || !call->give_up || pulls_->Interrupt(call)) return;
      if (const Duration early = call->cancel_from - clock().Now(); early > Duration::zero()) {
        return After(early, [this, id] { Cancel(id); });
      }
      calls_->Finish(call);
      call->give_up();
    });
  }

  void After(Duration delay, std::function<void()> closure) override {
    Post([this, delay, closure = std::move(closure)] { client_->After(delay, closure); });
  }

  const Clock& clock() const override { return SystemClock(); }

 private:
  static Status Succeeded(const Answer&) { return absl::OkStatus(); }

  static Status CheckSubscriber(const LogSpec& log, const std::string& subscriber) {
    return FirstError(
        {durable::CheckLog(log), durable::CheckName("name of the subscriber", subscriber)});
  }

  void ListQueues(const ListQuery& query, Duration timeout, const Done<StoreListing>& done) {
    const CallPtr first = NewCall(Resource(), timeout, done);
    first->needs.clear();
    first->attempt = [=, this](const CallPtr& call) {
      AttemptQueueListing(*calls_, call, layout_, query, done);
    };
    Start(first, absl::OkStatus());
  }

  CallPtr NewCall(Resource stream, Duration timeout, StatusDone fail) {
    auto call = std::make_shared<Call>();
    call->id = ++last_call_;
    call->deadline = TimeAfter(clock().Now(), std::max(timeout, Duration::zero()));
    call->needs.push_back(std::move(stream));
    call->fail = std::move(fail);
    return call;
  }

  CallPtr NewCall(const QueueSpec& queue, Duration timeout, StatusDone fail) {
    return NewCall(layout_.Jobs(queue), timeout, [name = queue.name, fail](const Status& why) {
      fail(durable::Explain(why, "durable queue", name));
    });
  }

  CallPtr NewCall(const LogSpec& log, Duration timeout, StatusDone fail) {
    return NewCall(layout_.Records(log), timeout, [name = log.name, fail](const Status& why) {
      fail(durable::Explain(why, "durable log", name));
    });
  }

  // Moves the deadline of a call that waits for records, and returns the end of that wait.
  Time AddWait(Call& call, Duration wait) const {
    wait = std::max(wait, Duration::zero());
    call.deadline = TimeAfter(call.deadline, wait);
    return TimeAfter(clock().Now(), wait);
  }

  void Post(std::function<void()> closure) {
    used_ = true;
    client_->Post(std::move(closure));
  }

  CallId Start(const CallPtr& call, const Status& valid) {
    Post([this, call, valid] { valid.ok() ? calls_->Start(call) : call->fail(valid); });
    return call->id;
  }

  // Starts a call that uses a log, and the removal of its expired records.
  CallId Start(const CallPtr& call, const Status& valid, const LogSpec& log) {
    Post([this, call, valid, log] {
      if (!valid.ok()) return call->fail(valid);
      calls_->Start(call);
      room_->Expire(call->needs[0], log, ++last_call_);
    });
    return call->id;
  }

  // Sends the last request of a call, and ends it with what `result` makes of the answer.
  template <typename Callback, typename Result>
  void Last(const CallPtr& call, const Request& request, const Callback& done, Result result) {
    calls_->Ask(call, request, [=, this](const Answer& answer) {
      calls_->Finish(call);
      done(result(answer));
    });
  }

  // Returns the attempt of a write. Each record has an id for the server, so that it can be repeated.
  std::function<void(const CallPtr&)> Writer(std::string subject, DurableRecord record,
                                             Done<DurableWrite> done, int tries = 0,
                                             std::string_view reason = {},
                                             const std::optional<LogSpec>& log = {}) {
    const size_t size = record.bytes.size();
    const bool has_id = !record.id.empty();
    Request write{.subject = std::move(subject), .writes = true};
    write.id = has_id ? Token(record.id) : absl::StrCat(id_prefix_, ++last_call_);
    write.payload = EncodeRecord(std::move(record), tries, reason);
    return [=, this, write = std::move(write)](const CallPtr& call) {
      const size_t limit = client_->payload_bytes_max();
      const Status fits = durable::CheckValueSize(
          size, limit - std::min(limit, durable_limits::kRecordOverheadBytes));
      if (!fits.ok()) return calls_->Failed(call, fits);
      const auto stored = [=, this](const Answer& answer) {
        calls_->Finish(call);
        if (answer.write.sequence != 0) {
          return done(DurableWrite{answer.write.sequence, has_id && answer.write.duplicate});
        }
        done(absl::DeadlineExceededError("the outcome is unknown: JetStream names no sequence"));
      };
      log.has_value() ? room_->Write(call, *log, write, stored) : calls_->Ask(call, write, stored);
    };
  }

  // Passes false to `then` if the job has left its stream. A verdict names only a sequence, which a
  // server that has lost the job gives to another one. The two differ in their time. A large job is
  // not read again if the stream is older than it.
  void IsQueued(const CallPtr& call, const JobLease& lease, bool small,
                const std::function<void(bool)>& then) {
    if (lease.taken > std::max(calls_->connection_changed(), clock().Now() - kLeaseTrustTime)) {
      return then(true);
    }
    const auto reread = [=, this, job = lease.job] {
      calls_->Ask(call, GetMessage(call->needs[0], absl::StrCat(R"("seq":)", job.sequence)),
                  [=](const Answer& found) {
                    then(found.error.ok() && found.message.stored_at == job.stored_at);
                  });
    };
    if (small) return reread();
    calls_->Ask(call, StreamInfo(call->needs[0]), [=, job = lease.job](const Answer& info) {
      info.created <= job.stored_at ? then(true) : reread();
    });
  }

  // Takes the jobs without tries out of `jobs`. If one cannot be buried, it comes again.
  void BuryExhausted(const QueueSpec& queue, Records& jobs) {
    const auto exhausted = [&](const StoredRecord& job) { return job.tries > queue.tries_max; };
    for (const StoredRecord& job : jobs) {
      if (!exhausted(job)) continue;
      StoredRecord last = job;
      --last.tries;
      const auto report = [this, name = queue.name, sequence = job.sequence](const Status& buried) {
        logger_->Log(
            LogLevel::kWarn,
            buried.ok() ? "a job of a durable channel becomes a dead letter"
                        : "a job without tries stays queued: its dead letter is not stored",
            {{"channel", name},
             {"sequence", sequence},
             {"why", buried.ok() ? std::string(durable::kNotSettled) : buried.ToString()}});
      };
      Settle(queue, std::move(last),
             {.kind = Settlement::Kind::kDead, .reason = std::string(durable::kNotSettled)},
             durable_limits::kCallTimeout, report);
    }
    std::erase_if(jobs, exhausted);
  }

  const Layout layout_;
  const std::unique_ptr<Logger> default_logger_ =
      StderrLogger("nats", LogLevel::kWarn, LogFormat::kText, SystemClock());
  Logger* logger_ = nullptr;
  // A token has no colon, so these ids differ from those of users.
  const std::string id_prefix_ =
      absl::StrCat(absl::Hex(SystemRandom().Next()), absl::Hex(SystemRandom().Next()), ":");
  std::atomic<CallId> last_call_{0};
  std::atomic<bool> used_{false};
  std::unique_ptr<cluster::NatsClient> owned_client_;
  cluster::NatsClient* client_ = nullptr;  // the loop still uses it while its destructor runs
  std::optional<Calls> calls_;
  std::optional<Pulls> pulls_;
  std::optional<Reads> reads_;
  std::optional<LogRoom> room_;
  std::optional<Sweeper> sweeper_;
};

}  // namespace
}  // namespace jetstream

StatusOr<std::shared_ptr<DurableStore>> JetStreamStore(JetStreamStoreOptions options) {
  Status valid = durable::CheckName("name of the cluster", options.cluster);
  if (options.replicas < 0 || options.replicas > jetstream::kReplicasMax) {
    valid = absl::InvalidArgumentError("replicas is not between 0 and 5");
  }
  auto store = std::make_shared<jetstream::Store>(options);
  if (valid.ok()) valid = store->Open(options);
  if (!valid.ok()) return durable::Explain(valid, "JetStream store", options.cluster);
  return store;
}

}  // namespace quern
