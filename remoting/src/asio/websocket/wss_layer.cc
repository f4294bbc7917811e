#include "asio/websocket/wss_layer.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <array>
#include <string>
#include <utility>

#include "quern/remoting/internal/trial_handshake.h"
#include "quern/runtime/check.h"
#include "quern/support/tls.h"

namespace quern::remoting {
namespace {

constexpr size_t kRecordBytes = SSL3_RT_MAX_PLAIN_LENGTH;
constexpr size_t kRecordOverheadBytes = 32;  // the header, a nonce and the tag

Status Unusable(std::string_view option, const std::string& file, std::string_view wanted,
                const Status& why) {
  const bool is_contents = file.find("-----BEGIN") != std::string::npos;  // never shown
  return absl::InvalidArgumentError("websocket." + std::string(option) +
                                    (is_contents ? "" : " \"" + file + "\"") +
                                    " is not the path of a PEM file with " + std::string(wanted) +
                                    " (" + std::string(why.message()) + ")");
}

// Bytes pass through the memory BIOs one record at a time, because those never shrink.
class OpenSslLayer final : public ProtocolLayer {
 public:
  explicit OpenSslLayer(SSL_CTX* context) : ssl_(SSL_new(context)) {
    QUERN_CHECK(ssl_ != nullptr && in_ != nullptr && out_ != nullptr);
    SSL_set_bio(ssl_.get(), in_, out_);
  }

  void Accept() { SSL_set_accept_state(ssl_.get()); }

  void Connect(const Address& server) {
    SSL_set_connect_state(ssl_.get());
    if (!support::ExpectHost(ssl_.get(), server.host)) {
      return SetEnd({.why = "no certificate can name this host"});
    }
    std::string nothing;
    Advance(&nothing);
  }

  void Receive(std::string_view bytes, std::string* payload) override {
    payload->reserve(payload->size() + bytes.size());
    for (size_t at = 0; at < bytes.size() && !end(); at += kRecordBytes) {
      const std::string_view piece = bytes.substr(at, kRecordBytes);
      BIO_write(in_, piece.data(), static_cast<int>(piece.size()));
      Advance(payload);
    }
  }

  void Send(std::string_view payload) override {
    const size_t records = (payload.size() + kRecordBytes - 1) / kRecordBytes;
    output_.reserve(output_.size() + payload.size() + records * kRecordOverheadBytes);
    for (size_t at = 0; at < payload.size() && !end(); at += kRecordBytes) {
      const std::string_view piece = payload.substr(at, kRecordBytes);
      if (SSL_write(ssl_.get(), piece.data(), static_cast<int>(piece.size())) <= 0) Fail();
      CollectOutput();
    }
  }

  void Close() override {
    if (end()) return;
    SSL_shutdown(ssl_.get());
    ERR_clear_error();
    CollectOutput();
  }

  std::string TakeOutput() override { return std::exchange(output_, {}); }

 private:
  void Advance(std::string* payload) {
    ERR_clear_error();
    int result = has_opened() ? 1 : SSL_do_handshake(ssl_.get());
    if (result == 1) SetOpened();
    std::array<char, kRecordBytes> record;
    while (result > 0) {
      result = SSL_read(ssl_.get(), record.data(), static_cast<int>(record.size()));
      if (result > 0) payload->append(record.data(), static_cast<size_t>(result));
    }
    const int error = SSL_get_error(ssl_.get(), result);
    if (error == SSL_ERROR_ZERO_RETURN) {
      SetEnd({.kind = LayerEnd::Kind::kClosed});
    } else if (error != SSL_ERROR_WANT_READ) {
      Fail();
    }
    CollectOutput();
  }

  void Fail() {
    const std::string error = support::TakeOpenSslError();
    const auto verdict = SSL_get_verify_result(ssl_.get());
    if (verdict == X509_V_OK) {
      return SetEnd({.why = "TLS has failed (" + error + ")" +
                            (has_opened() ? "" : "; check the scheme and the port")});
    }
    SetEnd({.kind = LayerEnd::Kind::kRefused,
            .why = std::string("its certificate is refused (") +
                   X509_verify_cert_error_string(verdict) +
                   "); it has to name this host, and to come from an authority in "
                   "websocket.ca_file or, without that, of the system"});
  }

  void CollectOutput() {
    char* data = nullptr;
    const auto size = BIO_get_mem_data(out_, &data);
    if (size <= 0) return;
    output_.append(data, static_cast<size_t>(size));
    BIO_reset(out_);
  }

  const support::Owned<SSL> ssl_;
  BIO* const in_ = BIO_new(BIO_s_mem());  // ssl_ owns both
  BIO* const out_ = BIO_new(BIO_s_mem());
  std::string output_;
};

class OpenSslLayers final : public WssLayers {
 public:
  explicit OpenSslLayers(support::Owned<SSL_CTX> context) : context_(std::move(context)) {}

  std::unique_ptr<ProtocolLayer> NewServer() const override {
    auto layer = std::make_unique<OpenSslLayer>(context_.get());
    layer->Accept();
    return layer;
  }

  std::unique_ptr<ProtocolLayer> NewClient(const Address& server) const override {
    auto layer = std::make_unique<OpenSslLayer>(context_.get());
    layer->Connect(server);
    return layer;
  }

 private:
  const support::Owned<SSL_CTX> context_;
};

}  // namespace

StatusOr<std::unique_ptr<WssLayers>> LoadWssServer(const WebSocketOptions& options) {
  const std::string& certificate = options.certificate_file;
  const std::string& key = options.private_key_file;
  if (certificate.empty() || key.empty()) {
    return absl::InvalidArgumentError(
        "set websocket.certificate_file and websocket.private_key_file; behind a proxy that ends "
        "TLS, listen on ws:// and advertise wss://");
  }
  auto context = support::NewTlsContext(support::TlsProfile::kOutward);
  if (!context.ok()) return context.status();
  SSL_CTX* const native = context->get();
  if (Status used = support::UseCertificateChain(native, certificate); !used.ok()) {
    return Unusable("certificate_file", certificate, "a certificate", used);
  }
  if (Status used = support::UsePrivateKey(native, key); !used.ok()) {
    return Unusable("private_key_file", key, "the certificate's key, without a password", used);
  }
  const Status tried = TryHandshake(native, "websocket.certificate_file", /*mutual=*/false);
  if (!tried.ok()) return tried;
  return std::make_unique<OpenSslLayers>(*std::move(context));
}

StatusOr<std::unique_ptr<WssLayers>> LoadWssClient(const WebSocketOptions& options) {
  auto context = support::NewTlsContext(support::TlsProfile::kOutward);
  if (!context.ok()) return context.status();
  if (Status used = support::VerifyServers(context->get(), options.ca_file); !used.ok()) {
    return Unusable("ca_file", options.ca_file, "certificates", used);
  }
  return std::make_unique<OpenSslLayers>(*std::move(context));
}

}  // namespace quern::remoting
