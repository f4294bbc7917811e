#include "derived_certificates.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/x509v3.h>

#include <array>
#include <chrono>
#include <utility>
#include <vector>

#include <absl/strings/escaping.h>

#include "quern/remoting/internal/node_keys.h"
#include "quern/support/x509.h"

namespace quern::cluster {
namespace {

// The purposes are part of the protocol between nodes and never change.
constexpr std::string_view kAuthorityPurpose = "quern members authority";
constexpr std::string_view kNodePurpose = "quern members node";
constexpr size_t kNameBytes = 8;  // of the public key, in the name of a certificate
// The last second of 9999 stands for no expiration date (RFC 5280, 4.1.2.5).
constexpr std::chrono::sys_seconds kNoExpiration{std::chrono::seconds(253'402'300'799)};

struct Signer {
  support::PrivateKey key;
  support::Certificate certificate;
};

const unsigned char* Unsigned(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

support::PrivateKey DeriveKey(const remoting::NodeKey& key, std::string_view purpose) {
  std::array<uint8_t, 32> seed{};
  const bool derived = HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
                            Unsigned(purpose), purpose.size(), seed.data(), nullptr) != nullptr;
  support::PrivateKey result(
      derived ? EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nullptr, seed.data(), seed.size())
              : nullptr);
  OPENSSL_cleanse(seed.data(), seed.size());
  return result;
}

std::string AlternativeNames(const ServerList& list) {
  std::string names;
  for (const ListedServer& server : list.servers) {
    const remoting::Address& address = server.address;
    names += names.empty() ? "" : ",";
    names += address.kind == remoting::Address::Kind::kName ? "DNS:" : "IP:";
    names += address.host.substr(0, address.host.find('%'));
  }
  return names;
}

// Returns a certificate from `issuer` for the hosts of `list`, or an authority if `issuer` is empty.
// Nothing in it is random, so that all nodes compute the same bytes.
StatusOr<Signer> Issue(const remoting::NodeKey& secret, const support::Issuer& issuer,
                       const ServerList& list) {
  const bool authority = issuer.certificate == nullptr;
  support::PrivateKey key = DeriveKey(secret, authority ? kAuthorityPurpose : kNodePurpose);
  std::string bytes(32, '\0');
  size_t size = bytes.size();
  if (key == nullptr || EVP_PKEY_get_raw_public_key(
                            key.get(), reinterpret_cast<uint8_t*>(bytes.data()), &size) != 1) {
    return absl::InternalError("derive certificates from the keys: " + support::TakeOpenSslError());
  }
  // The certificate is named after its key, so that the authorities of two keys differ.
  support::CertificateRequest request = {
      .common_name = "quern " + absl::BytesToHexString(bytes.substr(0, kNameBytes)),
      .end = kNoExpiration,
      .serial = authority ? 1 : 2};
  if (authority) {
    request.extensions = {{NID_basic_constraints, "critical,CA:TRUE"},
                          {NID_key_usage, "critical,keyCertSign"}};
  } else {
    request.extensions = {{NID_key_usage, "critical,digitalSignature"},
                          {NID_ext_key_usage, "serverAuth,clientAuth"},
                          {NID_subject_alt_name, AlternativeNames(list)}};
  }
  StatusOr<support::Certificate> made = support::MakeCertificate(request, key.get(), issuer);
  if (!made.ok()) return made.status();
  return Signer{std::move(key), *std::move(made)};
}

StatusOr<DerivedCertificates> Derive(const std::vector<remoting::NodeKey>& keys,
                                     const ServerList& list) {
  DerivedCertificates derived;
  Signer first;
  for (const remoting::NodeKey& key : keys) {
    StatusOr<Signer> authority = Issue(key, {}, list);
    if (!authority.ok()) return authority.status();
    derived.authorities += support::ToPem(authority->certificate.get());
    if (first.key == nullptr) first = *std::move(authority);
  }
  const StatusOr<Signer> own =
      Issue(keys.front(), {first.certificate.get(), first.key.get()}, list);
  if (!own.ok()) return own.status();
  derived.certificate = support::ToPem(own->certificate.get());
  derived.private_key = support::ToPem(own->key.get());
  return derived;
}

}  // namespace

StatusOr<DerivedCertificates> DeriveCertificates(std::string_view keys, const ServerList& list) {
  StatusOr<std::vector<remoting::NodeKey>> secrets = remoting::ParseNodeKeys(keys);
  if (!secrets.ok()) return secrets.status();
  StatusOr<DerivedCertificates> derived = Derive(*secrets, list);
  for (remoting::NodeKey& secret : *secrets) OPENSSL_cleanse(secret.data(), secret.size());
  return derived;
}

}  // namespace quern::cluster
