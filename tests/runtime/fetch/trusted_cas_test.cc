#include "trusted_cas.h"

#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

#include <gtest/gtest.h>

namespace quern::fetch {
namespace {

class TrustedCasTest : public ::testing::Test {
 protected:
  TrustedCasTest() { std::filesystem::create_directories(folder_); }
  ~TrustedCasTest() override { std::filesystem::remove_all(folder_); }

  static std::string Pem(const std::string& lines) {
    return "-----BEGIN CERTIFICATE-----\n" + lines + "\n-----END CERTIFICATE-----\n";
  }
  void Write(const std::string& name, const std::string& text) {
    std::ofstream(folder_ / name) << text;
  }
  CaFiles files() const { return {folder_ / "bundle.crt", folder_}; }

  const std::filesystem::path folder_ = ::testing::TempDir() + "cas-" + std::to_string(getpid());
};

TEST_F(TrustedCasTest, AFolderThatRepeatsTheBundleIsSkipped) {
  Write("bundle.crt", "# first\n" + Pem("AAAABBBB") + Pem("CCCC"));
  Write("5ad8a5d6.0", Pem("AAAA\r\nBBBB"));
  Write("unused.pem", Pem("DDDD"));

  EXPECT_EQ(TrustedCas(files()).file(), files().bundle);
}

TEST_F(TrustedCasTest, ACaThatIsOnlyInTheFolderStaysTrusted) {
  Write("bundle.crt", Pem("AAAA"));
  Write("5ad8a5d6.0", Pem("AAAA"));
  Write("5ad8a5d6.1", Pem("DDDD"));

  const TrustedCas cas(files());

  std::ifstream merged(cas.file());
  EXPECT_EQ(std::string(std::istreambuf_iterator(merged), {}), Pem("AAAA") + Pem("DDDD"));
}

TEST_F(TrustedCasTest, TheDefaultsStayWithoutABundle) { EXPECT_EQ(TrustedCas(files()).file(), ""); }

}  // namespace
}  // namespace quern::fetch
