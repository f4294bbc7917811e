#include "quern/support/x509.h"

#include <openssl/bio.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <array>
#include <ctime>

#include "quern/runtime/check.h"

namespace quern::support {
namespace {

constexpr size_t kCommonNameBytesMax = 64;  // ub-common-name of RFC 5280
constexpr int kSerialBits = 159;            // RFC 5280: at most 20 bytes, and positive

using Bio = Owned<BIO>;

Bio Reader(std::string_view text) {
  Bio bio(BIO_new_mem_buf(text.empty() ? "" : text.data(), static_cast<int>(text.size())));
  QUERN_CHECK(bio != nullptr);
  return bio;
}

Bio Writer() {
  Bio bio(BIO_new(BIO_s_secmem()));
  QUERN_CHECK(bio != nullptr);
  return bio;
}

std::string Contents(const Bio& bio) {
  char* data = nullptr;
  const auto size = BIO_get_mem_data(bio.get(), &data);
  return std::string(data, static_cast<size_t>(size));
}

bool SetTime(ASN1_TIME* to, std::chrono::sys_seconds time) {
  return ASN1_TIME_set(to, static_cast<time_t>(time.time_since_epoch().count())) != nullptr;
}

bool SetSerial(X509* certificate, std::optional<int> fixed) {
  if (fixed) return ASN1_INTEGER_set(X509_get_serialNumber(certificate), *fixed) == 1;
  const Owned<BIGNUM> serial(BN_new());
  return serial && BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(certificate)) != nullptr;
}

bool SetSubject(X509* certificate, std::string_view name) {
  const std::string cut(name.substr(0, kCommonNameBytesMax));
  return X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), NID_commonName,
                                    MBSTRING_ASC,
                                    reinterpret_cast<const unsigned char*>(cut.data()),
                                    static_cast<int>(cut.size()), -1, 0) == 1;
}

// Adds the URI as it is. OpenSSL's textual form of this extension would split it at a comma.
bool AddUri(X509* certificate, const std::string& uri) {
  const Owned<GENERAL_NAMES> names(GENERAL_NAMES_new());
  GENERAL_NAME* name = GENERAL_NAME_new();
  ASN1_IA5STRING* text = ASN1_IA5STRING_new();
  if (!names || name == nullptr || text == nullptr ||
      ASN1_STRING_set(text, uri.data(), static_cast<int>(uri.size())) != 1) {
    GENERAL_NAME_free(name);
    ASN1_IA5STRING_free(text);
    return false;
  }
  GENERAL_NAME_set0_value(name, GEN_URI, text);
  return sk_GENERAL_NAME_push(names.get(), name) > 0 &&
         X509_add1_ext_i2d(certificate, NID_subject_alt_name, names.get(), 0, X509V3_ADD_DEFAULT) ==
             1;
}

bool AddExtension(X509* certificate, X509* issuer, int nid, const char* value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const Owned<X509_EXTENSION> extension(X509V3_EXT_conf_nid(nullptr, &context, nid, value));
  return extension && X509_add_ext(certificate, extension.get(), -1) == 1;
}

bool AddExtensions(X509* certificate, X509* issuer, const CertificateRequest& request) {
  const auto add = [&](int nid, const char* value) {
    return AddExtension(certificate, issuer, nid, value);
  };
  for (const auto& [nid, value] : request.extensions) {
    if (!add(nid, value.c_str())) return false;
  }
  if (!request.extensions.empty()) return true;
  const bool authority = request.uri.empty();
  const bool uses = authority ? add(NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
                                    add(NID_key_usage, "critical,keyCertSign,cRLSign")
                              : add(NID_basic_constraints, "critical,CA:FALSE") &&
                                    add(NID_key_usage, "critical,digitalSignature") &&
                                    add(NID_ext_key_usage, "serverAuth,clientAuth");
  return uses && add(NID_subject_key_identifier, "hash") &&
         add(NID_authority_key_identifier, "keyid:always");
}

}  // namespace

StatusOr<PrivateKey> MakePrivateKey() {
  PrivateKey key(EVP_EC_gen("P-256"));
  if (!key) return absl::InternalError("make a private key: " + TakeOpenSslError());
  return key;
}

StatusOr<Certificate> MakeCertificate(const CertificateRequest& request, EVP_PKEY* key,
                                      const Issuer& issuer) {
  ERR_clear_error();
  Certificate certificate(X509_new());
  X509* const made = certificate.get();
  const Issuer signer = issuer.certificate == nullptr ? Issuer{made, key} : issuer;
  // Ed25519 has its own digest.
  const EVP_MD* const digest = EVP_PKEY_is_a(signer.key, "ED25519") == 1 ? nullptr : EVP_sha256();
  const bool complete =
      made != nullptr && X509_set_version(made, X509_VERSION_3) == 1 &&
      SetSerial(made, request.serial) && SetTime(X509_getm_notBefore(made), request.begin) &&
      SetTime(X509_getm_notAfter(made), request.end) && SetSubject(made, request.common_name) &&
      X509_set_issuer_name(made, X509_get_subject_name(signer.certificate)) == 1 &&
      X509_set_pubkey(made, key) == 1 && (request.uri.empty() || AddUri(made, request.uri)) &&
      AddExtensions(made, signer.certificate, request) && X509_sign(made, signer.key, digest) > 0;
  if (complete) return certificate;
  return absl::InternalError("make a certificate for " + request.common_name + ": " +
                             TakeOpenSslError());
}

StatusOr<std::vector<Certificate>> ParseCertificates(std::string_view pem) {
  const Bio bio = Reader(pem);
  std::vector<Certificate> certificates;
  while (X509* next = PEM_read_bio_X509(bio.get(), nullptr, NoPassword, nullptr)) {
    certificates.emplace_back(next);
  }
  // The end of the text is reported as this error (PEM_read_bio_X509(3)).
  const bool whole = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  ERR_clear_error();
  if (whole && !certificates.empty()) return certificates;
  return absl::InvalidArgumentError(
      whole ? "the file has no certificate in PEM form"
            : "certificate " + std::to_string(certificates.size() + 1) + " is damaged");
}

StatusOr<PrivateKey> ParsePrivateKey(std::string_view pem) {
  PrivateKey key(PEM_read_bio_PrivateKey(Reader(pem).get(), nullptr, NoPassword, nullptr));
  ERR_clear_error();
  if (!key) return absl::InvalidArgumentError("this is no private key (PEM, without a password)");
  return key;
}

std::string ToPem(X509* certificate) {
  const Bio bio = Writer();
  PEM_write_bio_X509(bio.get(), certificate);
  return Contents(bio);
}

std::string ToPem(EVP_PKEY* key) {
  const Bio bio = Writer();
  PEM_write_bio_PrivateKey(bio.get(), key, nullptr, nullptr, 0, nullptr, nullptr);
  return Contents(bio);
}

std::string CommonNameOf(X509* certificate) {
  std::array<char, 256> name{};
  const int size = X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName,
                                             name.data(), name.size());
  return size > 0 ? std::string(name.data(), static_cast<size_t>(size)) : "";
}

std::string UriOf(const X509* certificate) {
  const Owned<GENERAL_NAMES> names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_URI) continue;
    const ASN1_IA5STRING* ia5 = name->d.uniformResourceIdentifier;
    const std::string_view uri(reinterpret_cast<const char*>(ASN1_STRING_get0_data(ia5)),
                               static_cast<size_t>(ASN1_STRING_length(ia5)));
    if (uri.starts_with("quern://")) return std::string(uri);
  }
  return "";
}

std::chrono::sys_seconds EndOf(X509* certificate) {
  std::tm parts = {};
  if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &parts) != 1) return {};
  return std::chrono::sys_seconds(std::chrono::seconds(timegm(&parts)));
}

bool IsIssuedBy(X509* certificate, X509* authority) {
  const bool issued = X509_check_issued(authority, certificate) == X509_V_OK &&
                      X509_verify(certificate, X509_get0_pubkey(authority)) == 1;
  ERR_clear_error();
  return issued;
}

}  // namespace quern::support
