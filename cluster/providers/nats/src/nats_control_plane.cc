#include "quern/cluster/nats_control_plane.h"

#include <unistd.h>

#include <algorithm>
#include <numeric>
#include <utility>

#include "default_logger.h"
#include "nats_session.h"
#include "quern/cluster/internal/nats_servers.h"
#include "quern/cluster/option_timeout.h"
#include "quern/support/nats_url.h"

namespace quern::cluster {
namespace {

bool IsBucketByte(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
         c == '-';
}

Status Check(const NatsControlPlaneOptions& options) {
  if (options.url.empty()) return absl::InvalidArgumentError("NatsControlPlane: url is empty");
  if (options.bucket.empty() && options.cluster.empty()) {
    return absl::InvalidArgumentError("NatsControlPlane: neither cluster nor bucket is named");
  }
  if (!std::ranges::all_of(options.bucket, IsBucketByte)) {
    return absl::InvalidArgumentError("NatsControlPlane: bucket \"" + options.bucket +
                                      "\" has bytes other than A-Z a-z 0-9 _ -");
  }
  if (options.lease_ttl <= Duration::zero()) {
    return absl::InvalidArgumentError("NatsControlPlane: lease_ttl is not positive");
  }
  if (options.replicas < 0) {
    return absl::InvalidArgumentError("NatsControlPlane: replicas is negative");
  }
  return CheckTimeout("NatsControlPlane: connect_timeout", options.connect_timeout);
}

}  // namespace

StatusOr<std::unique_ptr<NatsControlPlane>> NatsControlPlane::Connect(
    NatsControlPlaneOptions options) {
  if (Status checked = Check(options); !checked.ok()) return checked;
  if (options.logger == nullptr) options.logger = &DefaultLogger();
  const std::string bucket = options.bucket.empty() ? BucketOf(options.cluster) : options.bucket;
  auto session = std::make_unique<Session>(std::move(options), bucket);
  if (Status opened = session->Open(); !opened.ok()) return opened;
  return std::unique_ptr<NatsControlPlane>(new NatsControlPlane(std::move(session)));
}

StatusOr<std::string> NatsControlPlane::Servers(const std::string& url) {
  const StatusOr<support::NatsUrls> urls = support::NatsUrls::Parse(url);
  if (!urls.ok()) return urls.status();
  return urls->text();
}

NatsControlPlane::NatsControlPlane(std::unique_ptr<Session> session)
    : session_(std::move(session)), process_(getpid()) {}

NatsControlPlane::~NatsControlPlane() {
  if (process_ != getpid()) (void)session_.release();  // its threads exist only in the parent
}

void NatsControlPlane::Get(Table table, std::string_view key, Duration timeout, GetCallback done) {
  session_->Get(table, std::string(key), timeout, std::move(done));
}

void NatsControlPlane::Create(Table table, std::string_view key, std::string value,
                              Duration timeout, CasCallback done) {
  session_->Mutate(table, {std::string(key), std::move(value), 0}, /*creates=*/true, timeout,
                   std::move(done));
}

void NatsControlPlane::Update(Table table, std::string_view key, std::string value,
                              uint64_t expected, Duration timeout, CasCallback done) {
  session_->Mutate(table, {std::string(key), std::move(value), expected}, /*creates=*/false,
                   timeout, std::move(done));
}

Status NatsControlPlane::CheckUpdateAll() { return session_->CheckUpdateAll(); }

void NatsControlPlane::UpdateAll(std::vector<Record> records, Duration timeout,
                                 UpdateAllCallback done) {
  auto took = [count = records.size(), done = std::move(done)](const CasResult& result) {
    std::vector<uint64_t> revisions(result.outcome == CasOutcome::kApplied ? count : 0);
    std::iota(revisions.begin(), revisions.end(), result.revision - count + 1);
    done(result, std::move(revisions));
  };
  session_->UpdateAll(std::move(records), timeout, std::move(took));
}

void NatsControlPlane::Delete(Table table, std::string_view key, uint64_t expected,
                              Duration timeout, CasCallback done) {
  session_->Mutate(table, {std::string(key), std::nullopt, expected}, /*creates=*/false, timeout,
                   std::move(done));
}

void NatsControlPlane::List(Table table, std::string_view prefix, Duration timeout,
                            ListCallback done) {
  session_->List(table, std::string(prefix), timeout, std::move(done));
}

std::unique_ptr<WatchHandle> NatsControlPlane::Watch(Table table, std::string_view prefix,
                                                     WatchCallback on_event) {
  return session_->Watch(table, std::string(prefix), std::move(on_event));
}

void NatsControlPlane::CountRecords(Table table, Duration timeout, CountCallback done) {
  session_->Count(table, timeout, std::move(done));
}

void NatsControlPlane::Scan(Table table, std::string_view cursor, Duration timeout,
                            ScanCallback done) {
  session_->Scan(table, std::string(cursor), timeout, std::move(done));
}

bool NatsControlPlane::store_recreated() const { return session_->store_recreated(); }
internal::Interruptions& NatsControlPlane::interruptions() { return session_->interruptions(); }
void NatsControlPlane::ForgetLostWrites() { session_->ForgetLostWrites(); }

bool NatsControlPlane::lacks_replicas() const { return session_->lacks_replicas(); }

void NatsControlPlane::PlaceLeaders(std::vector<std::string> servers) {
  session_->PlaceLeaders(std::move(servers));
}

size_t NatsControlPlane::value_bytes_max() const { return session_->value_bytes_max(); }

}  // namespace quern::cluster
