// Takes the place of the sources that need OpenSSL in a build without OpenSSL. The client
// library then reports invalid files, and waits without a time limit for the end of a handshake.

#include "certificate_files.h"
#include "members/derived_certificates.h"
#include "tls_watch.h"

namespace quern::cluster {

Status CheckAuthorities(const std::string&, std::time_t) { return absl::OkStatus(); }
Status CheckClientCertificate(const NatsSecurity&, std::time_t) { return absl::OkStatus(); }

StatusOr<DerivedCertificates> DeriveCertificates(std::string_view, const ServerList&) {
  return absl::FailedPreconditionError("this Quern was built without OpenSSL");
}

void WatchTlsOfThisThread(TlsWatch*) {}

}  // namespace quern::cluster
