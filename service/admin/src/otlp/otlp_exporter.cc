#include "quern/admin/otlp_exporter.h"

#include <pthread.h>

#include <algorithm>
#include <atomic>
#include <system_error>
#include <thread>

#include <absl/base/call_once.h>
#include <absl/strings/match.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/time/time.h>

#include "otlp/collector.h"
#include "otlp/otlp_json.h"
#include "otlp/span_queue.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/random.h"
#include "quern/support/backoff.h"
#include "quern/support/http_client.h"

namespace quern::admin {
namespace {

using support::HttpAnswer;

constexpr uint16_t kOtlpGrpcPort = 4317;

// The specification forbids a retry after any other status.
bool IsRetryable(int status) {
  return status == 429 || status == 502 || status == 503 || status == 504;
}

// Reads the header Retry-After, which has seconds or a date (RFC 9110, 10.2.3).
Duration RetryAfter(const std::string& text) {
  absl::Duration wait;
  absl::Time date;
  if (int64_t seconds = 0; absl::SimpleAtoi(text, &seconds)) {
    wait = absl::Seconds(seconds);
  } else if (absl::ParseTime("%a, %d %b %Y %H:%M:%S GMT", text, &date, nullptr)) {
    wait = date - absl::FromUnixNanos(SystemClock().WallNow().time_since_epoch().count());
  }
  return std::clamp(absl::ToChronoNanoseconds(wait), Duration::zero(), otlp_limits::kRetryAfterMax);
}

const char* Describe(support::HttpFailure::Kind kind) {
  switch (kind) {
    using enum support::HttpFailure::Kind;
    case kLookup:
      return "cannot look up its name";
    case kConnect:
    case kForbidden:
      return "cannot connect";
    case kBadFile:
    case kHandshake:
      return "the handshake of TLS has failed";
    case kUntrusted:
    case kMisnamed:
      return "its certificate is refused";
    case kNotHttp:
    case kTooLong:
      return "its answer is not HTTP/1";
    case kNoAnswer:
    case kTlsEnded:
      break;
  }
  return "it has not answered";
}

// A gateway in front of the collector may give its reason as plain text.
std::string Describe(const HttpAnswer& answer) {
  constexpr size_t kTextBytesMax = 200;
  const int status = answer.status;
  if (status == 0 && answer.failure) {
    return absl::StrCat(Describe(answer.failure->kind), ": ", answer.failure->why);
  }
  const std::string remark =
      absl::StartsWithIgnoreCase(answer.content_type, "text/plain")
          ? answer.body.substr(0, std::min(answer.body.find_first_of("\r\n"), kTextBytesMax))
          : otlp::DecodeRemarks(answer.body).message;
  const char* advice = status == 401 || status == 403 ? "; check the credentials in the headers"
                       : status == 404 || status / 100 == 3 ? "; check the URL"
                       : status == 413                      ? "; let it accept requests of 8 MiB"
                       : status == 415 ? "; put a collector in front of it that accepts JSON"
                                       : "";
  return absl::StrCat("it answers with the status ", status, remark.empty() ? "" : ": ", remark,
                      advice);
}

// The thread that runs Run() owns the members that are neither constant nor thread-safe.
class Exporter final : public OtlpExporter {
 public:
  Exporter(OtlpOptions options, const otlp::Collector& collector,
           std::unique_ptr<support::HttpClient> client)
      : options_(std::move(options)),
        url_(collector.Url()),
        target_(collector.target),
        has_grpc_port_(collector.http.port == kOtlpGrpcPort),
        client_(std::move(client)) {}
  ~Exporter() override { Stop(); }

  Status StartThread() {
    try {
      thread_ = std::thread([this] { Run(); });
    } catch (const std::system_error&) {
      return absl::ResourceExhaustedError("start the exporter: no thread can be started");
    }
    return absl::OkStatus();
  }

  void Export(SpanData span) override {
    if (queue_.Push(std::move(span))) client_->Wake();
  }

  void Stop() override {
    absl::call_once(stopped_, [this] {
      stopping_ = true;
      client_->EndBy(TimeAfter(SystemClock().Now(), options_.stop_timeout));
      if (thread_.joinable()) thread_.join();
    });
  }

  void AddMetrics(MetricsSnapshot& snapshot) const override;
  std::string url() const override { return url_; }
  OtlpStats stats() const override { return queue_.stats(); }

 private:
  void Run();
  // Sends a batch, several times if necessary. Returns false if it was given up.
  bool Deliver(const std::vector<SpanData>& batch);
  // Counts the spans of a batch by the collector's last word.
  void Settle(uint64_t spans, const HttpAnswer& answer);
  void NoteFailure(std::string why);
  // Logs a line, unless there has been one within kLogEvery.
  void Warn(std::string_view message, const std::string& why);
  void WarnOfOverflow();

  const OtlpOptions options_;
  const std::string url_;
  const std::string target_;
  const bool has_grpc_port_;
  const std::unique_ptr<Logger> standard_error_ =
      StderrLogger(options_.service, LogLevel::kWarn, LogFormat::kText, SystemClock());
  Logger& logger_ = options_.logger != nullptr ? *options_.logger : *standard_error_;
  const std::unique_ptr<support::HttpClient> client_;
  otlp::SpanQueue queue_;
  std::atomic<bool> stopping_{false};
  absl::once_flag stopped_;
  Time next_warning_ = Time::min();
  bool warned_away_ = false;  // the log says that the collector takes no spans
  uint64_t overflows_seen_ = 0;
  std::thread thread_;
};

void Exporter::Run() {
  pthread_setname_np(pthread_self(), "quern-otlp");
  for (bool more = true; more;) {
    client_->Pause(options_.delay, [this] { return stopping_ || queue_.HasFullBatch(); });
    const bool last = stopping_;  // read first, so that the batch has the spans before the stop
    const std::vector<SpanData> batch = queue_.TakeBatch();
    more = batch.empty() ? !last : Deliver(batch) || !stopping_;
    WarnOfOverflow();
  }
  queue_.Close();
  const OtlpStats stats = queue_.stats();
  const uint64_t dropped = stats.overflowed + stats.rejected + stats.undelivered;
  if (dropped == 0) return;
  logger_.Log(LogLevel::kWarn, "the exporter has stopped, and some spans were dropped",
              {{"url", url_}, {"exported", stats.exported}, {"dropped", dropped}});
}

bool Exporter::Deliver(const std::vector<SpanData>& batch) {
  support::Backoff backoff(otlp_limits::kFirstPause, Duration::max());
  for (int tries = 1; tries <= otlp_limits::kTriesMax; ++tries) {
    const HttpAnswer answer = client_->Send(target_, otlp::EncodeRequest(options_.resource, batch),
                                            TimeAfter(SystemClock().Now(), options_.timeout));
    if (answer.status != 0 && !IsRetryable(answer.status)) {  // even if its body is incomplete
      Settle(batch.size(), answer);
      return true;
    }
    NoteFailure(Describe(answer));
    if (stopping_) break;
    const Duration demanded = RetryAfter(answer.retry_after);
    const Time not_before = TimeAfter(SystemClock().Now(), demanded);
    client_->Pause(std::max(demanded, support::Jittered(backoff.Next(), SystemRandom())),
                   [this] { return stopping_.load(); });
    // A stop ends the pause for one last try, unless the collector has asked for more time.
    if (SystemClock().Now() < not_before) break;
  }
  queue_.Settle({.undelivered = batch.size()});
  return false;
}

void Exporter::Settle(uint64_t spans, const HttpAnswer& answer) {
  if (answer.status / 100 != 2) {
    NoteFailure(Describe(answer));
    return queue_.Settle({.rejected = spans});
  }
  // A login page, or a web application that serves every path, answers with 200 as well.
  if (!answer.body.empty() && absl::StartsWithIgnoreCase(answer.content_type, "text/html")) {
    NoteFailure("it answers with a web page; check the URL and the credentials in the headers");
    return queue_.Settle({.rejected = spans});
  }
  const otlp::Remarks remarks = otlp::DecodeRemarks(answer.body);
  if (std::exchange(warned_away_, false)) {
    logger_.Log(LogLevel::kInfo, "the collector takes spans again", {{"url", url_}});
  }
  const uint64_t rejected = std::min(remarks.rejected, spans);
  if (rejected != 0 || !remarks.message.empty()) {
    Warn(rejected != 0 ? "the collector has rejected some spans" : "the collector warns",
         remarks.message);
  }
  queue_.Settle({.exported = spans - rejected, .rejected = rejected});
}

void Exporter::NoteFailure(std::string why) {
  if (has_grpc_port_) why += "; 4317 is the port of OTLP/gRPC, and that of OTLP/HTTP is 4318";
  warned_away_ = warned_away_ || SystemClock().Now() >= next_warning_;
  Warn("the collector does not take spans", why);
}

void Exporter::Warn(std::string_view message, const std::string& why) {
  const Time now = SystemClock().Now();
  if (now < next_warning_) return;
  next_warning_ = TimeAfter(now, otlp_limits::kLogEvery);
  logger_.Log(LogLevel::kWarn, message, {{"url", url_}, {"why", why}});
}

void Exporter::WarnOfOverflow() {
  const uint64_t overflowed = queue_.stats().overflowed;
  if (std::exchange(overflows_seen_, overflowed) == overflowed) return;
  Warn("spans are dropped", "they end faster than the collector takes them; lower the sample");
}

void Exporter::AddMetrics(MetricsSnapshot& snapshot) const {
  const OtlpStats now = stats();
  snapshot.metrics.push_back({.name = metric_names::kSpansQueued,
                              .kind = MetricKind::kGauge,
                              .value = static_cast<double>(now.queued),
                              .help = "Spans that wait for the collector."});
  snapshot.metrics.push_back({.name = metric_names::kSpansExported,
                              .value = static_cast<double>(now.exported),
                              .help = "Spans that the collector has accepted."});
  for (const auto& [reason, count] : {std::pair("overflowed", now.overflowed),
                                      {"rejected", now.rejected},
                                      {"undelivered", now.undelivered}}) {
    snapshot.metrics.push_back({.name = metric_names::kSpansDropped,
                                .label = "reason",
                                .label_value = reason,
                                .value = static_cast<double>(count),
                                .help = "Spans that were recorded and then lost, by reason."});
  }
}

// Puts service.name first, and keeps the last of several attributes with one name.
std::vector<LogField> ResourceOf(const OtlpOptions& options) {
  std::vector<LogField> resource = {{"service.name", options.service}};
  for (const LogField& attribute : options.resource) {
    const auto same = std::ranges::find(resource, attribute.name, &LogField::name);
    if (same == resource.end()) {
      resource.push_back(attribute);
    } else {
      *same = attribute;
    }
  }
  return resource;
}

}  // namespace

StatusOr<std::shared_ptr<OtlpExporter>> OtlpExporter::Start(OtlpOptions options) {
  if (std::min({options.delay, options.timeout, options.stop_timeout}) <= Duration::zero()) {
    return absl::InvalidArgumentError("delay, timeout and stop_timeout must be positive");
  }
  const StatusOr<otlp::Collector> collector = otlp::Collector::Of(options);
  if (!collector.ok()) return collector.status();
  auto client = support::HttpClient::Make(collector->http);
  if (const Status& made = client.status(); !made.ok()) {
    if (absl::IsResourceExhausted(made)) return made;
    const char* const option = absl::IsInvalidArgument(made) ? "ca_file: " : "endpoint: ";
    return Status(made.code(), absl::StrCat(option, made.message()));
  }
  options.resource = ResourceOf(options);
  auto exporter = std::make_shared<Exporter>(std::move(options), *collector, *std::move(client));
  if (Status started = exporter->StartThread(); !started.ok()) return started;
  return exporter;
}

}  // namespace quern::admin
