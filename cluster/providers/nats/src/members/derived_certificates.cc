#include "derived_certificates.h"

#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <array>
#include <memory>
#include <vector>

#include <absl/strings/escaping.h>

#include "quern/remoting/internal/node_keys.h"

namespace quern::cluster {
namespace {

// The purposes are part of the protocol between nodes and never change.
constexpr std::string_view kAuthorityPurpose = "quern members authority";
constexpr std::string_view kNodePurpose = "quern members node";
constexpr size_t kNameBytes = 8;  // of the public key, in the name of a certificate

struct Free {
  void operator()(BIO* bio) const { BIO_free(bio); }
  void operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
  void operator()(X509* certificate) const { X509_free(certificate); }
  void operator()(X509_EXTENSION* extension) const { X509_EXTENSION_free(extension); }
};
template <typename T>
using Owned = std::unique_ptr<T, Free>;

// A key and its certificate. Both are null after a failure.
struct Signer {
  Owned<EVP_PKEY> key;
  Owned<X509> certificate;
};

const unsigned char* Unsigned(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

Owned<EVP_PKEY> DeriveKey(const remoting::NodeKey& key, std::string_view purpose) {
  std::array<uint8_t, 32> seed{};
  const bool derived = HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
                            Unsigned(purpose), purpose.size(), seed.data(), nullptr) != nullptr;
  Owned<EVP_PKEY> result(
      derived ? EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nullptr, seed.data(), seed.size())
              : nullptr);
  OPENSSL_cleanse(seed.data(), seed.size());
  return result;
}

// Names the certificate after its key, so that the authorities of two keys differ.
bool SetSubject(X509* certificate, EVP_PKEY* key) {
  std::string bytes(32, '\0');
  size_t size = bytes.size();
  if (EVP_PKEY_get_raw_public_key(key, reinterpret_cast<uint8_t*>(bytes.data()), &size) != 1) {
    return false;
  }
  const std::string name = "quern " + absl::BytesToHexString(bytes.substr(0, kNameBytes));
  return X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), NID_commonName,
                                    MBSTRING_ASC, Unsigned(name), -1, -1, 0) == 1;
}

bool Add(X509* certificate, int nid, const std::string& value) {
  const Owned<X509_EXTENSION> extension(X509V3_EXT_conf_nid(nullptr, nullptr, nid, value.c_str()));
  return extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1;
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

// Returns a certificate from `issuer` for the hosts of `list`, or an authority if `issuer` is null.
Signer Issue(const remoting::NodeKey& secret, const Signer* issuer, const ServerList& list) {
  Signer made{DeriveKey(secret, issuer == nullptr ? kAuthorityPurpose : kNodePurpose),
              Owned<X509>(X509_new())};
  X509* const certificate = made.certificate.get();
  if (made.key == nullptr || certificate == nullptr) return {};
  const Signer& signer = issuer == nullptr ? made : *issuer;
  const bool extended = issuer == nullptr
                            ? Add(certificate, NID_basic_constraints, "critical,CA:TRUE") &&
                                  Add(certificate, NID_key_usage, "critical,keyCertSign")
                            : Add(certificate, NID_key_usage, "critical,digitalSignature") &&
                                  Add(certificate, NID_ext_key_usage, "serverAuth,clientAuth") &&
                                  Add(certificate, NID_subject_alt_name, AlternativeNames(list));
  const bool complete =
      extended && X509_set_version(certificate, X509_VERSION_3) == 1 &&
      ASN1_INTEGER_set(X509_get_serialNumber(certificate), issuer == nullptr ? 1 : 2) == 1 &&
      ASN1_TIME_set_string_X509(X509_getm_notBefore(certificate), "19700101000000Z") == 1 &&
      // RFC 5280, 4.1.2.5: the certificate has no expiration date.
      ASN1_TIME_set_string_X509(X509_getm_notAfter(certificate), "99991231235959Z") == 1 &&
      SetSubject(certificate, made.key.get()) &&
      X509_set_issuer_name(certificate, X509_get_subject_name(signer.certificate.get())) == 1 &&
      X509_set_pubkey(certificate, made.key.get()) == 1 &&
      X509_sign(certificate, signer.key.get(), nullptr) > 0;
  return complete ? std::move(made) : Signer();
}

// Appends what `write` writes to a BIO. Returns false if it fails.
template <typename Write>
bool Append(std::string& text, Write write) {
  const Owned<BIO> bio(BIO_new(BIO_s_secmem()));
  if (bio == nullptr || write(bio.get()) != 1) return false;
  char* data = nullptr;
  const auto size = BIO_get_mem_data(bio.get(), &data);
  text.append(data, static_cast<size_t>(size));
  return true;
}

bool AppendCertificate(std::string& text, const Signer& signer) {
  return signer.certificate != nullptr &&
         Append(text, [&](BIO* bio) { return PEM_write_bio_X509(bio, signer.certificate.get()); });
}

bool Derive(const std::vector<remoting::NodeKey>& keys, const ServerList& list,
            DerivedCertificates& derived) {
  std::vector<Signer> authorities;
  for (const remoting::NodeKey& key : keys) {
    authorities.push_back(Issue(key, nullptr, list));
    if (!AppendCertificate(derived.authorities, authorities.back())) return false;
  }
  const Signer own = Issue(keys.front(), &authorities.front(), list);
  return AppendCertificate(derived.certificate, own) && Append(derived.private_key, [&](BIO* bio) {
           return PEM_write_bio_PrivateKey(bio, own.key.get(), nullptr, nullptr, 0, nullptr,
                                           nullptr);
         });
}

}  // namespace

StatusOr<DerivedCertificates> DeriveCertificates(std::string_view keys, const ServerList& list) {
  StatusOr<std::vector<remoting::NodeKey>> secrets = remoting::ParseNodeKeys(keys);
  if (!secrets.ok()) return secrets.status();
  DerivedCertificates derived;
  const bool complete = Derive(*secrets, list, derived);
  for (remoting::NodeKey& secret : *secrets) OPENSSL_cleanse(secret.data(), secret.size());
  if (complete) return derived;
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return absl::InternalError(std::string("derive certificates from the keys: ") +
                             (reason == nullptr ? "OpenSSL failed" : reason));
}

}  // namespace quern::cluster
