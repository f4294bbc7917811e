#include "tools/secrets/certificate_folder.h"

#include <chrono>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../runtime/temp_folder.h"
#include "tools/files.h"

namespace quern::tools {
namespace {

using std::chrono::days;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr char kUri[] = "quern://shop/node/web-1";
constexpr std::chrono::sys_days kToday{std::chrono::year(2030) / 1 / 31};

class CertificateFolderTest : public ::testing::Test {
 protected:
  // Makes what is missing or expires soon, on a day in the future. Returns the states of the
  // authority and of the node web-1.
  std::string Ensure(days later, bool force = false) {
    CertificateFolder folder(folder_.path(), {.now = kToday + later, .force = force});
    const auto authority = folder.EnsureAuthority("shop authority");
    if (!authority.ok()) return std::string(authority.status().message());
    const auto node = folder.Ensure("web-1", kUri);
    return node.ok() ? authority->state + ", " + node->state : std::string(node.status().message());
  }

  std::vector<std::string> Problems(days later) {
    CertificateFolder folder(folder_.path(), {.now = kToday + later});
    const std::vector<CertificateEntry> entries = folder.Check().value();
    std::vector<std::string> problems;
    for (const CertificateEntry& entry : entries) {
      for (const std::string& problem : entry.problems) {
        problems.push_back(entry.name + " " + problem);
      }
    }
    return problems;
  }

  std::string Read(const std::string& name) {
    return ReadFile(folder_.path() + "/" + name).value();
  }

  const TempFolder folder_;
};

TEST_F(CertificateFolderTest, ACertificateIsRenewedInItsLast30Days) {
  EXPECT_EQ(Ensure(days(0)), "made, made");
  const std::string certificate = Read("web-1.pem");
  const std::string key = Read("web-1-key.pem");

  EXPECT_EQ(Ensure(days(334)), "valid, valid");
  EXPECT_EQ(Read("web-1.pem"), certificate);

  EXPECT_EQ(Ensure(days(335)), "valid, renewed");
  EXPECT_NE(Read("web-1.pem"), certificate);
  EXPECT_EQ(Read("web-1-key.pem"), key);
}

TEST_F(CertificateFolderTest, ForceReplacesTheKeyAsWellButNeverTheAuthority) {
  Ensure(days(0));
  const std::string key = Read("web-1-key.pem");

  EXPECT_EQ(Ensure(days(1), true), "valid, renewed");

  EXPECT_NE(Read("web-1-key.pem"), key);
}

TEST_F(CertificateFolderTest, CheckSaysWhatIsWrong) {
  Ensure(days(0));

  EXPECT_THAT(Problems(days(0)), ElementsAre());
  EXPECT_THAT(Problems(days(335)), ElementsAre("web-1 expires within 30 days"));
  EXPECT_THAT(Problems(days(365)), ElementsAre("web-1 expired"));

  ASSERT_TRUE(WriteFile(folder_.path() + "/web-1-key.pem", Read("ca-key.pem"), 0604).ok());
  EXPECT_THAT(Problems(days(0)), ElementsAre(HasSubstr("web-1 does not fit web-1-key.pem"),
                                             HasSubstr("web-1 every user can read")));
}

TEST_F(CertificateFolderTest, ARenewedAuthorityKeepsItsCertificatesValid) {
  const days almost_ten_years(3630);
  Ensure(days(0));
  Ensure(days(3600));
  const std::string authority = Read("ca.pem");

  EXPECT_EQ(Ensure(almost_ten_years), "renewed, renewed");

  EXPECT_NE(Read("ca.pem"), authority);
  const std::string node = Read("web-1.pem");
  const auto old_authority = support::ParseCertificates(authority).value();
  const auto certificate = support::ParseCertificates(node).value();
  EXPECT_TRUE(support::IsIssuedBy(certificate.front().get(), old_authority.front().get()));
  EXPECT_THAT(Problems(almost_ten_years), ElementsAre());
}

TEST_F(CertificateFolderTest, ACertificateOfAnotherAuthorityIsKept) {
  Ensure(days(0));
  const TempFolder other;
  CertificateFolder others(other.path(), {.now = kToday});
  ASSERT_TRUE(others.EnsureAuthority("shop authority").ok());
  ASSERT_TRUE(others.Ensure("web-1", kUri).ok());
  const std::string foreign = ReadFile(other.path() + "/web-1.pem").value();
  ASSERT_TRUE(WriteFile(folder_.path() + "/web-1.pem", foreign, kPublicMode).ok());

  EXPECT_EQ(Ensure(days(1)), "valid, valid");

  EXPECT_EQ(Read("web-1.pem"), foreign);
  EXPECT_THAT(Problems(days(1)), ElementsAre(HasSubstr("web-1 not signed by ca.pem"),
                                             HasSubstr("web-1 does not fit web-1-key.pem")));
}

TEST_F(CertificateFolderTest, FilesOfAnotherKindAreNeverReplaced) {
  Ensure(days(0));
  CertificateFolder folder(folder_.path(), {.now = kToday, .force = true});
  ASSERT_TRUE(folder.EnsureAuthority("shop authority").ok());

  EXPECT_FALSE(folder.Ensure("ca", kUri).ok());
  EXPECT_FALSE(folder.Ensure("web-1-key", kUri).ok());
  ASSERT_TRUE(WriteFile(folder_.path() + "/notes.pem", "notes", kPublicMode).ok());
  EXPECT_FALSE(folder.Ensure("notes", kUri).ok());
  EXPECT_EQ(Read("notes.pem"), "notes");
}

TEST_F(CertificateFolderTest, AnotherOwnersCertificateIsKept) {
  Ensure(days(0));
  CertificateFolder folder(folder_.path(), {.now = kToday});
  ASSERT_TRUE(folder.EnsureAuthority("shop authority").ok());

  const auto client = folder.Ensure("web-1", "quern://shop/web/web-1");

  EXPECT_EQ(client.status().code(), absl::StatusCode::kAlreadyExists);
}

TEST_F(CertificateFolderTest, NothingIsSignedWithoutTheAuthoritysKey) {
  Ensure(days(0));
  ASSERT_EQ(unlink((folder_.path() + "/ca-key.pem").c_str()), 0);

  EXPECT_THAT(Ensure(days(1)), HasSubstr("certificates are made in the folder where"));
  EXPECT_THAT(Problems(days(1)), ElementsAre());
}

}  // namespace
}  // namespace quern::tools
