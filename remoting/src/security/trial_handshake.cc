#include "quern/remoting/internal/trial_handshake.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <array>
#include <string>

#include "quern/support/openssl.h"

namespace quern::remoting {

Status TryHandshake(SSL_CTX* context, std::string_view certificate, bool mutual) {
  constexpr int kTurnsMax = 64;  // a long chain passes the buffer in several parts
  using Ssl = support::Owned<SSL>;
  const std::array<Ssl, 2> ends = {Ssl(SSL_new(context)), Ssl(SSL_new(context))};
  BIO* of_client = nullptr;
  BIO* of_server = nullptr;
  if (!ends[0] || !ends[1] || BIO_new_bio_pair(&of_client, 0, &of_server, 0) != 1) {
    return support::OpenSslFailure("try a handshake");
  }
  SSL_set_bio(ends[0].get(), of_client, of_client);
  SSL_set_bio(ends[1].get(), of_server, of_server);
  SSL_set_connect_state(ends[0].get());
  SSL_set_accept_state(ends[1].get());
  if (mutual) SSL_set_verify(ends[1].get(), SSL_VERIFY_PEER, nullptr);
  ERR_clear_error();
  for (int turn = 0; turn < kTurnsMax; ++turn) {
    SSL* const end = ends[turn % 2].get();
    const int error = SSL_get_error(end, SSL_do_handshake(end));
    if (error == SSL_ERROR_NONE && SSL_is_server(end) == 1) return absl::OkStatus();
    if (error == SSL_ERROR_SSL) break;
  }
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return absl::FailedPreconditionError(
      std::string(certificate) + " fails in a handshake (" +
      (reason == nullptr ? "unknown reason" : reason) +
      "); use a key on P-256, and authorities that meet the security level in openssl.cnf");
}

}  // namespace quern::remoting
