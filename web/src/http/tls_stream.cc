// Implements TlsStreams() with OpenSSL.

#include <openssl/ssl.h>

#include <utility>

#include <boost/asio/ssl/context.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/write.hpp>

#include "http/socket_stream.h"
#include "quern/remoting/internal/reloaded.h"
#include "quern/remoting/internal/trial_handshake.h"
#include "quern/support/tls.h"

namespace quern::admin {
namespace {

namespace ssl = boost::asio::ssl;
using boost::system::error_code;

class TlsStream final : public SocketStream {
 public:
  // OpenSSL counts the references to a context, so a new one may replace it during the connection.
  TlsStream(Socket socket, ssl::context& context) : stream_(std::move(socket), context) {}

  void ReadSome(std::span<char> buffer, Done done) override {
    if (!std::exchange(has_begun_, true)) {
      stream_.async_handshake(ssl::stream_base::server, [=, this](const error_code& error) {
        error ? done(0) : ReadSome(buffer, done);
      });
      return;
    }
    stream_.async_read_some(boost::asio::buffer(buffer.data(), buffer.size()),
                            Completion(std::move(done)));
  }

  void Write(std::string_view bytes, Done done) override {
    boost::asio::async_write(stream_, boost::asio::buffer(bytes), Completion(std::move(done)));
  }

  // Sends close_notify (RFC 8446, 6.1). The flag keeps OpenSSL from waiting for that of the client.
  void Finish(std::function<void()> done) override {
    SSL_set_shutdown(stream_.native_handle(), SSL_RECEIVED_SHUTDOWN);
    stream_.async_shutdown([done = std::move(done)](const error_code&) { done(); });
  }

  Socket& lowest_layer() override { return stream_.next_layer(); }

  // With verify_peer, a certificate that does not verify has ended the handshake (SSL_CTX_set_verify).
  bool has_certificate() override {
    return SSL_get0_peer_certificate(stream_.native_handle()) != nullptr;
  }

 private:
  static std::function<void(const error_code&, size_t)> Completion(Done done) {
    return [done = std::move(done)](const error_code& error, size_t bytes) {
      done(error ? 0 : bytes);
    };
  }

  ssl::stream<Socket> stream_;
  bool has_begun_ = false;
};

struct TlsContext {
  // Takes ownership of `native`.
  explicit TlsContext(SSL_CTX* native) : context(native) {}

  mutable ssl::context context;
};

Status Unusable(const std::string& option, const std::string& wanted, const Status& why) {
  // The value is not shown, because it may be the key itself instead of a path.
  return absl::InvalidArgumentError(option + " is not the path of a PEM file with " + wanted +
                                    " (" + std::string(why.message()) + ")");
}

// OpenSSL also loads revocation lists from the file, and succeeds with those alone
// (SSL_CTX_load_verify_locations(3)). The port does not consult them.
Status CheckAuthorities(SSL_CTX* native, const std::string& file, const HttpServerOptions& server,
                        Logger& logger) {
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
  if (lists > 0) {
    logger.Log(
        LogLevel::kWarn,
        server.name + " ignores revocation lists: to lock a client out, change the authority",
        {{"file", file}});
  }
  return absl::OkStatus();
}

StatusOr<std::unique_ptr<TlsContext>> Load(const Options& options, const HttpServerOptions& server,
                                           Logger& logger) {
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
  if (Status usable = CheckAuthorities(native, options.ca_file, server, logger); !usable.ok())
    return usable;
  // A client without a certificate still gets the health checks.
  loaded->context.set_verify_mode(ssl::verify_peer);
  return loaded;
}

}  // namespace

StatusOr<StreamMaker> TlsStreams(const Options& options, const HttpServerOptions& server,
                                 Logger& logger) {
  const auto tls = std::make_shared<remoting::Reloaded<TlsContext>>(
      std::vector{options.certificate_file, options.private_key_file, options.ca_file},
      [options, server, &logger] { return Load(options, server, logger); });
  if (Status loaded = tls->Refresh(); !loaded.ok()) return loaded;
  return [tls, &logger, name = server.name,
          last = Status()](Socket socket) mutable -> std::unique_ptr<SocketStream> {
    const Status refreshed = tls->Refresh();
    if (std::exchange(last, refreshed) != refreshed && !refreshed.ok()) {
      logger.Log(LogLevel::kWarn, name + " keeps its former certificate",
                 {{"why", std::string(refreshed.message())}});
    }
    return std::make_unique<TlsStream>(std::move(socket), (*tls)->context);
  };
}

}  // namespace quern::admin
