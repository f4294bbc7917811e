#include "nats/tls_watch.h"

#include <openssl/bio.h>
#include <openssl/crypto.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <sys/time.h>

namespace quern::support {
namespace {

// libnats detaches its threads, so one may end while the process exits. If it has used OpenSSL, its
// clean-up then races with the one that OpenSSL registers with atexit(), and crashes. The option has
// an effect only before OpenSSL's first use (OPENSSL_init_crypto(3)), so it is set before main().
[[maybe_unused]] const int kOpenSslOutlivesExit =
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);

thread_local TlsWatch* watching = nullptr;

// Called by OpenSSL before and after each operation on a socket, also when the connection is
// established and other threads use it.
long OnSocket(BIO*, int operation, const char*, size_t, int, long, int result, size_t*) {
  if (watching != nullptr && operation == BIO_CB_READ) watching->BeforeRead();
  return result;
}

// Called by OpenSSL for the events of a connection.
void OnEvent(const SSL* connection, int event, int value) {
  if (watching == nullptr) return;
  if (event == SSL_CB_HANDSHAKE_START) {
    watching->Begin(SSL_get_fd(connection));
    if (std::string name = watching->server_name(); !name.empty()) {
      SSL_set_tlsext_host_name(const_cast<SSL*>(connection), name.data());
    }
    SSL_set_options(const_cast<SSL*>(connection), SSL_OP_IGNORE_UNEXPECTED_EOF);
    BIO_set_callback_ex(SSL_get_rbio(connection), OnSocket);
  }
  // `value` contains the level and the description of the alert, one byte each.
  if (event == SSL_CB_READ_ALERT && value >> 8 == SSL3_AL_FATAL) watching->TookAlert(value & 0xff);
}

// Called by OpenSSL for each connection that any part of the process creates. The client library
// shows neither its connection nor its SSL_CTX, so this is where they can be reached.
void OnNewConnection(void* connection, void*, CRYPTO_EX_DATA*, int, long, void*) {
  if (watching != nullptr) SSL_set_info_callback(static_cast<SSL*>(connection), OnEvent);
}

}  // namespace

void WatchTlsOfThisThread(TlsWatch* watch) {
  [[maybe_unused]] static const int registered =
      SSL_get_ex_new_index(0, nullptr, OnNewConnection, nullptr, nullptr);
  watching = watch;
}

// The socket blocks during the handshake, and no longer afterwards.
void TlsWatch::Begin(int socket) {
  socket_ = socket;
  until_ = TimeAfter(clock_.Now(), patience_);
  const auto us = std::chrono::ceil<std::chrono::microseconds>(patience_).count();
  timeval limit{};
  limit.tv_sec = us / 1'000'000;
  limit.tv_usec = us % 1'000'000;
  setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
}

void TlsWatch::BeforeRead() {
  if (clock_.Now() >= until_) shutdown(socket_, SHUT_RDWR);
}

}  // namespace quern::support
