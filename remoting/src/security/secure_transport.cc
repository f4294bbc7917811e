#include "security/secure_transport.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "quern/remoting/limits.h"
#include "quern/runtime/check.h"
#include "quern/support/lifetime.h"
#include "security/credentials.h"
#include "security/secure_connection.h"
#include "security/socket_stream.h"

namespace quern::remoting {
namespace {

constexpr Duration kCheckCertificateEvery = std::chrono::hours(24);
constexpr Duration kRepeatLogAfter = std::chrono::minutes(10);

using ConnectDone = std::function<void(StatusOr<std::unique_ptr<Stream>>)>;

// Strangers get a quarter of the descriptors at most. With all of them, they would keep the node from
// accepting and dialling; many systems allow a process only 1,024.
size_t StrangersMax(const Stream& stranger) {
  const auto* socket = dynamic_cast<const SocketStream*>(&stranger);
  if (socket == nullptr) return limits::kStrangersMax;
  return std::clamp<size_t>(socket->descriptors_max() / 4, 1, limits::kStrangersMax);
}

// Connections whose handshake has not ended, by id. A lower id is older.
class PendingHandshakes {
 public:
  struct Entry {
    std::shared_ptr<SecureConnection> connection;
    Executor::TimerId timer = 0;
  };

  void Add(uint64_t id, Entry entry) { entries_.emplace(id, std::move(entry)); }
  std::optional<Entry> Take(uint64_t id) {
    const auto found = entries_.find(id);
    if (found == entries_.end()) return std::nullopt;
    Entry entry = std::move(found->second);
    entries_.erase(found);
    return entry;
  }
  std::optional<Entry> TakeOldest() {
    return entries_.empty() ? std::nullopt : Take(entries_.begin()->first);
  }
  size_t size() const { return entries_.size(); }

 private:
  std::map<uint64_t, Entry> entries_;
};

class SecureTransport final : public Transport {
 public:
  SecureTransport(Transport& inner, Executor& executor, Clock& clock, Logger& logger,
                  SecureTransportOptions options, std::unique_ptr<Credentials> credentials)
      : inner_(inner),
        executor_(executor),
        clock_(clock),
        logger_(logger),
        options_(std::move(options)),
        credentials_(std::move(credentials)) {
    CheckCertificateLater();
  }

  StatusOr<std::unique_ptr<Listener>> Listen(const std::string& address,
                                             AcceptCallback on_accept) override;
  void Connect(const std::string& address, Duration timeout, StreamEvents* events,
               ConnectDone done) override;

 private:
  // Shared by a listener and the connections that it has accepted. Empty once it is closed.
  using SharedCallback = std::shared_ptr<AcceptCallback>;

  class SecureListener;

  struct Dial {
    std::string address;
    StreamEvents* events;
    ConnectDone done;
    PendingHandshakes::Entry handshake;
  };

  StreamEvents* Accept(std::unique_ptr<Stream> stream, const SharedCallback& on_accept);
  std::shared_ptr<const TlsContext> OnHello(uint64_t id);
  void OnAccepted(uint64_t id, const SharedCallback& on_accept, std::optional<TlsRefusal> refusal);
  void Expire(uint64_t id);
  // Disconnects the stranger that has waited longest.
  void EvictOldest(PendingHandshakes& pending);

  void OnConnected(uint64_t id, StatusOr<std::unique_ptr<Stream>> stream);
  void OnDialled(uint64_t id, std::optional<TlsRefusal> refusal);

  std::unique_ptr<Stream> NewStream(const std::shared_ptr<SecureConnection>& connection) {
    return std::make_unique<SecureStream>(connection,
                                          credentials_->NewProof(connection->TakeGrounds()));
  }
  Executor::TimerId StartTimer(uint64_t id);
  void NoteRefusal(const std::string& address, const TlsRefusal& refusal);
  std::function<void(const TlsRefusal&)> NoteLateRefusal(const std::string& address) {
    return lifetime_.Guard(
        [this, address](const TlsRefusal& refusal) { NoteRefusal(address, refusal); });
  }
  void CheckCertificateLater();

  Transport& inner_;
  Executor& executor_;
  Clock& clock_;
  Logger& logger_;
  const SecureTransportOptions options_;
  const std::unique_ptr<Credentials> credentials_;
  uint64_t last_id_ = 0;
  PendingHandshakes strangers_;   // accepted, without a whole ClientHello
  PendingHandshakes handshakes_;  // accepted, with a TlsSession
  std::map<uint64_t, Dial> dials_;
  std::map<CloseReason, Time> logged_at_;
  support::Lifetime lifetime_;
};

class SecureTransport::SecureListener final : public Listener {
 public:
  SecureListener(std::unique_ptr<Listener> inner, SharedCallback on_accept)
      : inner_(std::move(inner)), on_accept_(std::move(on_accept)) {}
  ~SecureListener() override { *on_accept_ = nullptr; }
  std::string bound_address() const override { return inner_->bound_address(); }
  std::string reachable_address() const override { return inner_->reachable_address(); }

 private:
  const std::unique_ptr<Listener> inner_;
  const SharedCallback on_accept_;
};

StatusOr<std::unique_ptr<Listener>> SecureTransport::Listen(const std::string& address,
                                                            AcceptCallback on_accept) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  auto shared = std::make_shared<AcceptCallback>(std::move(on_accept));
  auto listener = inner_.Listen(address, [this, shared](std::unique_ptr<Stream> stream) {
    return Accept(std::move(stream), shared);
  });
  if (!listener.ok()) return listener.status();
  return std::make_unique<SecureListener>(*std::move(listener), std::move(shared));
}

StreamEvents* SecureTransport::Accept(std::unique_ptr<Stream> stream,
                                      const SharedCallback& on_accept) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  if (strangers_.size() >= StrangersMax(*stream)) EvictOldest(strangers_);
  const uint64_t id = ++last_id_;
  auto connection = std::make_shared<SecureConnection>(
      SecureConnection::Handshake{.on_hello = [this, id] { return OnHello(id); },
                                  .on_end =
                                      [this, id, on_accept](std::optional<TlsRefusal> refusal) {
                                        OnAccepted(id, on_accept, std::move(refusal));
                                      },
                                  .on_late_refusal = NoteLateRefusal(stream->peer_address())});
  connection->Accept(std::move(stream));
  strangers_.Add(id, {.connection = connection, .timer = StartTimer(id)});
  return connection.get();
}

std::shared_ptr<const TlsContext> SecureTransport::OnHello(uint64_t id) {
  if (handshakes_.size() >= limits::kPendingHandshakesMax) EvictOldest(handshakes_);
  handshakes_.Add(id, *strangers_.Take(id));
  return credentials_->Current();
}

void SecureTransport::OnAccepted(uint64_t id, const SharedCallback& on_accept,
                                 std::optional<TlsRefusal> refusal) {
  auto entry = strangers_.Take(id);
  if (!entry.has_value()) entry = handshakes_.Take(id);
  executor_.Cancel(entry->timer);
  SecureConnection& connection = *entry->connection;
  if (refusal.has_value()) return NoteRefusal(connection.peer_address(), *refusal);
  if (*on_accept == nullptr) return connection.Drop();
  StreamEvents* const events = (*on_accept)(NewStream(entry->connection));
  if (events != nullptr) connection.Start(events);
}

void SecureTransport::EvictOldest(PendingHandshakes& pending) {
  const auto oldest = pending.TakeOldest();
  executor_.Cancel(oldest->timer);
  oldest->connection->Abandon();
  options_.count_refusal(CloseReason::kLimit);
}

void SecureTransport::Expire(uint64_t id) {
  if (dials_.contains(id)) {
    return OnDialled(id, TlsRefusal{CloseReason::kNone, "the TLS handshake took too long"});
  }
  auto entry = strangers_.Take(id);
  if (!entry.has_value()) entry = handshakes_.Take(id);
  if (!entry.has_value()) return;
  entry->connection->Abandon();
  options_.count_refusal(CloseReason::kHandshakeTimeout);
}

void SecureTransport::Connect(const std::string& address, Duration timeout, StreamEvents* events,
                              ConnectDone done) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  const uint64_t id = ++last_id_;
  auto connection = std::make_shared<SecureConnection>(SecureConnection::Handshake{
      .on_hello = nullptr,
      .on_end = [this,
                 id](std::optional<TlsRefusal> refusal) { OnDialled(id, std::move(refusal)); },
      .on_late_refusal = NoteLateRefusal(address)});
  StreamEvents* const inner_events = connection.get();
  dials_.emplace(id, Dial{.address = address,
                          .events = events,
                          .done = std::move(done),
                          .handshake = {.connection = std::move(connection), .timer = 0}});
  inner_.Connect(address, timeout, inner_events,
                 lifetime_.Guard([this, id](StatusOr<std::unique_ptr<Stream>> stream) {
                   OnConnected(id, std::move(stream));
                 }));
}

void SecureTransport::OnConnected(uint64_t id, StatusOr<std::unique_ptr<Stream>> stream) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  const auto found = dials_.find(id);
  if (!stream.ok()) {
    const ConnectDone done = std::move(found->second.done);
    dials_.erase(found);
    return done(stream.status());
  }
  found->second.handshake.timer = StartTimer(id);
  const std::shared_ptr<SecureConnection> connection = found->second.handshake.connection;
  connection->Dial(*std::move(stream), credentials_->Current());
}

void SecureTransport::OnDialled(uint64_t id, std::optional<TlsRefusal> refusal) {
  const auto found = dials_.find(id);
  const Dial dial = std::move(found->second);
  dials_.erase(found);
  executor_.Cancel(dial.handshake.timer);
  SecureConnection& connection = *dial.handshake.connection;
  if (!refusal.has_value()) {
    dial.done(NewStream(dial.handshake.connection));
    return connection.Start(dial.events);
  }
  connection.Abandon();
  const std::string what = "cannot reach " + dial.address + ": " + refusal->text;
  // Not UNAVAILABLE, which would mean that no process listens there.
  if (refusal->reason == CloseReason::kNone) return dial.done(absl::DeadlineExceededError(what));
  NoteRefusal(dial.address, *refusal);
  dial.done(absl::PermissionDeniedError(what));
}

Executor::TimerId SecureTransport::StartTimer(uint64_t id) {
  return executor_.PostAfter(options_.handshake_timeout,
                             lifetime_.Guard([this, id] { Expire(id); }));
}

void SecureTransport::NoteRefusal(const std::string& address, const TlsRefusal& refusal) {
  if (refusal.reason == CloseReason::kNone) return;  // it has only come and gone
  options_.count_refusal(refusal.reason);
  const Time now = clock_.Now();
  const auto [logged, first] = logged_at_.try_emplace(refusal.reason, now);
  if (!first && now - logged->second < kRepeatLogAfter) return;
  logged->second = now;
  logger_.Log(
      LogLevel::kWarn, "no secure connection",
      {{"peer", address}, {"reason", CloseReasonName(refusal.reason)}, {"why", refusal.text}});
}

void SecureTransport::CheckCertificateLater() {
  executor_.PostAfter(kCheckCertificateEvery, lifetime_.Guard([this] {
    credentials_->Check();
    CheckCertificateLater();
  }));
}

}  // namespace

StatusOr<std::unique_ptr<Transport>> NewSecureTransport(Transport& inner, Executor& executor,
                                                        Clock& clock, Logger& logger,
                                                        SecureTransportOptions options) {
  auto credentials = Credentials::Load(options.security, options.self, clock, logger);
  if (!credentials.ok()) return credentials.status();
  return std::make_unique<SecureTransport>(inner, executor, clock, logger, std::move(options),
                                           *std::move(credentials));
}

}  // namespace quern::remoting
