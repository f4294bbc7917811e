// The credentials that a client shows to a NATS server: user and password, a token, or a JWT with
// the seed that signs the server's challenge.
//
//   StatusOr<NatsLogin> login = NatsLogin::Parse("shop:secret\n");
//   login->SetOn(options);
//
// Plain values. No error contains any part of them.

#ifndef QUERN_CLUSTER_SRC_NATS_LOGIN_H_
#define QUERN_CLUSTER_SRC_NATS_LOGIN_H_

#include <cstdint>
#include <string>
#include <string_view>

#include <nats/nats.h>

#include "quern/runtime/status.h"

namespace quern::cluster {

class NatsLogin {
 public:
  // No credentials.
  NatsLogin() = default;

  // Parses the text of a credentials_file (NatsSecurity). `now` is in seconds since 1970.
  //   INVALID_ARGUMENT  The text has another form, or the JWT has expired.
  static StatusOr<NatsLogin> Parse(std::string_view bytes, int64_t now);

  // Sets the options of the client library. This object must outlive each attempt to connect with
  // them.
  natsStatus SetOn(natsOptions* options);

 private:
  static StatusOr<NatsLogin> ParseCreds(std::string_view text, int64_t now);

  // Callbacks of the client library. `login` is this object.
  static natsStatus GiveJwt(char** jwt, char** error, void* login);
  static natsStatus SignNonce(char** error, unsigned char** signature, int* length,
                              const char* nonce, void* login);

  std::string user_;
  std::string password_;
  std::string token_;
  std::string jwt_;
  std::string seed_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NATS_LOGIN_H_
