#include "certificate_files.h"

#include <openssl/err.h>
#include <openssl/x509.h>

#include <algorithm>
#include <array>
#include <string_view>
#include <vector>

#include "option_file.h"
#include "quern/support/x509.h"

namespace quern::cluster {
namespace {

// Returns at least one certificate.
StatusOr<std::vector<support::Certificate>> Certificates(std::string_view option,
                                                         const std::string& path,
                                                         const std::string& pem) {
  if (pem.find("CERTIFICATE-----") == std::string::npos) {
    return OptionError(option, ": " + path + " has no certificate in PEM form");
  }
  auto certificates = support::ParseCertificates(pem);
  if (certificates.ok()) return certificates;
  return OptionError(option, ": " + path + ": " + std::string(certificates.status().message()));
}

bool HasExpired(const X509* certificate, std::time_t now) {
  return X509_cmp_time(X509_get0_notAfter(certificate), &now) < 0;
}

// Returns ": the certificate in PATH expired on 2026-03-01: renew it".
std::string Expired(const std::string& path, const X509* certificate) {
  std::tm date{};
  std::array<char, 32> text{};
  ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &date);
  std::strftime(text.data(), text.size(), "%Y-%m-%d", &date);
  return ": the certificate in " + path + " expired on " + text.data() + ": renew it";
}

}  // namespace

Status CheckAuthorities(const std::string& path, std::time_t now) {
  constexpr std::string_view kOption = "ca_file";
  const StatusOr<std::string> pem = ReadOptionFile(kOption, path);
  if (!pem.ok()) return pem.status();
  const auto authorities = Certificates(kOption, path, *pem);
  if (!authorities.ok()) return authorities.status();
  const auto has_expired = [now](const auto& authority) {
    return HasExpired(authority.get(), now);
  };
  if (!std::ranges::all_of(*authorities, has_expired)) return absl::OkStatus();
  return OptionError(kOption, Expired(path, authorities->front().get()));
}

Status CheckClientCertificate(const NatsSecurity& security, std::time_t now) {
  const std::string& path = security.certificate_file;
  const std::string& key_path = security.private_key_file;
  if (path.empty()) return OptionError("certificate_file", " is missing: the private key needs it");
  if (key_path.empty()) {
    return OptionError("private_key_file", " is missing: the certificate needs it");
  }
  const StatusOr<std::string> pem = ReadOptionFile("certificate_file", path);
  if (!pem.ok()) return pem.status();
  const StatusOr<std::string> key_pem = ReadOptionFile("private_key_file", key_path);
  if (!key_pem.ok()) return key_pem.status();
  const auto chain = Certificates("certificate_file", path, *pem);
  if (!chain.ok()) return chain.status();
  const StatusOr<support::PrivateKey> key = support::ParsePrivateKey(*key_pem);
  const bool fits = key.ok() && X509_check_private_key(chain->front().get(), key->get()) == 1;
  ERR_clear_error();
  if (!key.ok()) {
    const bool encrypted = key_pem->find("ENCRYPTED") != std::string::npos;
    return OptionError("private_key_file",
                       ": " + key_path +
                           (encrypted ? " is encrypted: write the key without a passphrase"
                                      : " has no private key in PEM form"));
  }
  if (!fits) {
    return OptionError("private_key_file",
                       ": " + key_path + " does not fit the certificate in " + path);
  }
  if (HasExpired(chain->front().get(), now)) {
    return OptionError("certificate_file", Expired(path, chain->front().get()));
  }
  return absl::OkStatus();
}

}  // namespace quern::cluster
