#include "tools/secrets/deployment_secrets.h"

#include <openssl/rand.h>
#include <openssl/x509.h>

#include <chrono>

#include <absl/strings/escaping.h>

#include "quern/remoting/security.h"
#include "quern/runtime/clock.h"
#include "quern/support/x509.h"
#include "tools/command_line.h"
#include "tools/secrets/key_file.h"

namespace quern::tools {
namespace {

constexpr int kTokenBytes = 32;
constexpr std::chrono::days kTenYears{3652};
constexpr std::chrono::hours kHostsClockLag{1};  // behind that of this machine, at most

std::chrono::sys_seconds WholeSecondsNow() {
  return std::chrono::floor<std::chrono::seconds>(SystemClock().WallNow());
}

StatusOr<std::string> Issue(support::CertificateRequest request, const std::string& key_pem,
                            const support::Issuer& issuer) {
  const StatusOr<support::PrivateKey> key = support::ParsePrivateKey(key_pem);
  if (!key.ok()) return key.status();
  request.begin = WholeSecondsNow() - kHostsClockLag;
  const StatusOr<support::Certificate> made = support::MakeCertificate(request, key->get(), issuer);
  if (!made.ok()) return made.status();
  return support::ToPem(made->get());
}

}  // namespace

StatusOr<std::string> NewClusterKeys() {
  const StatusOr<remoting::RingKey> key = remoting::MakeKey(remoting::kRoleOfNodes);
  if (!key.ok()) return key.status();
  KeyFile file = *KeyFile::Parse("");
  file.Add(*key, TimeText(WholeSecondsNow()));
  return file.text();
}

StatusOr<std::string> NewToken() {
  std::string bytes(kTokenBytes, '\0');
  if (RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()), kTokenBytes) != 1) {
    return absl::InternalError("make a token: " + support::TakeOpenSslError());
  }
  return absl::BytesToHexString(bytes) + "\n";
}

StatusOr<std::string> NewPrivateKey() {
  const StatusOr<support::PrivateKey> key = support::MakePrivateKey();
  if (!key.ok()) return key.status();
  return support::ToPem(key->get());
}

StatusOr<std::string> NewAuthority(const std::string& name, const std::string& key) {
  return Issue({.common_name = name, .end = WholeSecondsNow() + kTenYears}, key, {});
}

StatusOr<std::string> NewServerCertificate(const ServerIdentity& server, const PemPair& authority) {
  const auto certificates = support::ParseCertificates(authority.certificate);
  if (!certificates.ok()) return certificates.status();
  const StatusOr<support::PrivateKey> key = support::ParsePrivateKey(authority.key);
  if (!key.ok()) return key.status();
  const support::Issuer issuer{certificates->front().get(), key->get()};
  if (X509_check_private_key(issuer.certificate, issuer.key) != 1) {
    return absl::InvalidArgumentError("the authority's key does not fit its certificate");
  }
  const std::string name = (server.is_address ? "IP:" : "DNS:") + server.host;
  return Issue({.common_name = server.host,
                .end = support::EndOf(issuer.certificate),
                .extensions = {{NID_basic_constraints, "critical,CA:FALSE"},
                               {NID_key_usage, "critical,digitalSignature"},
                               {NID_ext_key_usage, "serverAuth,clientAuth"},
                               {NID_subject_alt_name, name},
                               {NID_subject_key_identifier, "hash"},
                               {NID_authority_key_identifier, "keyid:always"}}},
               server.key, issuer);
}

}  // namespace quern::tools
