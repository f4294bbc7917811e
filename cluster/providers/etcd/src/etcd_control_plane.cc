#include "quern/cluster/etcd_control_plane.h"

#include <unistd.h>

#include <algorithm>
#include <set>
#include <utility>

#include <absl/synchronization/notification.h>

#include "etcd_files.h"
#include "etcd_limits.h"
#include "etcd_records.h"
#include "etcd_survey.h"
#include "etcd_watch.h"
#include "lease_sweeper.h"
#include "quern/cluster/option_timeout.h"
#include "quern/remoting/asio_io.h"
#include "quern/support/ip_address.h"

namespace quern::cluster {
namespace {

Time DeadlineAfter(Duration timeout) {
  return TimeAfter(SystemClock().Now(), std::max(timeout, Duration::zero()));
}

Status CheckOptions(const EtcdControlPlaneOptions& options, const EtcdUrl& url) {
  if (options.cluster.empty()) {
    return absl::InvalidArgumentError("EtcdControlPlane: cluster is empty");
  }
  if (EtcdRecords::Root(url, options.cluster).size() > kEtcdRootBytesMax) {
    return absl::InvalidArgumentError("the url's prefix and the cluster's name have more than " +
                                      std::to_string(kEtcdRootBytesMax) + " bytes: shorten one");
  }
  if (options.lease_ttl <= Duration::zero()) {
    return absl::InvalidArgumentError("EtcdControlPlane: lease_ttl is not positive");
  }
  if (options.endpoint_timeout < std::chrono::milliseconds(10)) {
    return absl::InvalidArgumentError("EtcdControlPlane: endpoint_timeout is less than 10 ms");
  }
  return CheckTimeout("EtcdControlPlane: connect_timeout", options.connect_timeout);
}

// Reads each file once, so that a mistake shows at the start.
Status CheckFiles(const EtcdSecurity& security, const EtcdUrl& url) {
  if (!security.credentials_file.empty()) {
    if (url.credentials) {
      return EtcdFileError("credentials_file",
                           "the url has credentials as well: remove one of them");
    }
    if (const auto read = ReadEtcdCredentials(security.credentials_file); !read.ok()) {
      return read.status();
    }
  }
  return url.tls ? StartTlsClient(security, url.endpoints.front().host).status() : absl::OkStatus();
}

Status CheckClearText(const EtcdSecurity& security, const EtcdUrl& url) {
  if (url.tls || security.allow_clear_text ||
      std::ranges::all_of(url.endpoints, support::IsLoopbackHost, &EtcdEndpoint::host)) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      "etcd:// would send state and passwords to other machines in clear text: use etcds://, or "
      "accept "
      "that with QUERN_ALLOW_CLEAR_TEXT_CREDENTIALS=yes (EtcdSecurity::allow_clear_text)");
}

// The thread is shared with the handles, because they may outlive the plane. It has stopped by
// then, and drops what they post.
class Handle : public WatchHandle {
 public:
  Handle(std::shared_ptr<Executor> thread, std::shared_ptr<EtcdWatch> watch, Executor::Closure end)
      : thread_(std::move(thread)), watch_(std::move(watch)), end_(std::move(end)) {}
  ~Handle() override {
    watch_->Silence();
    thread_->Post(std::move(end_));
  }

 private:
  const std::shared_ptr<Executor> thread_;
  const std::shared_ptr<EtcdWatch> watch_;
  Executor::Closure end_;
};

}  // namespace

// The parts of a plane, and the thread on which they run.
class EtcdControlPlane::Session {
 public:
  Session(const EtcdControlPlaneOptions& options, const EtcdUrl& url,
          std::shared_ptr<remoting::AsioIo> io)
      : own_logger_(StderrLogger("etcd", LogLevel::kWarn, LogFormat::kText, SystemClock())),
        logger_(options.logger != nullptr ? *options.logger : *own_logger_),
        io_(std::move(io)),
        link_(*io_, {.url = url,
                     .security = options.security,
                     .root = EtcdRecords::Root(url, options.cluster),
                     .endpoint_timeout = options.endpoint_timeout,
                     .logger = &logger_,
                     .on_ready = [this] { OnReady(); },
                     .on_all_failed = [this] { OnAllFailed(); }}),
        calls_(*io_, link_),
        records_(link_, calls_, EtcdRecords::Root(url, options.cluster), url.request_bytes_max,
                 logger_),
        sweeper_(*io_, link_, records_, SaturatingMultiply(options.lease_ttl, kEtcdLeaseAges)) {
    // Older servers write such an entry, but refuse to read it (etcd, wal/decoder.go,
    // maxWALEntrySizeLimit).
    if (url.request_bytes_max > size_t{10} << 20) {
      logger_.Log(LogLevel::kWarn,
                  "max_request_bytes is above 10 MiB: after one such write, etcd before 3.5.5 "
                  "cannot start again",
                  {});
    }
  }

  Status Open(Duration timeout) {
    io_->Post([this, timeout] {
      io_->PostAfter(timeout, [this] { AnswerOpen(link_.trouble()); });
      link_.Open();
    });
    opened_.WaitForNotification();
    if (!open_status_.ok()) return open_status_;
    return CheckOneEtcdCluster(link_.options(), first_address_, first_cluster_id_);
  }

  Status CheckVersions() const { return CheckEtcdVersions(link_.options()); }

  void Close() {
    io_->Run([this] {
      for (const auto& watch : std::exchange(watches_, {})) watch->Stop();
      sweeper_.Stop();
      calls_.Close();
      link_.Close();
    });
    io_->Run([] {});  // answers the calls that callbacks have made meanwhile
    io_->Stop();
  }

  // Calls a method of EtcdRecords on the thread. The arguments are copied, or moved.
  template <typename Method, typename... Arguments>
  void Post(Method method, Arguments&&... arguments) {
    io_->Post([this, method, ... kept = std::forward<Arguments>(arguments)]() mutable {
      (records_.*method)(std::move(kept)...);
    });
  }

  void Write(EtcdMutation mutation, Time deadline, CasCallback done) {
    io_->Post([this, mutation = std::move(mutation), deadline, done = std::move(done)]() mutable {
      const bool is_lease = mutation.table == Table::kLease;
      records_.Write(std::move(mutation), deadline, std::move(done));
      if (is_lease) sweeper_.Start();  // only planes that hold leases sweep
    });
  }

  void Scan(Table table, std::string cursor, Time deadline, ScanCallback done) {
    io_->Post(
        [this, table, cursor = std::move(cursor), deadline, done = std::move(done)]() mutable {
          ScanEtcdRange(calls_, records_.Range(table, ""), cursor, deadline, std::move(done));
        });
  }

  std::unique_ptr<WatchHandle> Watch(Table table, std::string_view prefix, WatchCallback on_event) {
    auto watch = std::make_shared<EtcdWatch>(*io_, link_, calls_, records_.Range(table, prefix),
                                             std::move(on_event));
    io_->Post([this, watch] {
      watches_.insert(watch);
      watch->Advance();
    });
    return std::make_unique<Handle>(io_, watch, [this, watch] {
      watch->Stop();
      watches_.erase(watch);
    });
  }

  size_t value_bytes_max() const { return records_.value_bytes_max(); }
  bool store_recreated() const { return link_.losses() > forgotten_losses_; }
  void ForgetLostWrites() { forgotten_losses_ = link_.losses(); }
  internal::Interruptions& interruptions() { return interruptions_; }

 private:
  // The link also becomes ready after a new login, which is no interruption.
  void OnReady() {
    const uint64_t breaks = link_.connections() + link_.losses();
    if (std::exchange(breaks_, breaks) != breaks) interruptions_.Report();
    records_.OnConnected();
    AnswerOpen(absl::OkStatus());
    calls_.Pump();
    for (const auto& watch : watches_) watch->Advance();
  }

  // Later, a refusal is treated like any other outage, which ends when etcd is repaired.
  void OnAllFailed() {
    if (const Status why = link_.trouble(); absl::IsPermissionDenied(why)) AnswerOpen(why);
  }

  void AnswerOpen(const Status& status) {
    if (opened_.HasBeenNotified()) return;
    open_status_ = Status(status.code(), "cannot use etcd: " + std::string(status.message()));
    first_address_ = link_.address();
    first_cluster_id_ = link_.history().cluster_id();
    opened_.Notify();
  }

  const std::unique_ptr<Logger> own_logger_;
  Logger& logger_;
  const std::shared_ptr<remoting::AsioIo> io_;
  std::atomic<uint64_t> forgotten_losses_{0};
  internal::Interruptions interruptions_;
  uint64_t breaks_ = 0;  // the connections and losses of the link when it was last ready
  EtcdLink link_;
  EtcdCalls calls_;
  EtcdRecords records_;
  LeaseSweeper sweeper_;
  std::set<std::shared_ptr<EtcdWatch>> watches_;
  Status open_status_;
  std::string first_address_;
  uint64_t first_cluster_id_ = 0;
  absl::Notification opened_;
};

StatusOr<std::unique_ptr<EtcdControlPlane>> EtcdControlPlane::Connect(
    EtcdControlPlaneOptions options) {
  StatusOr<EtcdUrl> url = EtcdUrl::Parse(options.url);
  if (!url.ok()) return url.status();
  const EtcdSecurity& security = options.security;
  url->tls |= !security.ca_file.empty() || !security.certificate_file.empty() ||
              !security.private_key_file.empty();
  if (Status valid = CheckOptions(options, *url); !valid.ok()) return valid;
  if (Status valid = CheckFiles(security, *url); !valid.ok()) return valid;
  if (Status safe = CheckClearText(security, *url); !safe.ok()) return safe;
  auto io = remoting::AsioIo::Start(
      {.name = "quern-etcd", .spin = Duration::zero(), .beyond_loopback = true});
  if (!io.ok()) return io.status();
  std::unique_ptr<EtcdControlPlane> plane(
      new EtcdControlPlane(std::make_unique<Session>(options, *url, *std::move(io))));
  if (Status opened = plane->session_->Open(options.connect_timeout); !opened.ok()) return opened;
  const Status current = options.refuses_old_servers ? plane->session_->CheckVersions() : Status();
  if (!current.ok()) return current;
  return plane;
}

StatusOr<std::string> EtcdControlPlane::Endpoints(const std::string& url) {
  const StatusOr<EtcdUrl> parsed = EtcdUrl::Parse(url);
  if (!parsed.ok()) return parsed.status();
  return parsed->ToString();
}

EtcdControlPlane::EtcdControlPlane(std::unique_ptr<Session> session)
    : session_(std::move(session)), process_(getpid()) {}

EtcdControlPlane::~EtcdControlPlane() {
  if (process_ == getpid()) {
    session_->Close();
  } else {
    (void)session_.release();  // its thread exists only in the parent
  }
}

void EtcdControlPlane::Get(Table table, std::string_view key, Duration timeout, GetCallback done) {
  session_->Post(&EtcdRecords::Get, table, std::string(key), DeadlineAfter(timeout),
                 std::move(done));
}

void EtcdControlPlane::Create(Table table, std::string_view key, std::string value,
                              Duration timeout, CasCallback done) {
  session_->Write({table, std::string(key), std::move(value), std::nullopt}, DeadlineAfter(timeout),
                  std::move(done));
}

void EtcdControlPlane::Update(Table table, std::string_view key, std::string value,
                              uint64_t expected, Duration timeout, CasCallback done) {
  session_->Write({table, std::string(key), std::move(value), expected}, DeadlineAfter(timeout),
                  std::move(done));
}

void EtcdControlPlane::UpdateAll(std::vector<Record> records, Duration timeout,
                                 UpdateAllCallback done) {
  session_->Post(&EtcdRecords::WriteAll, std::move(records), DeadlineAfter(timeout),
                 std::move(done));
}

void EtcdControlPlane::Delete(Table table, std::string_view key, uint64_t expected,
                              Duration timeout, CasCallback done) {
  session_->Write({table, std::string(key), std::nullopt, expected}, DeadlineAfter(timeout),
                  std::move(done));
}

void EtcdControlPlane::List(Table table, std::string_view prefix, Duration timeout,
                            ListCallback done) {
  session_->Post(&EtcdRecords::List, table, std::string(prefix), DeadlineAfter(timeout),
                 std::move(done));
}

std::unique_ptr<WatchHandle> EtcdControlPlane::Watch(Table table, std::string_view prefix,
                                                     WatchCallback on_event) {
  return session_->Watch(table, prefix, std::move(on_event));
}

void EtcdControlPlane::CountRecords(Table table, Duration timeout, CountCallback done) {
  session_->Post(&EtcdRecords::Count, table, DeadlineAfter(timeout), std::move(done));
}

void EtcdControlPlane::Scan(Table table, std::string_view cursor, Duration timeout,
                            ScanCallback done) {
  session_->Scan(table, std::string(cursor), DeadlineAfter(timeout), std::move(done));
}

size_t EtcdControlPlane::value_bytes_max() const { return session_->value_bytes_max(); }

bool EtcdControlPlane::store_recreated() const { return session_->store_recreated(); }
void EtcdControlPlane::ForgetLostWrites() { session_->ForgetLostWrites(); }
internal::Interruptions& EtcdControlPlane::interruptions() { return session_->interruptions(); }

}  // namespace quern::cluster
