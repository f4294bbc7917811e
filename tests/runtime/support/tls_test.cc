#include "quern/support/tls.h"

#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "quern/support/x509.h"

namespace quern::support {
namespace {

class TlsProfileTest : public ::testing::Test {
 protected:
  Owned<SSL_CTX> Identified(Owned<SSL_CTX> context) const {
    EXPECT_EQ(SSL_CTX_use_certificate(context.get(), certificate_.get()), 1);
    EXPECT_EQ(SSL_CTX_use_PrivateKey(context.get(), key_.get()), 1);
    X509_STORE_add_cert(SSL_CTX_get_cert_store(context.get()), certificate_.get());
    return context;
  }

  Owned<SSL_CTX> Own(TlsProfile profile) const {
    return Identified(NewTlsContext(profile).value());
  }

  // Returns a context as other software has it.
  Owned<SSL_CTX> Other(int version_max, const char* ciphers = "DEFAULT") const {
    Owned<SSL_CTX> context(SSL_CTX_new(TLS_method()));
    SSL_CTX_set_max_proto_version(context.get(), version_max);
    EXPECT_EQ(SSL_CTX_set_cipher_list(context.get(), ciphers), 1);
    return Identified(std::move(context));
  }

  // Returns the version that a handshake agrees on.
  static std::string Agreed(const Owned<SSL_CTX>& of_client, const Owned<SSL_CTX>& of_server,
                            const std::string& host = "shop.test") {
    const Owned<SSL> client(SSL_new(of_client.get()));
    const Owned<SSL> server(SSL_new(of_server.get()));
    BIO* near = nullptr;
    BIO* far = nullptr;
    BIO_new_bio_pair(&near, 0, &far, 0);
    SSL_set_bio(client.get(), near, near);
    SSL_set_bio(server.get(), far, far);
    if (!ExpectHost(client.get(), host)) return "refused";
    for (int turn = 0; turn < 4; ++turn) {
      const bool connected = SSL_connect(client.get()) == 1;
      if (SSL_accept(server.get()) == 1 && connected) return SSL_get_version(client.get());
    }
    return "refused";
  }

  const PrivateKey key_ = MakePrivateKey().value();
  const Certificate certificate_ =
      MakeCertificate(
          {.common_name = "test",
           .end = std::chrono::sys_days(std::chrono::year(9999) / 1 / 1),
           .extensions = {{NID_subject_alt_name, "DNS:shop.test,DNS:w*.shop.test,IP:fe80::1"}}},
          key_.get(), {})
          .value();
};

TEST_F(TlsProfileTest, OutwardTalksToOrdinaryClientsAndServers) {
  const Owned<SSL_CTX> own = Own(TlsProfile::kOutward);

  EXPECT_EQ(Agreed(own, Other(TLS1_2_VERSION)), "TLSv1.2");
  EXPECT_EQ(Agreed(Other(TLS1_2_VERSION), own), "TLSv1.2");
  EXPECT_EQ(Agreed(own, Other(TLS1_3_VERSION)), "TLSv1.3");
  EXPECT_EQ(Agreed(Other(TLS1_3_VERSION), own), "TLSv1.3");
}

TEST_F(TlsProfileTest, OutwardRefusesCiphersWithoutAead) {
  const Owned<SSL_CTX> old = Other(TLS1_2_VERSION, "ECDHE-ECDSA-AES128-SHA256");
  ASSERT_EQ(Agreed(old, old), "TLSv1.2");

  EXPECT_EQ(Agreed(Own(TlsProfile::kOutward), old), "refused");
  EXPECT_EQ(Agreed(old, Own(TlsProfile::kOutward)), "refused");
}

TEST_F(TlsProfileTest, NodesNeedTls13) {
  const Owned<SSL_CTX> node = Own(TlsProfile::kBetweenNodes);

  EXPECT_EQ(Agreed(node, node), "TLSv1.3");
  EXPECT_EQ(Agreed(node, Other(TLS1_2_VERSION)), "refused");
  EXPECT_EQ(Agreed(Other(TLS1_2_VERSION), node), "refused");
}

TEST_F(TlsProfileTest, TheCertificateMustNameTheHost) {
  const Owned<SSL_CTX> client = Own(TlsProfile::kOutward);
  ASSERT_TRUE(VerifyServers(client.get(), "").ok());

  for (const char* host : {"shop.test", "shop.test.", "fe80::1%lo"}) {
    EXPECT_EQ(Agreed(client, Other(TLS1_3_VERSION), host), "TLSv1.3") << host;
  }
  for (const char* host : {"bank.test", "web.shop.test", "fe80::2", ".", ""}) {
    EXPECT_EQ(Agreed(client, Other(TLS1_3_VERSION), host), "refused") << host;
  }
}

TEST_F(TlsProfileTest, ADamagedCertificateIsNotSkipped) {
  const std::string pem = ToPem(certificate_.get());

  EXPECT_EQ(ParseCertificates(pem + pem).value().size(), 2u);
  EXPECT_EQ(ParseCertificates(pem + pem.substr(0, 99)).status().message(),
            "certificate 2 is damaged");
}

}  // namespace
}  // namespace quern::support
