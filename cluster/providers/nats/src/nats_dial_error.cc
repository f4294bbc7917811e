#include "nats_dial_error.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <string_view>

#include <absl/strings/cord.h>

#include "quern/runtime/internal/cause.h"

namespace quern::cluster {
namespace {

constexpr std::string_view kHandshakeError = "SSL handshake error: ";
constexpr std::string_view kServerFull = "maximum connections exceeded";

constexpr char kOtherHostPayload[] = "quern.nats.other_host";
constexpr char kUnknownAuthorityPayload[] = "quern.nats.unknown_authority";

struct Alert {
  int code;
  const char* text;
};

// Alerts with which servers refuse a client's certificate, or its absence (RFC 8446, section 6). Go
// sends the first one for several reasons (crypto/tls, handshake_server.go,
// processCertsFromClient).
constexpr Alert kCertificateAlerts[] = {
    {42, "bad certificate"},     {43, "unsupported certificate"}, {44, "certificate revoked"},
    {45, "certificate expired"}, {46, "certificate unknown"},     {48, "unknown authority"},
    {49, "access denied"},       {116, "certificate required"},
};

// Codes with which OpenSSL refuses a server's certificate (openssl/x509_vfy.h).
enum CertificateError {
  kNoIssuer = 2,
  kNotYetValid = 9,
  kExpired = 10,
  kSelfSigned = 18,
  kSelfSignedAuthority = 19,
  kNoLocalIssuer = 20,
  kUnverifiable = 21,
  kOtherHost = 62,
  kOtherAddress = 64,
};

Status ExplainAlert(const FailedDial& dial) {
  const auto* const alert = std::ranges::find(kCertificateAlerts, dial.alert, &Alert::code);
  if (alert == std::end(kCertificateAlerts)) {
    return absl::UnavailableError(dial.server + " refuses the TLS handshake with alert " +
                                  std::to_string(dial.alert));
  }
  return absl::PermissionDeniedError(
      dial.server +
      (dial.has_certificate
           ? " refuses the certificate in the control plane's certificate_file (" +
                 std::string(alert->text) +
                 "): it has to come from an authority that the server trusts, and allow clientAuth"
           : " wants a client certificate: name one in the control plane's certificate_file"));
}

// `words` is "20:unable to get local issuer certificate:depth=0:..", with the code first.
Status ExplainCertificate(const std::string& server, std::string_view words) {
  const auto fault = [&](const char* text, const char* payload = nullptr) {
    Status failure = absl::UnavailableError(server + ": " + text + " (" + std::string(words) + ")");
    if (payload != nullptr) failure.SetPayload(payload, absl::Cord());
    return failure;
  };
  int code = 0;
  std::from_chars(words.data(), words.data() + words.size(), code);
  switch (code) {
    case kExpired:
      return fault("its certificate has expired: renew it at the server");
    case kNotYetValid:
      return fault("its certificate is not valid yet: compare the clocks of both machines");
    case kOtherHost:
    case kOtherAddress:
      return fault(
          "its certificate is for another host: write a name in the url that the certificate "
          "contains",
          kOtherHostPayload);
    case kSelfSigned:
    case kSelfSignedAuthority:
    case kNoIssuer:
    case kNoLocalIssuer:
    case kUnverifiable:
      return fault(
          "its certificate comes from an unknown authority: name the certificate of that "
          "authority in the control plane's ca_file, or in the variable SSL_CERT_FILE; an "
          "intermediate authority needs its root there, too",
          kUnknownAuthorityPayload);
    default:
      return fault("the TLS handshake failed");
  }
}

Status ExplainHandshake(const std::string& server, std::string_view words) {
  if (words.starts_with(kHandshakeError)) words.remove_prefix(kHandshakeError.size());
  // The library found no error of OpenSSL, because the socket failed or the time was over.
  if (words == "(null)") {
    return absl::UnavailableError(server + ": the server does not continue the TLS handshake");
  }
  return ExplainCertificate(server, words);
}

Status ExplainRefusal(const std::string& server, const std::string& refusal) {
  return absl::UnavailableError(
      server + " refuses the connection: " + refusal +
      (refusal == kServerFull ? "; raise max_connections in its configuration" : ""));
}

}  // namespace

bool MayHideRefusal(const FailedDial& dial) {
  if (dial.alert != 0) return false;
  // A server that has shown a certificate has not refused the connection.
  if (dial.status == NATS_SSL_ERROR) return dial.words.find(":cert=") == std::string::npos;
  return dial.status == NATS_PROTOCOL_ERROR || dial.status == NATS_IO_ERROR;
}

Status ExplainFailedDial(const FailedDial& dial) {
  if (dial.alert != 0) return ExplainAlert(dial);
  if (!dial.refusal.empty()) return ExplainRefusal(dial.server, dial.refusal);
  if (dial.words == kServerFull) return ExplainRefusal(dial.server, dial.words);
  switch (dial.status) {
    case NATS_CONNECTION_AUTH_FAILED:
      if (dial.credentials.empty() && dial.has_certificate) {
        return absl::PermissionDeniedError(dial.server +
                                           " wants credentials, or maps the control plane's "
                                           "certificate_file to no user (verify_and_map)");
      }
      return absl::PermissionDeniedError(
          dial.server +
          (dial.credentials.empty()
               ? " wants credentials: write them before the host in the url, or name a file with "
                 "them in the control plane's credentials_file"
               : " refuses " + dial.credentials));
    case NATS_NO_SERVER:
      return quern::internal::WithCause(
          absl::UnavailableError(dial.server + ": no server answers there"),
          quern::internal::ErrorCause::kNoServer, dial.server);
    case NATS_CONNECTION_CLOSED:
      return absl::UnavailableError(dial.server + " accepts connections and closes them at once");
    case NATS_TIMEOUT:
      return absl::UnavailableError(dial.server +
                                    " accepts connections and says nothing: it hangs, it is a port "
                                    "for HTTP or WebSockets, or it waits for TLS (then set "
                                    "handshake_first: auto in the tls block of its configuration)");
    case NATS_SECURE_CONNECTION_WANTED:
      if (dial.is_beyond_loopback) {
        return absl::PermissionDeniedError(
            dial.server +
            " offers no TLS, so state and credentials would cross the network in clear text: "
            "configure a "
            "certificate at the server, without allow_non_tls, or accept that with "
            "QUERN_ALLOW_CLEAR_TEXT_CREDENTIALS=yes (NatsSecurity::allow_clear_text)");
      }
      return absl::UnavailableError(
          dial.server +
          " offers no TLS, and tls:// in the url or the control plane's ca_file demands it: "
          "configure a certificate at the server, without allow_non_tls, or leave them out");
    case NATS_SSL_ERROR:
      return ExplainHandshake(dial.server, dial.words);
    case NATS_PROTOCOL_ERROR:
    case NATS_IO_ERROR:
      return absl::UnavailableError(dial.server + ": the login failed (" + dial.words +
                                    "); the log of the server may say why");
    default:
      return absl::UnavailableError(dial.server + ": " + dial.words);
  }
}

bool HasUnknownAuthority(const Status& failure) {
  return failure.GetPayload(kUnknownAuthorityPayload).has_value();
}

bool IsForAnotherHost(const Status& failure) {
  return failure.GetPayload(kOtherHostPayload).has_value();
}

}  // namespace quern::cluster
