#include "security/credentials.h"

#include <fcntl.h>
#include <openssl/provider.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

#include <array>
#include <chrono>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "asio/websocket/wss_layer.h"
#include "remoting/security/secret_files.h"
#include "runtime/collecting_logger.h"
#include "security/tls_session.h"

namespace quern::remoting {
namespace {

using namespace std::chrono_literals;
using std::chrono::days;
using std::chrono::sys_seconds;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// A clock with the real date, because OpenSSL reads that itself.
struct SteppedClock : Clock {
  Time Now() const override { return now; }
  WallTime WallNow() const override { return SystemClock().WallNow(); }
  Time now{};
};

struct Signed {
  support::PrivateKey key = support::MakePrivateKey().value();
  support::Certificate certificate;
};

class CredentialsTest : public ::testing::Test {
 protected:
  // Returns an authority. Without `issuer`, it is a root.
  Signed Authority(const std::string& name, sys_seconds end, const Signed* issuer = nullptr) const {
    Signed made;
    made.certificate =
        support::MakeCertificate({.common_name = name, .begin = now_ - days(9), .end = end},
                                 made.key.get(), {})
            .value();
    if (issuer == nullptr) return made;
    X509* const certificate = made.certificate.get();
    X509_set_issuer_name(certificate, X509_get_subject_name(issuer->certificate.get()));
    Remove(certificate, NID_authority_key_identifier);
    X509_sign(certificate, issuer->key.get(), EVP_sha256());
    return made;
  }

  // Writes the files of a certificate. `usage` replaces its extended key usage.
  SecurityOptions Files(const Signed& issuer, support::CertificateRequest request,
                        const char* usage = nullptr,
                        const support::PrivateKey& key = support::MakePrivateKey().value()) {
    request.common_name = "test";
    if (request.uri.empty()) request.uri = "quern://test/node";
    if (request.begin == sys_seconds()) request.begin = now_ - days(1);
    if (request.end == sys_seconds()) request.end = now_ + days(365);
    const support::Certificate made =
        support::MakeCertificate(request, key.get(), {issuer.certificate.get(), issuer.key.get()})
            .value();
    if (usage != nullptr) {
      Remove(made.get(), NID_ext_key_usage);
      X509_EXTENSION* const added = X509V3_EXT_conf_nid(nullptr, nullptr, NID_ext_key_usage, usage);
      X509_add_ext(made.get(), added, -1);
      X509_EXTENSION_free(added);
      X509_sign(made.get(), issuer.key.get(), EVP_sha256());
    }
    SecurityOptions options;
    options.certificate_file = files_.Write("node.pem", support::ToPem(made.get()));
    options.private_key_file = files_.Write("node-key.pem", support::ToPem(key.get()));
    options.ca_file = files_.Write("ca.pem", support::ToPem(issuer.certificate.get()));
    return options;
  }

  StatusOr<std::unique_ptr<Credentials>> Load(const SecurityOptions& options) {
    return Credentials::Load(options, {.cluster = "test", .role = {}, .name = "a"}, clock_,
                             logger_);
  }
  std::string Outcome(const SecurityOptions& options) { return Load(options).status().ToString(); }

  static void Remove(X509* certificate, int nid) {
    X509_EXTENSION_free(X509_delete_ext(certificate, X509_get_ext_by_NID(certificate, nid, -1)));
  }

  const sys_seconds now_ = std::chrono::floor<std::chrono::seconds>(SystemClock().WallNow());
  const Signed root_ = Authority("root", now_ + days(3650));
  SecretFiles files_;
  SteppedClock clock_;
  CollectingLogger logger_;
};

TEST_F(CredentialsTest, APipeInPlaceOfThePrivateKeyIsRefusedWithoutWaitingForIt) {
  SecurityOptions options = Files(root_, {});
  options.private_key_file += ".pipe";
  ASSERT_EQ(::mkfifo(options.private_key_file.c_str(), 0600), 0);

  EXPECT_THAT(Outcome(options), ::testing::HasSubstr("is a pipe"));
}

// The test cannot move OpenSSL's clock, so it repairs the file without changing its size or time.
TEST_F(CredentialsTest, RefusedFilesAreTriedAgainAndReportedOnce) {
  const auto write = [&](const std::string& text, time_t changed) {
    const SecurityOptions options = files_.Keys("keys", text);
    const std::array<timespec, 2> times = {{{changed, 0}, {changed, 0}}};
    ::utimensat(AT_FDCWD, options.key_file.c_str(), times.data(), 0);
    return options;
  };
  const std::string renewed = SecretFiles::KeyLine("node", 2);
  const auto credentials = Load(write(SecretFiles::KeyLine("node", 1), 1)).value();
  const auto first = credentials->Current();

  write(std::string(renewed.size(), 'x'), 2);
  for (int look = 0; look < 3; ++look) {
    clock_.now += 1s;
    EXPECT_EQ(credentials->Current(), first);
  }
  write(renewed, 2);
  clock_.now += 1s;
  const auto second = credentials->Current();
  clock_.now += 1s;

  EXPECT_NE(second, first);
  EXPECT_EQ(credentials->Current(), second);
  EXPECT_THAT(logger_.lines(),
              ElementsAre(HasSubstr("are not used"), HasSubstr("are used from now on")));
}

TEST_F(CredentialsTest, AKeyWithWhichTlsCannotSignIsRefused) {
  const support::PrivateKey key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "secp256k1"));

  EXPECT_THAT(Outcome(Files(root_, {}, nullptr, key)), HasSubstr("fails in a handshake"));
}

TEST_F(CredentialsTest, AnAuthorityBelowTheSecurityLevelIsRefused) {
  Signed weak;
  weak.key.reset(EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", size_t{512}));
  weak.certificate = support::MakeCertificate(
                         {.common_name = "weak", .begin = now_ - days(9), .end = now_ + days(999)},
                         weak.key.get(), {})
                         .value();

  EXPECT_THAT(Outcome(Files(weak, {})), HasSubstr("fails in a handshake (ca key too small)"));
}

TEST_F(CredentialsTest, ACertificateFromTheFutureNamesTheClock) {
  EXPECT_THAT(Outcome(Files(root_, {.begin = now_ + days(1)})),
              HasSubstr("node.pem\" is not valid yet; compare the clocks"));
}

TEST_F(CredentialsTest, ACertificateThatNeverExpiresCausesNoWarning) {
  const sys_seconds never = std::chrono::sys_days(9999y / 12 / 31);

  EXPECT_EQ(Outcome(Files(Authority("lasting", never), {.end = never})), "OK");
  EXPECT_THAT(logger_.lines(), IsEmpty());
}

TEST_F(CredentialsTest, AnAuthorityIsNamedBeforeAndAfterItExpires) {
  EXPECT_EQ(Outcome(Files(Authority("old", now_ + 60h), {})), "OK");
  EXPECT_THAT(logger_.lines(),
              ElementsAre(AllOf(HasSubstr("/CN=old in ca_file"), HasSubstr("days_left=2"))));

  EXPECT_THAT(Outcome(Files(Authority("old", now_ - 1h), {})),
              AllOf(HasSubstr("the authority /CN=old in ca_file"), HasSubstr("has expired")));
}

TEST_F(CredentialsTest, ANodeNeedsBothPurposesAndAClientOnlyOne) {
  const std::string client = "quern://test/web";

  EXPECT_THAT(Outcome(Files(root_, {}, "serverAuth")), HasSubstr("unsuitable key usage"));
  EXPECT_THAT(Outcome(Files(root_, {}, "clientAuth")), HasSubstr("unsuitable key usage"));
  EXPECT_THAT(Outcome(Files(root_, {.uri = client}, "serverAuth")),
              HasSubstr("unsuitable key usage"));
  EXPECT_EQ(Outcome(Files(root_, {.uri = client}, "clientAuth")), "OK");
}

TEST_F(CredentialsTest, AnIntermediateAuthorityIsTrustedWithoutItsRootAndSiblings) {
  const Signed issuing = Authority("issuing", now_ + days(999), &root_);
  const Signed sibling = Authority("sibling", now_ + days(999), &root_);
  const auto context = Load(Files(issuing, {})).value()->Current();
  const auto verdict = [&](const Signed& issuer) -> const char* {
    TlsSession peer(Load(Files(issuer, {})).value()->Current(), TlsSession::Side::kAcceptor);
    TlsSession self(context, TlsSession::Side::kDialler);
    const std::string hello = self.TakeOutput();
    peer.Feed(hello);
    (void)peer.Handshake();
    const std::string answer = peer.TakeOutput();
    self.Feed(answer);
    if (self.Handshake()) return "accepted";
    return self.refusal().has_value() ? "refused" : "undecided";
  };

  EXPECT_STREQ(verdict(issuing), "accepted");
  EXPECT_STREQ(verdict(sibling), "refused");
}

// While it exists, OpenSSL has no algorithms on this thread (OSSL_PROVIDER-null(7)).
class WithoutAlgorithms {
 public:
  WithoutAlgorithms() = default;
  ~WithoutAlgorithms() {
    OSSL_LIB_CTX_set0_default(before_);
    OSSL_PROVIDER_unload(provider_);
    OSSL_LIB_CTX_free(library_);
  }
  WithoutAlgorithms(const WithoutAlgorithms&) = delete;
  WithoutAlgorithms& operator=(const WithoutAlgorithms&) = delete;

 private:
  OSSL_LIB_CTX* const library_ = OSSL_LIB_CTX_new();
  OSSL_PROVIDER* const provider_ = OSSL_PROVIDER_load(library_, "null");
  OSSL_LIB_CTX* const before_ = OSSL_LIB_CTX_set0_default(library_);
};

TEST_F(CredentialsTest, AnOpenSslWithoutAlgorithmsIsAnErrorThatNamesItsConfiguration) {
  const SecurityOptions files = Files(root_, {});
  ASSERT_TRUE(Load(files).ok());  // OpenSSL initialises itself while it has algorithms
  const std::string key = "quern-key:node:" + std::string(43, 'A');
  const WithoutAlgorithms unusable;

  for (const Status& status :
       {Load(files).status(), LoadWssClient({}).status(), KeyRing::Parse(key).status()}) {
    EXPECT_TRUE(absl::IsFailedPrecondition(status)) << status;
    EXPECT_THAT(std::string(status.message()), HasSubstr("OPENSSL_CONF"));
  }
}

}  // namespace
}  // namespace quern::remoting
