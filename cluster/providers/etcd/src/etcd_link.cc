#include "etcd_link.h"

#include <algorithm>
#include <utility>

#include "etcd_files.h"
#include "etcd_limits.h"
#include "quern/runtime/check.h"
#include "quern/runtime/random.h"
#include "quern/support/backoff.h"

namespace quern::cluster {

Duration EtcdPause(int failures) {
  constexpr support::Backoff kBackoff(kEtcdPauseMin, kEtcdPauseMax);
  return support::Jittered(kBackoff.At(failures), SystemRandom());
}

EtcdLink::EtcdLink(remoting::AsioIo& io, Options options)
    : io_(io), options_(std::move(options)), troubles_(options_.url.endpoints.size()) {}

void EtcdLink::Open() { Dial(); }

void EtcdLink::Close() {
  QUERN_DCHECK(io_.IsCallerSerialized());
  ready_ = false;
  io_.Cancel(timer_);
  if (const auto last = std::exchange(connection_, nullptr)) last->Close("the plane is closed");
}

bool EtcdLink::has_credentials() const {
  return options_.url.credentials || !options_.security.credentials_file.empty();
}

// ---- Calls

int32_t EtcdLink::Stream(GrpcCall call) {
  // With this, a member without a leader refuses the call before it proposes anything, and ends a
  // watch (server/etcdserver/api/v3rpc/interceptor.go).
  call.metadata.emplace_back("hasleader", "true");
  if (!token_.empty()) call.metadata.emplace_back("token", token_);
  call.on_end = [this, login = logins_, on_end = std::move(call.on_end)](const GrpcEnd& end) {
    React(end, login);
    on_end(end);
  };
  return connection_->Start(std::move(call));
}

int32_t EtcdLink::Call(std::string_view method, std::string_view request, OnAnswer done) {
  QUERN_DCHECK(io_.IsCallerSerialized());
  answered_at_call_ = connection_->answered_bytes();
  auto response = std::make_shared<std::optional<std::string>>();
  return Stream({.method = method,
                 .request = request,
                 .on_message = [response](std::string message) { *response = std::move(message); },
                 .on_end =
                     [response, done = std::move(done)](const GrpcEnd& end) {
                       if (*response) return done(end, std::move(**response));
                       if (!end.status.ok()) return done(end, "");
                       done({.status = absl::UnavailableError("the answer is empty")}, "");
                     }});
}

bool EtcdLink::Cancel(int32_t id) { return connection_ != nullptr && connection_->Cancel(id); }

void EtcdLink::React(const GrpcEnd& end, uint64_t login) {
  if (connection_ == nullptr) return;
  const EtcdError error = ErrorOf(end);
  if (error == EtcdError::kMemberUnfit) return Leave(absl::UnavailableError(end.status.message()));
  // All calls that carried the old token fail, and one login serves them all.
  if (error != EtcdError::kToken || login != logins_ || logging_in_) return;
  options_.logger->Log(LogLevel::kDebug, "control plane logs in, because its token is refused",
                       {{"why", std::string(end.status.message())}});
  LogIn();
}

// ---- Becoming ready

void EtcdLink::Dial() {
  QUERN_DCHECK(io_.IsCallerSerialized());
  const EtcdEndpoint& endpoint = options_.url.endpoints[endpoint_];
  GrpcConnection::Options dial{
      .address = endpoint.address,
      .timeout = SaturatingMultiply(options_.endpoint_timeout, kEtcdGreetingTimeoutsMax),
      .start_tls = nullptr,
      .on_failed = [this](const Status& why, bool names_address) { Leave(why, names_address); }};
  if (options_.url.tls) {
    dial.start_tls = [this, &endpoint] { return StartTlsClient(options_.security, endpoint.host); };
  }
  connection_ = GrpcConnection::Dial(io_, std::move(dial));
  ++connections_;
  answered_at_tick_ = 0;
  silent_ticks_ = 0;
  logins_in_a_row_ = 0;
  timer_ = io_.PostAfter(options_.endpoint_timeout / kEtcdTicksPerTimeout, [this] { Tick(); });
  if (has_credentials() && token_.empty()) return LogIn();
  Probe();
}

void EtcdLink::LogIn() {
  ready_ = false;
  token_.clear();
  if (!has_credentials()) {
    return Leave(absl::PermissionDeniedError(
        "it asks for a user and a password: set the control plane's credentials_file"));
  }
  if (++logins_in_a_row_ > kEtcdLoginsMax) {
    return Leave(absl::UnavailableError("it refuses the tokens that it has just issued"));
  }
  const StatusOr<EtcdCredentials> credentials =
      options_.url.credentials ? *options_.url.credentials
                               : ReadEtcdCredentials(options_.security.credentials_file);
  if (!credentials.ok()) return Leave(credentials.status());
  etcd::v1::AuthenticateRequest request;
  request.set_name(credentials->user);
  request.set_password(credentials->password);
  logging_in_ = true;
  Call("/etcdserverpb.Auth/Authenticate", request.SerializeAsString(),
       [this](const GrpcEnd& end, const std::string& response) { OnLogin(end, response); });
}

void EtcdLink::OnLogin(const GrpcEnd& end, const std::string& response) {
  logging_in_ = false;
  if (connection_ == nullptr) return;
  const EtcdError error = ErrorOf(end);
  if (error == EtcdError::kLoginRefused) {
    return Leave(absl::PermissionDeniedError("it refuses the user or the password"));
  }
  // Credentials that etcd does not need yet are no error, so that they can be rolled out first.
  if (error != EtcdError::kNone && error != EtcdError::kAuthOff) {
    return Leave(absl::UnavailableError("cannot log in: " + std::string(end.status.message())));
  }
  etcd::v1::AuthenticateResponse answer;
  if (answer.ParseFromString(response)) token_ = answer.token();
  ++logins_;
  if (!probing_) Probe();
}

void EtcdLink::Probe() {
  probing_ = true;
  ticks_since_probe_ = 0;
  Call(kEtcdRange, history_.Question(options_.root).SerializeAsString(),
       [this, asked = history_](const GrpcEnd& end, const std::string& response) {
         OnProbe(asked, end, response);
       });
}

// The answer is compared with the history as it was when the read began, because later writes may
// have overtaken it.
void EtcdLink::OnProbe(const EtcdHistory& asked, const GrpcEnd& end, const std::string& response) {
  probing_ = false;
  if (connection_ == nullptr || logging_in_) return;
  const EtcdError error = ErrorOf(end);
  if (error == EtcdError::kCompacted) history_.WasCompacted(asked);
  if (error == EtcdError::kCompacted || error == EtcdError::kToken) return Probe();
  if (error == EtcdError::kForbidden) {
    return Leave(absl::PermissionDeniedError(
        "the user needs a role with readwrite for the prefix " + options_.root));
  }
  if (error != EtcdError::kNone && error != EtcdError::kFutureRevision) {
    if (!ready_) Leave(absl::UnavailableError(end.status.message()));
    return;  // otherwise the ticks decide
  }
  etcd::v1::RangeResponse answer;
  if (!answer.ParseFromString(response)) return Leave(absl::UnavailableError("it is not etcd"));
  const std::string contradiction = asked.Contradiction(error, answer);
  if (!contradiction.empty() && !MostContradict()) {
    return Leave(absl::UnavailableError(
        contradiction +
        ". If this member was wiped, stop it; if it alone is left, restart the nodes"));
  }
  if (!contradiction.empty()) {
    options_.logger->Log(LogLevel::kError,
                         "control plane has lost writes that it had acknowledged: if the cluster "
                         "does not recover by itself, stop every node, then start them again",
                         {{"endpoint", address()}, {"why", contradiction}});
    history_ = {};
    ++losses_;
  }
  history_.Saw(answer.header());
  if (!ready_ || !contradiction.empty()) BecomeReady();
}

// A wiped member may have started as an etcd of its own, while the others still have all writes.
bool EtcdLink::MostContradict() {
  contradicting_.insert(endpoint_);
  return contradicting_.size() > troubles_.size() / 2;
}

void EtcdLink::BecomeReady() {
  if (failures_ > 0 && was_ready_) {
    options_.logger->Log(LogLevel::kInfo, "control plane reconnected", {{"endpoint", address()}});
  }
  ready_ = was_ready_ = true;
  failures_ = 0;
  logins_in_a_row_ = 0;
  logged_ = absl::OkStatus();
  contradicting_.clear();
  std::ranges::fill(troubles_, absl::OkStatus());
  options_.on_ready();
}

// ---- Failing

// Silence is counted in ticks and not by the clock, so a pause of this process costs only one.
void EtcdLink::Tick() {
  timer_ = io_.PostAfter(options_.endpoint_timeout / kEtcdTicksPerTimeout, [this] { Tick(); });
  const uint64_t answered = connection_->answered_bytes();
  const bool silent = std::exchange(answered_at_tick_, answered) == answered;
  const bool owes = !ready_ || probing_ || answered == answered_at_call_;
  silent_ticks_ = silent && owes ? silent_ticks_ + 1 : 0;
  const size_t rounds = failures_ / troubles_.size();
  const auto timeouts = static_cast<int>(std::min<size_t>(rounds + 1, kEtcdGreetingTimeoutsMax));
  if (silent_ticks_ >= timeouts * kEtcdTicksPerTimeout) {
    const auto waited = timeouts * (options_.endpoint_timeout / std::chrono::milliseconds(1));
    std::string why = "no answer for " + std::to_string(waited) + " ms";
    if (const uint32_t streams = connection_->streams_max(); connection_->kept_open() >= streams) {
      why += ", because watches use all " + std::to_string(streams) +
             " streams of the connection: raise etcd's --max-concurrent-streams";
    }
    return Leave(absl::UnavailableError(why));
  }
  const bool due = ++ticks_since_probe_ >= kEtcdProbeTicks || silent_ticks_ > 0;
  if (due && ready_ && !probing_) Probe();
}

void EtcdLink::Leave(const Status& why, bool names_address) {
  QUERN_DCHECK(io_.IsCallerSerialized());
  const std::shared_ptr<GrpcConnection> left = std::exchange(connection_, nullptr);
  if (left == nullptr) return;
  const std::string reason(why.message());
  const std::string named = names_address ? reason : address() + ": " + reason;
  if (std::exchange(ready_, false)) {
    options_.logger->Log(LogLevel::kWarn, "control plane disconnected", {{"why", named}});
  } else {
    // The token may be the cause. It ends in an index of Raft, for which a member waits before it
    // answers, and a restore resets that index (auth/simple_token.go, isValidSimpleToken).
    token_.clear();
  }
  troubles_[endpoint_] = Status(why.code(), named);
  endpoint_ = (endpoint_ + 1) % troubles_.size();
  const bool all_failed = ++failures_ % troubles_.size() == 0;
  const auto rounds = static_cast<int>(std::min<size_t>(failures_ / troubles_.size(), 16));
  io_.Cancel(timer_);
  timer_ = io_.PostAfter(all_failed ? EtcdPause(rounds - 1) : Duration::zero(), [this] { Dial(); });
  left->Close(named);
  if (!all_failed) return;
  const Status all = trouble();
  const bool denied = absl::IsPermissionDenied(all);
  // A refusal before the first success is the result of Connect().
  if ((was_ready_ || !denied) && logged_ != all) {
    logged_ = all;
    options_.logger->Log(denied ? LogLevel::kError : LogLevel::kWarn,
                         "control plane cannot be reached: trying again",
                         {{"why", std::string(all.message())}});
  }
  options_.on_all_failed();
}

Status EtcdLink::trouble() const {
  std::string text;
  for (const Status& why : troubles_) {
    if (!why.ok()) text += (text.empty() ? "" : "; ") + std::string(why.message());
  }
  if (text.empty()) text = address() + ": no answer yet";
  return std::ranges::any_of(troubles_, absl::IsPermissionDenied)
             ? absl::PermissionDeniedError(text)
             : absl::UnavailableError(text);
}

}  // namespace quern::cluster
