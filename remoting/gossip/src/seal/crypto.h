// The cryptographic primitives of this module. All of them are OpenSSL's. In a Quern without OpenSSL
// no key can be read or made, so the functions that need a key are never called.
//
// The functions are thread-safe. An Aead has one owner.

#ifndef QUERN_GOSSIP_SRC_SEAL_CRYPTO_H_
#define QUERN_GOSSIP_SRC_SEAL_CRYPTO_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "quern/gossip/transport_options.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

// Overwrites memory in a way that the compiler does not remove.
void Erase(void* bytes, size_t size);

// 32 secret bytes, which are erased when they are destroyed.
struct Secret {
  ~Secret() { Erase(bytes.data(), bytes.size()); }
  Secret() = default;
  Secret(const Secret&) = default;
  Secret& operator=(const Secret&) = default;

  std::array<uint8_t, 32> bytes{};
};

// Returns HMAC-SHA-256 of `purpose`: a key that reveals neither `key` nor keys for other purposes.
Secret DeriveKey(const Secret& key, std::string_view purpose);

// Returns 64 bits from the cryptographic generator. Nonces must not depend on a seeded Random.
uint64_t UnpredictableBits();

// Returns the keys of nodes in the text of a key file. Fails as remoting::ParseNodeKeys().
StatusOr<std::vector<Secret>> KeysInText(std::string_view text);

// Returns the text of a key file with one key per passphrase, by scrypt (RFC 7914) with the name of
// the cluster as its salt. Each takes 32 MiB and a few tenths of a second.
StatusOr<std::string> KeyTextOf(std::span<const std::string> passphrases, std::string_view cluster);

constexpr bool IsSuite(uint8_t number) { return number >= 1 && number <= 4; }

// Authenticated encryption with associated data (RFC 5116), in all suites.
class Aead {
 public:
  static constexpr size_t kTagBytes = 16;

  struct Parameters {
    CipherSuite suite;
    const Secret& key;
    uint32_t nonce;  // must not repeat for one key
    std::string_view associated;
  };

  Aead();
  ~Aead();

  // Returns false if OpenSSL is configured without this suite, as in FIPS mode.
  bool Has(CipherSuite suite);

  // Writes the ciphertext and the tag to `out`, which may be plain.data().
  void Seal(const Parameters& parameters, std::string_view plain, char* out);

  // Writes the plain text to `out`. Returns false if `sealed`, which ends with its tag, is forged.
  bool Open(const Parameters& parameters, std::string_view sealed, char* out);

 private:
  struct Contexts;

  const std::unique_ptr<Contexts> contexts_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SEAL_CRYPTO_H_
