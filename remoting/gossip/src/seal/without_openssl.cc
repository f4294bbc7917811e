// Built instead of crypto.cc if there is no OpenSSL.

#include <cstring>

#include "quern/runtime/check.h"
#include "quern/runtime/random.h"
#include "seal/crypto.h"

namespace quern::gossip {
namespace {

Status WithoutOpenSsl() {
  return absl::FailedPreconditionError(
      "keys and passphrases need a Quern that was built with OpenSSL (libssl-dev)");
}

}  // namespace

void Erase(void* bytes, size_t size) { ::explicit_bzero(bytes, size); }

Secret DeriveKey(const Secret&, std::string_view) {
  QUERN_CHECK(false);
  return {};
}

// Without keys these bits only tell processes apart.
uint64_t UnpredictableBits() { return SystemRandom().Next(); }

StatusOr<std::vector<Secret>> KeysInText(std::string_view) { return WithoutOpenSsl(); }

StatusOr<std::string> KeyTextOf(std::span<const std::string>, std::string_view) {
  return WithoutOpenSsl();
}

struct Aead::Contexts {};

Aead::Aead() = default;
Aead::~Aead() = default;
bool Aead::Has(CipherSuite) { return false; }
void Aead::Seal(const Parameters&, std::string_view, char*) { QUERN_CHECK(false); }
bool Aead::Open(const Parameters&, std::string_view, char*) { return false; }

}  // namespace quern::gossip
