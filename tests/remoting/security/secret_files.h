// Files with keys and certificates, as the program `quern` makes them, in a folder of the test.
//
//   SecretFiles files;
//   SecurityOptions keys = files.Keys("shop.keys", {"node"});
//   SecurityOptions certificates = files.Certificates("quern://test/node/a");

#ifndef QUERN_TESTS_REMOTING_SECURITY_SECRET_FILES_H_
#define QUERN_TESTS_REMOTING_SECURITY_SECRET_FILES_H_

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <fstream>
#include <string>
#include <utility>
#include <vector>

#include "quern/remoting/security.h"
#include "quern/support/x509.h"
#include "runtime/temp_folder.h"
#include "security/key_ring.h"

namespace quern::remoting {

// An authority that signs certificates.
class TestAuthority {
 public:
  TestAuthority() : key_(support::MakePrivateKey().value()) {
    certificate_ = support::MakeCertificate({.common_name = "test authority",
                                             .uri = "",
                                             .begin = Now() - std::chrono::hours(1),
                                             .end = Now() + std::chrono::hours(24 * 3650)},
                                            key_.get(), {})
                       .value();
  }

  // Returns a certificate and its key.
  std::pair<std::string, std::string> Sign(const std::string& uri,
                                           std::chrono::seconds valid_for) const {
    const support::PrivateKey key = support::MakePrivateKey().value();
    const auto certificate = support::MakeCertificate({.common_name = "test",
                                                       .uri = uri,
                                                       .begin = Now() - std::chrono::hours(48),
                                                       .end = Now() + valid_for},
                                                      key.get(), {certificate_.get(), key_.get()});
    return {support::ToPem(certificate->get()), support::ToPem(key.get())};
  }
  std::string Pem() const { return support::ToPem(certificate_.get()); }

 private:
  static std::chrono::sys_seconds Now() {
    return std::chrono::floor<std::chrono::seconds>(SystemClock().WallNow());
  }

  support::PrivateKey key_;
  support::Certificate certificate_;
};

class SecretFiles {
 public:
  static constexpr std::chrono::seconds kYear = std::chrono::hours(24 * 365);

  std::string Write(const std::string& name, const std::string& text) const {
    const std::string path = folder_.path() + "/" + name;
    std::ofstream(path, std::ios::trunc) << text;
    return path;
  }

  // Returns the line of a key. Its bytes depend on `number` alone.
  static std::string KeyLine(const std::string& role, uint8_t number) {
    std::array<uint8_t, SecretKey::kBytes> bytes{};
    bytes.fill(number);
    std::string line;
    RingKey(role, SecretKey(bytes)).AppendLine(&line);
    return line;
  }

  SecurityOptions Keys(const std::string& name, const std::string& lines) const {
    SecurityOptions options;
    options.key_file = Write(name, lines);
    return options;
  }

  SecurityOptions Certificates(const std::string& uri, std::chrono::seconds valid_for = kYear) {
    return Certificates(authority_, uri, valid_for);
  }
  SecurityOptions Certificates(const TestAuthority& authority, const std::string& uri,
                               std::chrono::seconds valid_for = kYear) {
    const std::string name = std::to_string(++certificates_);
    const auto [certificate, key] = authority.Sign(uri, valid_for);
    SecurityOptions options;
    options.certificate_file = Write(name + ".pem", certificate);
    options.private_key_file = Write(name + "-key.pem", key);
    options.ca_file = Write(name + "-ca.pem", authority.Pem());
    return options;
  }
  const TestAuthority& authority() const { return authority_; }

 private:
  const TempFolder folder_;
  const TestAuthority authority_;
  int certificates_ = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_TESTS_REMOTING_SECURITY_SECRET_FILES_H_
