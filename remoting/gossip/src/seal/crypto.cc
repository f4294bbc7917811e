#include "seal/crypto.h"

#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <cstring>

#include "quern/remoting/internal/node_keys.h"
#include "quern/runtime/check.h"

namespace quern::gossip {
namespace {

// In the order of CipherSuite.
constexpr std::array<const char*, 4> kCipherNames = {"AES-256-GCM", "AES-192-GCM", "AES-128-GCM",
                                                     "ChaCha20-Poly1305"};
static_assert(IsSuite(kCipherNames.size()) && !IsSuite(kCipherNames.size() + 1));

// Every member must derive the same key, so these never change.
constexpr uint64_t kScryptCost = 1 << 15;
constexpr uint64_t kScryptBlockSize = 8;
constexpr uint64_t kScryptPasses = 3;
constexpr uint64_t kScryptMemoryMax = 64 << 20;

constexpr size_t kKeyLineBytesMax = 64;

const uint8_t* Unsigned(const char* bytes) { return reinterpret_cast<const uint8_t*>(bytes); }
uint8_t* Unsigned(char* bytes) { return reinterpret_cast<uint8_t*>(bytes); }

enum class Mode : uint8_t { kOpen, kSeal, kSealWithLastKey };

// Encrypts or decrypts `in`, up to the tag.
bool Transform(EVP_CIPHER_CTX* context, const Aead::Parameters& parameters, Mode mode,
               std::string_view in, char* out) {
  std::array<uint8_t, 12> nonce{};
  for (size_t i = 0; i < 4; ++i) nonce[i] = static_cast<uint8_t>(parameters.nonce >> (8 * i));
  const std::string_view associated = parameters.associated;
  const uint8_t* const key = mode == Mode::kSealWithLastKey ? nullptr : parameters.key.bytes.data();
  int written = 0;
  return context != nullptr &&
         EVP_CipherInit_ex2(context, nullptr, key, nonce.data(), mode == Mode::kOpen ? 0 : 1,
                            nullptr) == 1 &&
         EVP_CipherUpdate(context, nullptr, &written, Unsigned(associated.data()),
                          static_cast<int>(associated.size())) == 1 &&
         EVP_CipherUpdate(context, Unsigned(out), &written, Unsigned(in.data()),
                          static_cast<int>(in.size())) == 1;
}

}  // namespace

void Erase(void* bytes, size_t size) { OPENSSL_cleanse(bytes, size); }

Secret DeriveKey(const Secret& key, std::string_view purpose) {
  Secret derived;
  const uint8_t* const result =
      HMAC(EVP_sha256(), key.bytes.data(), static_cast<int>(key.bytes.size()),
           Unsigned(purpose.data()), purpose.size(), derived.bytes.data(), nullptr);
  QUERN_CHECK(result != nullptr);
  return derived;
}

uint64_t UnpredictableBits() {
  uint64_t bits = 0;
  const int result = RAND_bytes(reinterpret_cast<uint8_t*>(&bits), sizeof bits);
  QUERN_CHECK(result == 1);
  return bits;
}

StatusOr<std::vector<Secret>> KeysInText(std::string_view text) {
  StatusOr<std::vector<remoting::NodeKey>> keys = remoting::ParseNodeKeys(text);
  if (!keys.ok()) return keys.status();
  std::vector<Secret> secrets;
  for (remoting::NodeKey& key : *keys) {
    secrets.emplace_back().bytes = key;
    Erase(key.data(), key.size());
  }
  return secrets;
}

StatusOr<std::string> KeyTextOf(std::span<const std::string> passphrases,
                                std::string_view cluster) {
  const std::string salt = "quern gossip passphrase " + std::string(cluster);
  std::string text;
  text.reserve(passphrases.size() * kKeyLineBytesMax);  // growing would leave copies behind
  for (const std::string& passphrase : passphrases) {
    Secret key;
    if (EVP_PBE_scrypt(passphrase.data(), passphrase.size(), Unsigned(salt.data()), salt.size(),
                       kScryptCost, kScryptBlockSize, kScryptPasses, kScryptMemoryMax,
                       key.bytes.data(), key.bytes.size()) != 1) {
      ERR_clear_error();
      return absl::FailedPreconditionError(
          "cannot make a key of a passphrase: OpenSSL lacks scrypt or memory; check the providers "
          "in its configuration, or use a key_file");
    }
    remoting::AppendNodeKey(key.bytes, &text);
  }
  return text;
}

namespace {

// One context per suite, made when it is first needed.
struct SuiteContexts {
  ~SuiteContexts() {
    for (EVP_CIPHER_CTX* context : by_suite) EVP_CIPHER_CTX_free(context);
  }

  EVP_CIPHER_CTX* Of(CipherSuite suite) {
    const size_t index = static_cast<size_t>(suite) - 1;
    if (by_suite[index] != nullptr) return by_suite[index];
    EVP_CIPHER* const cipher = EVP_CIPHER_fetch(nullptr, kCipherNames[index], nullptr);
    if (cipher == nullptr) {
      ERR_clear_error();
      return nullptr;
    }
    by_suite[index] = EVP_CIPHER_CTX_new();
    QUERN_CHECK(by_suite[index] != nullptr);
    const int result = EVP_CipherInit_ex2(by_suite[index], cipher, nullptr, nullptr, 1, nullptr);
    EVP_CIPHER_free(cipher);
    QUERN_CHECK(result == 1);
    return by_suite[index];
  }

  std::array<EVP_CIPHER_CTX*, kCipherNames.size()> by_suite{};
};

}  // namespace

// A context for opening gets its key with each datagram, because one per peer would take 1 KiB.
struct Aead::Contexts {
  SuiteContexts opening;
  SuiteContexts sealing;
  CipherSuite sealing_suite{};
  Secret sealing_key;
};

Aead::Aead() : contexts_(std::make_unique<Contexts>()) {}

Aead::~Aead() = default;

bool Aead::Has(CipherSuite suite) { return contexts_->sealing.Of(suite) != nullptr; }

void Aead::Seal(const Parameters& parameters, std::string_view plain, char* out) {
  EVP_CIPHER_CTX* const context = contexts_->sealing.Of(parameters.suite);
  Secret& last_key = contexts_->sealing_key;
  const bool has_key =
      contexts_->sealing_suite == parameters.suite &&
      CRYPTO_memcmp(last_key.bytes.data(), parameters.key.bytes.data(), last_key.bytes.size()) == 0;
  contexts_->sealing_suite = parameters.suite;
  last_key = parameters.key;
  char* const tag = out + plain.size();
  int written = 0;
  const bool sealed =
      Transform(context, parameters, has_key ? Mode::kSealWithLastKey : Mode::kSeal, plain, out) &&
      EVP_CipherFinal_ex(context, Unsigned(tag), &written) == 1 &&
      EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, kTagBytes, tag) == 1;
  QUERN_CHECK(sealed);
}

bool Aead::Open(const Parameters& parameters, std::string_view sealed, char* out) {
  if (sealed.size() < kTagBytes) return false;
  EVP_CIPHER_CTX* const context = contexts_->opening.Of(parameters.suite);
  const std::string_view text = sealed.substr(0, sealed.size() - kTagBytes);
  std::array<char, kTagBytes> tag;
  std::memcpy(tag.data(), sealed.data() + text.size(), kTagBytes);
  int written = 0;
  if (Transform(context, parameters, Mode::kOpen, text, out) &&
      EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, kTagBytes, tag.data()) == 1 &&
      EVP_CipherFinal_ex(context, Unsigned(out + text.size()), &written) == 1) {
    return true;
  }
  ERR_clear_error();  // TLS on this thread would take it for an error of its own
  return false;
}

}  // namespace quern::gossip
