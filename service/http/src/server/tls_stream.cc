// Implements TlsStreams() with OpenSSL.

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <utility>

#include <absl/synchronization/mutex.h>
#include <boost/asio/ssl/context.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/write.hpp>

#include "quern/remoting/internal/reloaded.h"
#include "quern/remoting/internal/trial_handshake.h"
#include "quern/runtime/clock.h"
#include "quern/support/tls.h"
#include "server/socket_stream.h"

namespace quern::http {
namespace {

namespace ssl = boost::asio::ssl;
using boost::system::error_code;

struct TlsContext {
  // Takes ownership of `native`.
  explicit TlsContext(SSL_CTX* native) : context(native) {}

  mutable ssl::context context;
};

// The context of a server, which is loaded again when its files change. Thread-safe.
class TlsFiles {
 public:
  TlsFiles(remoting::Reloaded<TlsContext> context, std::string server, Logger& logger)
      : context_(std::move(context)), server_(std::move(server)), logger_(logger) {}

  // OpenSSL counts the references to a context, so a new one may replace it during the connection.
  ssl::stream<Socket> Wrap(Socket socket) {
    const absl::MutexLock lock(&mutex_);
    Refresh();
    return {std::move(socket), context_->context};
  }

  // Verifies the chain as a handshake would now (ssl_verify_cert_chain() in OpenSSL's ssl/ssl_cert.c).
  bool Trusts(SSL* session) {
    const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> check(
        X509_STORE_CTX_new(), X509_STORE_CTX_free);
    const absl::MutexLock lock(&mutex_);
    Refresh();
    const bool is_trusted =
        check != nullptr &&
        X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context_->context.native_handle()),
                            SSL_get0_peer_certificate(session),
                            SSL_get_peer_cert_chain(session)) == 1 &&
        X509_STORE_CTX_set_default(check.get(), "ssl_client") == 1 &&
        X509_VERIFY_PARAM_set1(X509_STORE_CTX_get0_param(check.get()), SSL_get0_param(session)) ==
            1 &&
        X509_verify_cert(check.get()) == 1;
    ERR_clear_error();
    return is_trusted;
  }

 private:
  void Refresh() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const Status refreshed = context_.Refresh();
    if (std::exchange(last_, refreshed) == refreshed || refreshed.ok()) return;
    logger_.Log(LogLevel::kWarn, server_ + " keeps its former certificate",
                {{"why", std::string(refreshed.message())}});
  }

  absl::Mutex mutex_;
  remoting::Reloaded<TlsContext> context_ ABSL_GUARDED_BY(mutex_);
  Status last_ ABSL_GUARDED_BY(mutex_);
  const std::string server_;
  Logger& logger_;
};

void ReadNames(const X509_NAME* name, HttpClient& client) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> text(BIO_new(BIO_s_mem()), BIO_free);
  X509_NAME_print_ex(text.get(), name, 0, XN_FLAG_RFC2253);
  client.subject.resize(BIO_ctrl_pending(text.get()));
  BIO_read(text.get(), client.subject.data(), static_cast<int>(client.subject.size()));
  const int index = X509_NAME_get_index_by_NID(name, NID_commonName, -1);
  if (index < 0 || X509_NAME_get_index_by_NID(name, NID_commonName, index) >= 0) return;
  unsigned char* utf8 = nullptr;
  const int size =
      ASN1_STRING_to_UTF8(&utf8, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, index)));
  if (size > 0) client.common_name.assign(utf8, utf8 + size);
  OPENSSL_free(utf8);
}

class TlsStream final : public SocketStream {
 public:
  TlsStream(Socket socket, std::shared_ptr<TlsFiles> files)
      : files_(std::move(files)), stream_(files_->Wrap(std::move(socket))) {}

  void ReadSome(std::span<char> buffer, Done done) override {
    if (!std::exchange(has_begun_, true)) {
      stream_.async_handshake(ssl::stream_base::server, [this, buffer, done = std::move(done)](
                                                            const error_code& error) mutable {
        error ? done(0) : ReadSome(buffer, std::move(done));
      });
      return;
    }
    stream_.async_read_some(boost::asio::buffer(buffer.data(), buffer.size()),
                            Completion{std::move(done)});
  }

  void Write(std::string_view bytes, Done done) override {
    boost::asio::async_write(stream_, boost::asio::buffer(bytes), Completion{std::move(done)});
  }

  // Sends close_notify (RFC 8446, 6.1). The flag keeps OpenSSL from waiting for that of the client.
  void Finish(std::function<void()> done) override {
    SSL_set_shutdown(stream_.native_handle(), SSL_RECEIVED_SHUTDOWN);
    stream_.async_shutdown([done = std::move(done)](const error_code&) { done(); });
  }

  Socket& lowest_layer() override { return stream_.next_layer(); }

  // With verify_peer, a certificate that does not verify has ended the handshake (SSL_CTX_set_verify). Since
  // then it may have expired, or lost its authority.
  void Describe(HttpClient& client) override {
    client.is_confidential = true;
    const X509* const certificate = SSL_get0_peer_certificate(stream_.native_handle());
    if (certificate == nullptr || SystemClock().Now() < next_check_) return;
    const bool is_first =
        std::exchange(next_check_, TimeAfter(SystemClock().Now(), kCertificateCheckEvery)) ==
        Time::min();
    client.has_certificate = is_first || files_->Trusts(stream_.native_handle());
    client.subject = client.common_name = "";
    if (client.has_certificate) ReadNames(X509_get_subject_name(certificate), client);
  }

 private:
  static constexpr Duration kCertificateCheckEvery = std::chrono::seconds(5);

  struct Completion {
    void operator()(const error_code& error, size_t bytes) { done(error ? 0 : bytes); }
    Done done;
  };

  const std::shared_ptr<TlsFiles> files_;  // shared with the other connections
  ssl::stream<Socket> stream_;
  bool has_begun_ = false;
  Time next_check_ = Time::min();
};

Status Unusable(const std::string& option, const std::string& wanted, const Status& why) {
  // The value is not shown, because it may be the key itself instead of a path.
  return absl::InvalidArgumentError(option + " is not the path of a PEM file with " + wanted +
                                    " (" + std::string(why.message()) + ")");
}

// OpenSSL also loads revocation lists from the file, and succeeds with those alone
// (SSL_CTX_load_verify_locations(3)). It consults them only with a flag, and then refuses a client
// whose authority has no valid list (X509_VERIFY_PARAM_set_flags(3)).
Status UseRevocationLists(SSL_CTX* native, const HttpServerOptions& server) {
  const auto* const objects = X509_STORE_get0_objects(SSL_CTX_get_cert_store(native));
  const int count = sk_X509_OBJECT_num(objects);
  int lists = 0;
  for (int i = 0; i < count; ++i) {
    if (X509_OBJECT_get_type(sk_X509_OBJECT_value(objects, i)) == X509_LU_CRL) ++lists;
  }
  if (lists == count) {
    return absl::InvalidArgumentError(server.prefix +
                                      ".ca_file has no certificate, only a revocation list");
  }
  if (lists > 0) X509_STORE_set_flags(SSL_CTX_get_cert_store(native), X509_V_FLAG_CRL_CHECK);
  return absl::OkStatus();
}

StatusOr<std::unique_ptr<TlsContext>> Load(const ListenOptions& options,
                                           const HttpServerOptions& server, Logger& logger) {
  auto context = support::NewTlsContext(support::TlsProfile::kOutward);
  if (!context.ok()) return context.status();
  SSL_CTX* const native = context->release();
  auto loaded = std::make_unique<TlsContext>(native);
  Status used = support::UseCertificateChain(native, options.certificate_file);
  if (!used.ok()) return Unusable(server.prefix + ".certificate_file", "a certificate", used);
  used = support::UsePrivateKey(native, options.private_key_file);
  if (!used.ok())
    return Unusable(server.prefix + ".private_key_file", "the key of the certificate", used);
  const Status tried =
      remoting::TryHandshake(native, server.prefix + ".certificate_file", /*mutual=*/false);
  if (!tried.ok()) return tried;
  if (X509_cmp_current_time(X509_get0_notAfter(SSL_CTX_get0_certificate(native))) < 0) {
    logger.Log(LogLevel::kWarn, "the certificate of " + server.name + " has expired: renew it",
               {{"file", options.certificate_file}});
  }
  if (options.ca_file.empty()) return loaded;
  used = support::TrustAuthorities(native, options.ca_file);
  if (!used.ok())
    return Unusable(server.prefix + ".ca_file", "the certificate of an authority", used);
  if (Status usable = UseRevocationLists(native, server); !usable.ok()) return usable;
  // A client without a certificate still gets the health checks.
  loaded->context.set_verify_mode(ssl::verify_peer);
  return loaded;
}

}  // namespace

StatusOr<StreamMaker> TlsStreams(const ListenOptions& options, const HttpServerOptions& server,
                                 Logger& logger) {
  remoting::Reloaded<TlsContext> context(
      {options.certificate_file, options.private_key_file, options.ca_file},
      [options, server, &logger] { return Load(options, server, logger); });
  if (Status loaded = context.Refresh(); !loaded.ok()) return loaded;
  return [files = std::make_shared<TlsFiles>(std::move(context), server.name, logger)](
             Socket socket) -> std::unique_ptr<SocketStream> {
    return std::make_unique<TlsStream>(std::move(socket), files);
  };
}

}  // namespace quern::http
