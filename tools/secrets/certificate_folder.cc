#include "tools/secrets/certificate_folder.h"

#include <openssl/x509.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "tools/files.h"

namespace quern::tools {
namespace {

using std::chrono::days;
using std::chrono::hours;

constexpr std::string_view kAuthority = "ca";
constexpr std::string_view kKeySuffix = "-key";
constexpr hours kClockDifference{1};  // between the machine that makes a certificate and the nodes
constexpr days kAuthorityLifetime{3652};  // ten years
constexpr days kSoon{30};

}  // namespace

// A certificate that was looked for.
struct CertificateFolder::Found {
  CertificateEntry entry;
  support::Certificate certificate = {};  // null if there is none
  support::PrivateKey key = {};           // null if there is none

  bool ends_soon = false;  // or has ended

  // Returns true if the two belong together. Neither is null.
  bool Fits() const { return X509_check_private_key(certificate.get(), key.get()) == 1; }
};

CertificateFolder::CertificateFolder(std::string path, Options options)
    : path_(std::move(path)), options_(options) {}

std::string CertificateFolder::PathOf(std::string_view name) const {
  return (std::filesystem::path(path_) / name).string() + ".pem";
}

std::string CertificateFolder::KeyPathOf(std::string_view name) const {
  return PathOf(std::string(name).append(kKeySuffix));
}

// Reads a certificate and its key. Files that hold something else are an error, so that they are
// not replaced.
StatusOr<CertificateFolder::Found> CertificateFolder::Find(const std::string& name) const {
  Found found{.entry = {.name = name}};
  const StatusOr<std::string> pem = ReadFile(PathOf(name));
  if (!pem.ok() && !absl::IsNotFound(pem.status())) return pem.status();
  if (pem.ok()) {
    StatusOr<std::vector<support::Certificate>> certificates = support::ParseCertificates(*pem);
    if (!certificates.ok()) return InFile(PathOf(name), certificates.status());
    found.certificate = std::move(certificates->front());
  }
  const StatusOr<std::string> key_pem = ReadFile(KeyPathOf(name));
  if (!key_pem.ok() && !absl::IsNotFound(key_pem.status())) return key_pem.status();
  if (key_pem.ok()) {
    StatusOr<support::PrivateKey> key = support::ParsePrivateKey(*key_pem);
    if (!key.ok()) return InFile(KeyPathOf(name), key.status());
    found.key = *std::move(key);
  }
  X509* const certificate = found.certificate.get();
  if (certificate == nullptr) return found;

  CertificateEntry& entry = found.entry;
  entry.uri = support::UriOf(certificate);
  if (!std::ranges::all_of(entry.uri, [](char c) { return c > ' ' && c < 0x7F; })) entry.uri = "";
  entry.end = support::EndOf(certificate);
  entry.state = "valid";
  found.ends_soon = entry.end <= options_.now + kSoon;
  const auto issued = [&](const support::Certificate& by) {
    return support::IsIssuedBy(certificate, by.get());
  };
  if (found.ends_soon) {
    entry.problems.emplace_back(entry.end <= options_.now ? "expired" : "expires within 30 days");
  }
  if (name != kAuthority && std::ranges::none_of(authorities_, issued)) {
    entry.problems.emplace_back("not signed by ca.pem (--force replaces it)");
  }
  if (name != kAuthority && entry.uri.empty()) {
    entry.problems.emplace_back("names no node or client of a cluster");
  }
  if (found.key && !found.Fits()) {
    entry.problems.push_back("does not fit " + name + "-key.pem (--force replaces both)");
  }
  if ((ModeOf(KeyPathOf(name)) & 0007) != 0) {
    entry.problems.push_back("every user can read " + name + "-key.pem: chmod 600");
  }
  return found;
}

Status CertificateFolder::ReadAuthority() {
  const StatusOr<std::string> pem = ReadFile(PathOf(kAuthority));
  if (!pem.ok()) return pem.status();
  StatusOr<std::vector<support::Certificate>> certificates = support::ParseCertificates(*pem);
  if (!certificates.ok()) return InFile(PathOf(kAuthority), certificates.status());
  authorities_ = *std::move(certificates);
  return absl::OkStatus();
}

StatusOr<CertificateEntry> CertificateFolder::EnsureAuthority(std::string_view common_name) {
  StatusOr<Found> found = Find(std::string(kAuthority));
  if (!found.ok()) return found.status();
  if (found->certificate && !found->key) {
    return absl::FailedPreconditionError(
        "there is no " + KeyPathOf(kAuthority) +
        "; certificates are made in the folder where the authority was made");
  }
  if (found->certificate && !found->Fits()) {
    return absl::FailedPreconditionError(KeyPathOf(kAuthority) + " is not the key of ca.pem");
  }

  CertificateEntry entry = found->entry;
  if (!found->certificate || found->ends_soon) {
    const std::string old =
        found->certificate ? support::CommonNameOf(found->certificate.get()) : "";
    const support::CertificateRequest request = {
        .common_name = old.empty() ? std::string(common_name) : old,
        .begin = options_.now - kClockDifference,
        .end = options_.now + kAuthorityLifetime,
    };
    StatusOr<CertificateEntry> made = Replace(&*found, request);
    if (!made.ok()) return made;
    entry = *std::move(made);
  }
  authority_key_ = std::move(found->key);
  if (Status status = ReadAuthority(); !status.ok()) return status;
  return entry;
}

StatusOr<CertificateEntry> CertificateFolder::Ensure(const std::string& name,
                                                     const std::string& uri) {
  if (name == kAuthority || name.ends_with(kKeySuffix)) {
    return absl::InvalidArgumentError("the name \"" + name + "\" is taken: " + PathOf(name) +
                                      " is a file of another kind; choose another name");
  }
  StatusOr<Found> found = Find(name);
  if (!found.ok()) return found.status();
  if (found->certificate && !options_.force) {
    if (found->entry.uri != uri) {
      const std::string owner = found->entry.uri.empty() ? "an unknown owner" : found->entry.uri;
      return absl::AlreadyExistsError(PathOf(name) + " belongs to " + owner + ", not to " + uri +
                                      "; choose another name, or replace it with --force");
    }
    if (!found->ends_soon) return found->entry;
  }
  if (options_.force) found->key = nullptr;
  const support::CertificateRequest request = {
      .common_name = uri.substr(uri.find("//") + 2),
      .uri = uri,
      .begin = options_.now - kClockDifference,
      .end = std::min(options_.lifetime + options_.now, support::EndOf(authorities_.front().get())),
  };
  return Replace(&*found, request);
}

// Writes a new certificate, and a new key if `found` has none. The key comes first, so that a
// certificate always has one.
StatusOr<CertificateEntry> CertificateFolder::Replace(Found* found,
                                                      const support::CertificateRequest& request) {
  const std::string& name = found->entry.name;
  if (!found->key) {
    StatusOr<support::PrivateKey> key = support::MakePrivateKey();
    if (!key.ok()) return key.status();
    found->key = *std::move(key);
    Status status = WriteFile(KeyPathOf(name), support::ToPem(found->key.get()), kSecretMode);
    if (!status.ok()) return status;
  }
  const bool authority = request.uri.empty();
  const support::Issuer issuer =
      authority ? support::Issuer()
                : support::Issuer{authorities_.front().get(), authority_key_.get()};
  const StatusOr<support::Certificate> certificate =
      support::MakeCertificate(request, found->key.get(), issuer);
  if (!certificate.ok()) return certificate.status();
  Status status = WriteFile(PathOf(name), support::ToPem(certificate->get()), kPublicMode);
  if (!status.ok()) return status;
  return CertificateEntry{.name = name,
                          .uri = request.uri,
                          .end = request.end,
                          .state = found->certificate ? "renewed" : "made"};
}

StatusOr<std::vector<CertificateEntry>> CertificateFolder::Check() {
  if (Status status = ReadAuthority(); !status.ok()) return status;
  std::error_code error;
  std::vector<std::string> names;
  for (const auto& file : std::filesystem::directory_iterator(path_, error)) {
    const std::string name = file.path().stem().string();
    const bool certificate = file.path().extension() == ".pem" && !name.ends_with(kKeySuffix);
    if (certificate && name != kAuthority) names.push_back(name);
  }
  std::ranges::sort(names);
  names.insert(names.begin(), std::string(kAuthority));

  std::vector<CertificateEntry> entries;
  for (const std::string& name : names) {
    StatusOr<Found> found = Find(name);
    CertificateEntry entry = found.ok() ? found->entry : CertificateEntry{.name = name};
    if (!found.ok()) entry.problems.emplace_back(found.status().message());
    entries.push_back(std::move(entry));
  }
  return entries;
}

}  // namespace quern::tools
