#include "nats_login.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>

#include "jetstream_wire.h"
#include "quern/runtime/utf8_text.h"
#include "quern/support/nats_url.h"

namespace quern::cluster {
namespace {

constexpr size_t kSeedBytes = 58;  // of a user, in base32

std::string_view Trim(std::string_view text) {
  const size_t begin = text.find_first_not_of(" \t\r\n");
  if (begin == std::string_view::npos) return {};
  return text.substr(begin, text.find_last_not_of(" \t\r\n") - begin + 1);
}

// Returns the line after the one that begins the section `name`, such as "-----BEGIN NATS USER
// JWT-----", or "".
std::string_view Section(std::string_view text, std::string_view name) {
  const size_t begin = text.find(name);
  if (begin == std::string_view::npos) return {};
  text = text.substr(std::min(text.find('\n', begin), text.size()));
  text = text.substr(std::min(text.find_first_not_of(" \t\r\n"), text.size()));
  return Trim(text.substr(0, text.find('\n')));
}

// Checks the checksum of a seed. It does so by signing, because the client library exports no
// function that only checks it.
bool IsSeed(const std::string& seed) {
  unsigned char* signature = nullptr;
  int length = 0;
  // Without nats_Open() the library refuses every seed (nats.c 3.4.1, crypto.c and nats.c).
  const bool valid =
      nats_Open(-1) == NATS_OK && nats_Sign(seed.c_str(), "text", &signature, &length) == NATS_OK;
  std::free(signature);
  return valid;
}

Status Invalid(const char* problem) { return absl::InvalidArgumentError(problem); }

}  // namespace

StatusOr<NatsLogin> NatsLogin::Parse(std::string_view bytes, int64_t now) {
  const StatusOr<std::string_view> whole = Utf8Text(bytes);
  if (!whole.ok())
    return absl::InvalidArgumentError("is unreadable: " + std::string(whole.status().message()));
  const std::string_view text = Trim(*whole);
  if (text.empty()) return Invalid("is empty");
  if (text.find("-----BEGIN NATS") != std::string_view::npos) return ParseCreds(text, now);
  // A private key in a wrong place must not be sent to a server as a token.
  if (text.starts_with("-----") || text.find('\n') != std::string_view::npos) {
    return Invalid("is neither a NATS .creds file nor one line with USER:PASSWORD or a token");
  }
  if (text.starts_with("SU") && text.size() == kSeedBytes && IsSeed(std::string(text))) {
    return Invalid(
        "has the seed of an NKey only: use the .creds file, which also has the JWT; users without "
        "one are not supported");
  }
  NatsLogin login;
  if (const size_t colon = text.find(':'); colon != std::string_view::npos) {
    login.user_ = text.substr(0, colon);
    login.password_ = text.substr(colon + 1);
  } else {
    login.token_ = text;
  }
  return login;
}

StatusOr<NatsLogin> NatsLogin::ParseCreds(std::string_view text, int64_t now) {
  NatsLogin login;
  login.jwt_ = Section(text, "-----BEGIN NATS USER JWT");
  login.seed_ = Section(text, "-----BEGIN USER NKEY SEED");
  const StatusOr<int64_t> expires = ParseTokenExpiry(login.jwt_);
  if (!expires.ok()) return Invalid("has no valid JWT: copy the whole .creds file again");
  if (!IsSeed(login.seed_)) return Invalid("has no valid seed: copy the whole .creds file again");
  if (*expires != 0 && *expires <= now) {
    return Invalid("has a JWT that has expired: create new credentials for the user");
  }
  return login;
}

natsStatus NatsLogin::SetOn(natsOptions* options) {
  if (!jwt_.empty()) {
    return natsOptions_SetUserCredentialsCallbacks(options, GiveJwt, this, SignNonce, this);
  }
  if (!token_.empty())
    return natsOptions_SetToken(options, support::NatsCredential(token_).c_str());
  if (user_.empty() && password_.empty()) return NATS_OK;
  return natsOptions_SetUserInfo(options, support::NatsCredential(user_).c_str(),
                                 support::NatsCredential(password_).c_str());
}

natsStatus NatsLogin::GiveJwt(char** jwt, char**, void* login) {
  *jwt = strdup(static_cast<const NatsLogin*>(login)->jwt_.c_str());  // the library frees it
  return *jwt == nullptr ? NATS_NO_MEMORY : NATS_OK;
}

natsStatus NatsLogin::SignNonce(char**, unsigned char** signature, int* length, const char* nonce,
                                void* login) {
  // A server without authentication sends no nonce, and ignores the signature.
  const char* const text = nonce == nullptr || *nonce == '\0' ? "none" : nonce;
  return nats_Sign(static_cast<const NatsLogin*>(login)->seed_.c_str(), text, signature, length);
}

}  // namespace quern::cluster
