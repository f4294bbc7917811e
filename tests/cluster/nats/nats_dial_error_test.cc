#include "nats_dial_error.h"

#include <string>

#include <gtest/gtest.h>

#include "quern/runtime/internal/cause.h"

namespace quern::cluster {
namespace {

std::string Explained(FailedDial dial) {
  dial.server = "a:1";
  return ExplainFailedDial(dial).ToString();
}

std::string ExplainedHandshake(const std::string& words) {
  return Explained({.server = {}, .status = NATS_SSL_ERROR, .words = words});
}

TEST(NatsDialErrorTest, ARefusedClientIsToldWhatToSet) {
  const FailedDial refused{.server = {}, .status = NATS_CONNECTION_AUTH_FAILED, .words = {}};
  FailedDial with_credentials = refused;
  with_credentials.credentials = "the credentials in /etc/nats.creds";
  EXPECT_EQ(Explained(refused),
            "PERMISSION_DENIED: a:1 wants credentials: write them before the host in the url, or "
            "name a file with them in the control plane's credentials_file");
  EXPECT_EQ(Explained(with_credentials),
            "PERMISSION_DENIED: a:1 refuses the credentials in /etc/nats.creds");
}

TEST(NatsDialErrorTest, AnAlertAboutACertificateSaysWhichOneIsMeant) {
  FailedDial dial{
      .server = {}, .status = NATS_PROTOCOL_ERROR, .words = "Expected 'PONG', got ''", .alert = 42};
  EXPECT_EQ(Explained(dial),
            "PERMISSION_DENIED: a:1 wants a client certificate: name one in the control plane's "
            "certificate_file");
  dial.has_certificate = true;
  EXPECT_EQ(Explained(dial),
            "PERMISSION_DENIED: a:1 refuses the certificate in the control plane's "
            "certificate_file (bad certificate): it has to come from an authority that the server "
            "trusts, and allow clientAuth");
  dial.alert = 70;
  EXPECT_EQ(Explained(dial), "UNAVAILABLE: a:1 refuses the TLS handshake with alert 70");
}

// The texts of the client library are those of version 3.4.1.
TEST(NatsDialErrorTest, AnUntrustedServerIsExplained) {
  const auto contains = [](const std::string& words, const std::string& part) {
    const std::string text = ExplainedHandshake("SSL handshake error: " + words);
    EXPECT_TRUE(text.starts_with("UNAVAILABLE: a:1: ")) << text;
    EXPECT_NE(text.find(part), std::string::npos) << text;
  };
  contains("10:certificate has expired:depth=0:cert=/CN=a", "has expired: renew it at the server");
  contains("9:certificate is not yet valid:depth=0:cert=/CN=a", "compare the clocks");
  contains("62:hostname mismatch:expected=a:cert=/CN=b", "is for another host");
  contains("64:IP address mismatch:depth=0:cert=/CN=b", "is for another host");
  contains("18:self-signed certificate:depth=0:cert=/CN=a", "from an unknown authority");
  contains("20:unable to get local issuer certificate:depth=0:cert=/CN=a", "(20:unable to get");
  contains("wrong version number", "the TLS handshake failed (wrong version number)");
  contains("(null)", "the server does not continue the TLS handshake");
}

TEST(NatsDialErrorTest, AFailureCarriesItsCause) {
  const auto failure = [](natsStatus status, const char* words) {
    return ExplainFailedDial({.server = "a:1", .status = status, .words = words});
  };
  const Status untrusted = failure(NATS_SSL_ERROR, "20:no issuer:cert=/CN=for another host");
  const Status misnamed = failure(NATS_SSL_ERROR, "62:mismatch:cert=/CN=unknown authority");

  EXPECT_TRUE(HasUnknownAuthority(untrusted));
  EXPECT_FALSE(IsForAnotherHost(untrusted));
  EXPECT_TRUE(IsForAnotherHost(misnamed));
  EXPECT_FALSE(HasUnknownAuthority(misnamed));
  EXPECT_TRUE(HasCause(failure(NATS_NO_SERVER, ""), quern::internal::ErrorCause::kNoServer, "a:1"));
}

}  // namespace
}  // namespace quern::cluster
