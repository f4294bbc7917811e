#include "tls_client.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <array>
#include <utility>
#include <vector>

#include "etcd_files.h"
#include "quern/runtime/check.h"
#include "quern/support/tls.h"
#include "quern/support/x509.h"

namespace quern::cluster {
namespace {

using support::Owned;

Status InFile(const char* option, const std::string& path, const Status& why) {
  return why.ok() ? why : EtcdFileError(option, path + ": " + std::string(why.message()));
}

StatusOr<std::vector<Owned<X509>>> ReadCertificates(const char* option, const std::string& path) {
  const StatusOr<std::string> text = ReadEtcdFile(option, path);
  if (!text.ok()) return text.status();
  auto certificates = support::ParseCertificates(*text);
  if (!certificates.ok()) return InFile(option, path, certificates.status());
  return certificates;
}

// The authorities in `ca_file` are trusted in addition to those of the system.
Status Trust(SSL_CTX* context, const std::string& ca_file) {
  Status status = support::VerifyServers(context, "");
  if (!status.ok() || ca_file.empty()) return status;
  status = ReadCertificates("ca_file", ca_file).status();  // OpenSSL would block on a pipe
  if (!status.ok()) return status;
  return InFile("ca_file", ca_file, support::TrustAuthorities(context, ca_file));
}

Status Identify(SSL_CTX* context, const EtcdSecurity& security) {
  const std::string& key_file = security.private_key_file;
  if (security.certificate_file.empty() && key_file.empty()) return absl::OkStatus();
  if (key_file.empty()) return EtcdFileError("private_key_file", "a certificate needs its key");
  if (security.certificate_file.empty()) {
    return EtcdFileError("certificate_file", "a key needs its certificate");
  }
  const auto chain = ReadCertificates("certificate_file", security.certificate_file);
  if (!chain.ok()) return chain.status();
  const StatusOr<std::string> text = ReadEtcdFile("private_key_file", key_file);
  if (!text.ok()) return text.status();
  const StatusOr<support::PrivateKey> key = support::ParsePrivateKey(*text);
  if (!key.ok()) {
    return EtcdFileError("private_key_file", key_file + " has no key in PEM without a passphrase");
  }
  if (SSL_CTX_use_certificate(context, chain->front().get()) != 1) {
    return EtcdFileError("certificate_file", security.certificate_file + " is too weak for TLS");
  }
  for (size_t i = 1; i < chain->size(); ++i) SSL_CTX_add1_chain_cert(context, (*chain)[i].get());
  if (SSL_CTX_use_PrivateKey(context, key->get()) != 1 || SSL_CTX_check_private_key(context) != 1) {
    return EtcdFileError("private_key_file",
                         key_file + " is not the key of " + security.certificate_file);
  }
  return absl::OkStatus();
}

class OpenSslClient : public TlsClient {
 public:
  explicit OpenSslClient(Owned<SSL> ssl) : ssl_(std::move(ssl)) {
    static constexpr unsigned char kHttp2[] = {2, 'h', '2'};
    BIO* const in = BIO_new(BIO_s_mem());
    BIO* const out = BIO_new(BIO_s_mem());
    QUERN_CHECK(in != nullptr && out != nullptr);
    SSL_set_bio(ssl_.get(), in, out);
    SSL_set_alpn_protos(ssl_.get(), kHttp2, sizeof kHttp2);
    SSL_connect(ssl_.get());
  }

  Status Receive(std::string_view bytes, std::string* plain) override {
    ERR_clear_error();
    BIO_write(SSL_get_rbio(ssl_.get()), bytes.data(), static_cast<int>(bytes.size()));
    std::array<char, 16 << 10> buffer;
    int count = 0;
    while ((count = SSL_read(ssl_.get(), buffer.data(), static_cast<int>(buffer.size()))) > 0) {
      plain->append(buffer.data(), static_cast<size_t>(count));
    }
    return SSL_get_error(ssl_.get(), count) == SSL_ERROR_WANT_READ ? absl::OkStatus() : Failure();
  }

  bool established() const override { return SSL_is_init_finished(ssl_.get()) == 1; }

  std::string Send(std::string_view plain) override {
    if (!plain.empty()) SSL_write(ssl_.get(), plain.data(), static_cast<int>(plain.size()));
    BIO* const out = SSL_get_wbio(ssl_.get());
    std::string bytes(BIO_ctrl_pending(out), '\0');
    BIO_read(out, bytes.data(), static_cast<int>(bytes.size()));
    return bytes;
  }

 private:
  Status Failure() const {
    if (const long verdict = SSL_get_verify_result(ssl_.get()); verdict != X509_V_OK) {
      return absl::PermissionDeniedError(
          std::string("its certificate is not trusted (") + X509_verify_cert_error_string(verdict) +
          "): check the host in the url and the control plane's ca_file");
    }
    const unsigned long error = ERR_peek_error();
    const char* const words = ERR_reason_error_string(error);
    const std::string reason = words == nullptr ? "the server has closed the connection" : words;
    switch (ERR_GET_REASON(error)) {
      case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
      case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
      case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
      case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
      case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
        return absl::PermissionDeniedError(
            "it wants a client certificate that it trusts (" + reason +
            "): set the control plane's certificate_file to one that allows clientAuth");
      case SSL_R_WRONG_VERSION_NUMBER:
        return absl::UnavailableError(
            "it does not speak TLS: write etcd:// and set no certificate");
      default:
        return absl::UnavailableError("TLS: " + reason);
    }
  }

  const Owned<SSL> ssl_;
};

}  // namespace

StatusOr<std::unique_ptr<TlsClient>> StartTlsClient(const EtcdSecurity& security,
                                                    const std::string& host) {
  const auto context = support::NewTlsContext(support::TlsProfile::kOutward);
  if (!context.ok()) return context.status();
  Status valid = Trust(context->get(), security.ca_file);
  if (valid.ok()) valid = Identify(context->get(), security);
  ERR_clear_error();
  if (!valid.ok()) return valid;
  Owned<SSL> ssl(SSL_new(context->get()));
  if (ssl == nullptr) return support::OpenSslFailure("begin a connection");
  if (!support::ExpectHost(ssl.get(), host)) {
    return absl::InvalidArgumentError("the url has a host that no certificate can name");
  }
  return std::make_unique<OpenSslClient>(std::move(ssl));
}

}  // namespace quern::cluster
