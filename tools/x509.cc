#include "tools/x509.h"

#include <openssl/bio.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <ctime>

#include "quern/runtime/check.h"

namespace quern::tools {
namespace {

constexpr size_t kCommonNameBytesMax = 64;  // ub-common-name of RFC 5280
constexpr int kSerialBits = 159;            // RFC 5280: at most 20 bytes, and positive

template <auto kFree>
struct Free {
  template <typename T>
  void operator()(T* object) const {
    kFree(object);
  }
};
using Bio = std::unique_ptr<BIO, Free<BIO_free>>;

Status OpenSslError(std::string_view what) {
  const char* reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return absl::InternalError(std::string(what) + ": " + (reason == nullptr ? "failed" : reason));
}

Bio Reader(std::string_view text) {
  Bio bio(BIO_new_mem_buf(text.empty() ? "" : text.data(), static_cast<int>(text.size())));
  QUERN_CHECK(bio != nullptr);
  return bio;
}

Bio Writer() {
  Bio bio(BIO_new(BIO_s_mem()));
  QUERN_CHECK(bio != nullptr);
  return bio;
}

std::string Contents(const Bio& bio) {
  char* data = nullptr;
  const auto size = BIO_get_mem_data(bio.get(), &data);
  return std::string(data, static_cast<size_t>(size));
}

std::chrono::sys_seconds ToTime(const ASN1_TIME* time) {
  std::tm parts = {};
  ASN1_TIME_to_tm(time, &parts);
  return std::chrono::sys_seconds(std::chrono::seconds(timegm(&parts)));
}

bool SetTime(ASN1_TIME* to, std::chrono::sys_seconds time) {
  return ASN1_TIME_set(to, static_cast<time_t>(time.time_since_epoch().count())) != nullptr;
}

bool SetSerial(X509* certificate) {
  const std::unique_ptr<BIGNUM, Free<BN_free>> serial(BN_new());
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
  const std::unique_ptr<GENERAL_NAMES, Free<GENERAL_NAMES_free>> names(GENERAL_NAMES_new());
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
  const std::unique_ptr<X509_EXTENSION, Free<X509_EXTENSION_free>> extension(
      X509V3_EXT_conf_nid(nullptr, &context, nid, value));
  return extension && X509_add_ext(certificate, extension.get(), -1) == 1;
}

bool AddExtensions(X509* certificate, X509* issuer, bool authority) {
  const auto add = [&](int nid, const char* value) {
    return AddExtension(certificate, issuer, nid, value);
  };
  const bool uses = authority ? add(NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
                                    add(NID_key_usage, "critical,keyCertSign,cRLSign")
                              : add(NID_basic_constraints, "critical,CA:FALSE") &&
                                    add(NID_key_usage, "critical,digitalSignature") &&
                                    add(NID_ext_key_usage, "serverAuth,clientAuth");
  return uses && add(NID_subject_key_identifier, "hash") &&
         add(NID_authority_key_identifier, "keyid:always");
}

}  // namespace

void FreeX509::operator()(X509* certificate) const { X509_free(certificate); }
void FreeX509::operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }

StatusOr<PrivateKey> MakePrivateKey() {
  PrivateKey key(EVP_EC_gen("P-256"));
  if (!key) return OpenSslError("make a private key");
  return key;
}

StatusOr<Certificate> MakeCertificate(const CertificateRequest& request, EVP_PKEY* key,
                                      const Issuer& issuer) {
  const bool authority = request.uri.empty();
  Certificate certificate(X509_new());
  X509* const made = certificate.get();
  X509* const signer = authority ? made : issuer.certificate;
  const bool complete =
      made != nullptr && X509_set_version(made, X509_VERSION_3) == 1 && SetSerial(made) &&
      SetTime(X509_getm_notBefore(made), request.begin) &&
      SetTime(X509_getm_notAfter(made), request.end) && SetSubject(made, request.common_name) &&
      X509_set_issuer_name(made, X509_get_subject_name(signer)) == 1 &&
      X509_set_pubkey(made, key) == 1 && (authority || AddUri(made, request.uri)) &&
      AddExtensions(made, signer, authority) &&
      X509_sign(made, authority ? key : issuer.key, EVP_sha256()) > 0;
  if (!complete) return OpenSslError("make a certificate for " + request.common_name);
  return certificate;
}

StatusOr<std::vector<Certificate>> ParseCertificates(std::string_view pem) {
  const Bio bio = Reader(pem);
  std::vector<Certificate> certificates;
  while (X509* next = PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr)) {
    certificates.emplace_back(next);
  }
  ERR_clear_error();  // the end of the text counts as an error
  if (certificates.empty()) return absl::InvalidArgumentError("this is no certificate (PEM)");
  return certificates;
}

StatusOr<PrivateKey> ParsePrivateKey(std::string_view pem) {
  const auto no_password = [](char*, int, int, void*) { return -1; };  // else OpenSSL asks for it
  PrivateKey key(PEM_read_bio_PrivateKey(Reader(pem).get(), nullptr, no_password, nullptr));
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

std::string UriOf(X509* certificate) {
  const std::unique_ptr<GENERAL_NAMES, Free<GENERAL_NAMES_free>> names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_URI) continue;
    const ASN1_IA5STRING* ia5 = name->d.uniformResourceIdentifier;
    const std::string_view uri(reinterpret_cast<const char*>(ASN1_STRING_get0_data(ia5)),
                               static_cast<size_t>(ASN1_STRING_length(ia5)));
    const bool printable = std::ranges::all_of(uri, [](char c) { return c > ' ' && c < 0x7F; });
    if (uri.starts_with("quern://") && printable) return std::string(uri);
  }
  return "";
}

std::chrono::sys_seconds BeginOf(X509* certificate) {
  return ToTime(X509_get0_notBefore(certificate));
}

std::chrono::sys_seconds EndOf(X509* certificate) {
  return ToTime(X509_get0_notAfter(certificate));
}

bool IsIssuedBy(X509* certificate, X509* authority) {
  const bool issued = X509_check_issued(authority, certificate) == X509_V_OK &&
                      X509_verify(certificate, X509_get0_pubkey(authority)) == 1;
  ERR_clear_error();
  return issued;
}

}  // namespace quern::tools
