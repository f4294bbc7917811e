#include "quern/support/tls.h"

#include <openssl/err.h>

#include <array>

#include "quern/runtime/check.h"

namespace quern::support {
namespace {

// Both have SHA-256, which the keys need: the hash belongs to a pre-shared key (RFC 8446, 4.2.11).
constexpr char kCiphersOfNodes[] = "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256";
constexpr std::array<unsigned char, 2> kCipherOfKeys = {0x13, 0x01};  // TLS_AES_128_GCM_SHA256
constexpr char kTls12Ciphers[] = "ECDHE+AESGCM:ECDHE+CHACHA20";       // RFC 9325, 4.2

// OpenSSL treats a pre-shared key as a session that is resumed, and accepts sessions of one context.
constexpr std::array<unsigned char, 5> kSessionContext = {'q', 'u', 'e', 'r', 'n'};

Status UnusableFile() { return absl::InvalidArgumentError(TakeOpenSslError()); }

}  // namespace

StatusOr<Owned<SSL_CTX>> NewTlsContext(TlsProfile profile) {
  ERR_clear_error();
  Owned<SSL_CTX> owned(SSL_CTX_new(TLS_method()));
  SSL_CTX* const context = owned.get();
  if (context == nullptr) return OpenSslFailure("set up TLS");
  if (profile == TlsProfile::kBetweenNodes) {
    if (const auto max = SSL_CTX_get_max_proto_version(context); max != 0 && max < TLS1_3_VERSION) {
      return absl::FailedPreconditionError(
          "nodes need TLS 1.3, which MaxProtocol in openssl.cnf forbids");
    }
    SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
    SSL_CTX_set_ciphersuites(context, kCiphersOfNodes);
    SSL_CTX_set_session_id_context(context, kSessionContext.data(), kSessionContext.size());
  } else {
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    SSL_CTX_set_cipher_list(context, kTls12Ciphers);
  }
  // A resumed session would outlive the key or the certificate that began it.
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION);
  SSL_CTX_set_num_tickets(context, 0);
  // A handshake that stalls then keeps no buffers.
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_default_passwd_cb(context, NoPassword);
  return owned;
}

Status UseCertificateChain(SSL_CTX* context, const std::string& file) {
  ERR_clear_error();
  if (SSL_CTX_use_certificate_chain_file(context, file.c_str()) == 1) return absl::OkStatus();
  // The library of SSL judges a certificate only after that of PEM has read it.
  if (ERR_GET_LIB(ERR_peek_error()) != ERR_LIB_SSL) return UnusableFile();
  return absl::FailedPreconditionError(TakeOpenSslError());
}

Status UsePrivateKey(SSL_CTX* context, const std::string& file) {
  ERR_clear_error();
  if (SSL_CTX_use_PrivateKey_file(context, file.c_str(), SSL_FILETYPE_PEM) != 1) {
    return UnusableFile();
  }
  // OpenSSL has one slot per type of key, so it has not compared a key of another type.
  if (SSL_CTX_check_private_key(context) == 1) return absl::OkStatus();
  ERR_clear_error();
  return absl::InvalidArgumentError("the file has a key of another type than the certificate");
}

Status TrustAuthorities(SSL_CTX* context, const std::string& file) {
  ERR_clear_error();
  if (SSL_CTX_load_verify_file(context, file.c_str()) != 1) return UnusableFile();
  X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN);
  return absl::OkStatus();
}

Status VerifyServers(SSL_CTX* context, const std::string& ca_file) {
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
  if (!ca_file.empty()) return TrustAuthorities(context, ca_file);
  SSL_CTX_set_default_verify_paths(context);  // without them, the handshake says what is missing
  return absl::OkStatus();
}

// The name that the client indicates has no final dot, and is never an address (RFC 6066, 3).
bool ExpectHost(SSL* ssl, std::string host) {
  if (host.ends_with('.')) host.pop_back();
  const std::string without_zone = host.substr(0, host.find('%'));
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), without_zone.c_str()) == 1) return true;
  SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
  // An empty name would switch the check off.
  return !host.empty() && SSL_set1_host(ssl, host.c_str()) == 1 &&
         SSL_set_tlsext_host_name(ssl, host.data()) == 1;
}

SSL_SESSION* NewKeySession(SSL* ssl, std::span<const uint8_t> key) {
  SSL_SESSION* const session = SSL_SESSION_new();
  QUERN_CHECK(session != nullptr);
  SSL_SESSION_set1_master_key(session, key.data(), key.size());
  SSL_SESSION_set_cipher(session, SSL_CIPHER_find(ssl, kCipherOfKeys.data()));
  SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION);
  SSL_SESSION_set1_id_context(session, kSessionContext.data(), kSessionContext.size());
  return session;
}

}  // namespace quern::support
