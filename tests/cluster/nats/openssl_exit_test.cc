// The threads of libnats may still use OpenSSL while a program exits.

#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <unistd.h>

#include <cstdlib>

#include <gtest/gtest.h>

namespace quern::cluster {
namespace {

[[noreturn]] void UseOpenSslAndExit() {
  unsigned char byte = 0;
  RAND_bytes(&byte, 1);
  OPENSSL_atexit([] { _exit(3); });  // called by OPENSSL_cleanup()
  std::exit(0);                      // NOLINT(concurrency-mt-unsafe)
}

TEST(OpenSslExitDeathTest, AProgramWithNatsDoesNotCleanOpenSslUp) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");

  EXPECT_EXIT(UseOpenSslAndExit(), ::testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace quern::cluster
