#include "quern/cluster/internal/existing_plane.h"

#include <chrono>
#include <string>
#include <utility>

#include "jetstream_wire.h"
#include "nats_connection.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/internal/nats_client.h"
#include "quern/cluster/internal/nats_servers.h"

namespace quern::cluster {
namespace {

constexpr Duration kLookUpTimeout = std::chrono::seconds(2);
constexpr Duration kLookUpPause = std::chrono::milliseconds(20);

StatusOr<bool> ShowsStream(const StatusOr<std::string_view>& text) {
  if (absl::IsPermissionDenied(text.status())) return false;
  if (!text.ok()) return text.status();
  const StreamConfigAnswer answer = ParseStreamConfig(*text);
  if (answer.config.empty() && answer.error_code != JSStreamNotFoundErr)
    return absl::UnavailableError(answer.error);
  return !answer.config.empty();
}

StatusOr<bool> HasBuckets(const NatsControlPlaneOptions& options) {
  const auto made = NatsClient::Create(
      {.url = options.url, .security = options.security, .logger = &NullLogger()}, [] {});
  if (!made.ok()) return made.status();
  const std::string subject = "$JS.API.STREAM.INFO.KV_" + BucketOf(options.cluster) + "-state";
  const auto ask = [&, client = made->get()](auto done) {
    client->Post([=] {
      if (Status state = client->state(); !state.ok()) return done(state);
      client->Request(subject, {}, "", kLookUpTimeout,
                      [done](const StatusOr<std::string_view>& text) { done(ShowsStream(text)); });
    });
  };
  const Time deadline = TimeAfter(SystemClock().Now(), options.connect_timeout);
  for (;; quern::internal::PauseThread(kLookUpPause)) {
    StatusOr<bool> exists = quern::internal::BlockFor<bool>(kLookUpTimeout, ask);
    if (exists.ok() || SystemClock().Now() >= deadline) return exists;
  }
}

}  // namespace

StatusOr<std::unique_ptr<ControlPlane>> ConnectToExistingPlane(NatsControlPlaneOptions options) {
  const StatusOr<bool> exists = HasBuckets(options);
  if (!exists.ok()) return exists.status();
  if (!*exists) return nullptr;
  return NatsControlPlane::Connect(std::move(options));
}

}  // namespace quern::cluster
