// The transports that need OpenSSL: the TLS between nodes, and wss://.

#include <gmock/gmock.h>

#include "asio/websocket/websocket_limits.h"
#include "quern/support/x509.h"
#include "quern/testing/status_matchers.h"
#include "remoting/transport/transport_fixtures.h"
#include "security/secure_transport.h"

namespace quern::remoting {
namespace {

using absl::StatusCode;
using ::testing::HasSubstr;
using testing::IsOk;
using ::testing::Not;
using testing::StatusIs;

constexpr char kUrl[] = "wss://web-1/quern";
constexpr char kPort[] = "web-1:443";

// Writes the files of a new authority, and of its certificate for `host`.
WebSocketOptions CertificateFor(const TempFolder& folder, const std::string& host) {
  const auto now = std::chrono::floor<std::chrono::seconds>(SystemClock().WallNow());
  const std::chrono::hours hour(1);
  support::CertificateRequest request{.common_name = "ca", .begin = now - hour, .end = now + hour};
  const support::PrivateKey ca_key = support::MakePrivateKey().value();
  const support::Certificate ca = support::MakeCertificate(request, ca_key.get(), {}).value();
  request.common_name = host;
  request.uri = "quern://shop/node";
  const support::PrivateKey key = support::MakePrivateKey().value();
  const auto own = support::MakeCertificate(request, key.get(), {ca.get(), ca_key.get()}).value();
  return {.certificate_file = WriteFile(folder, host + ".pem", support::ToPem(own.get())),
          .private_key_file = WriteFile(folder, host + "-key.pem", support::ToPem(key.get())),
          .ca_file = WriteFile(folder, host + "-ca.pem", support::ToPem(ca.get()))};
}

class SecureSide {
 public:
  SecureSide(int io_threads, const std::string& key_file)
      : io_(AsioIo::Start({.io_threads = io_threads}).value()) {
    io_->Run([&] {
      secure_ = NewSecureTransport(io_->transport(), *io_, SystemClock(), NullLogger(),
                                   {.security = {.key_file = key_file},
                                    .self = {},
                                    .handshake_timeout = std::chrono::seconds(20),
                                    .count_refusal = [](CloseReason) {}})
                    .value();
    });
  }
  ~SecureSide() {
    io_->Run([this] { secure_.reset(); });
  }

  testing::TransportUnderTest::Side side() const { return {secure_.get(), io_.get()}; }

 private:
  const std::unique_ptr<AsioIo> io_;
  std::unique_ptr<Transport> secure_;
};

Status CheckTls(int io_threads, const std::string& address) {
  const TempFolder folder;
  const std::string key_file = WriteFile(folder, "keys", NewKey().value());
  const SecureSide first(io_threads, key_file);
  const SecureSide second(io_threads, key_file);
  return testing::CheckTransport(
      {.listener = first.side(), .dialler = second.side(), .listen_address = address});
}

TEST(TransportConformanceTest, TlsConforms) { EXPECT_THAT(CheckTls(1, "127.0.0.1:0"), IsOk()); }

TEST(TransportConformanceTest, TlsOnThreeThreadsConforms) {
  EXPECT_THAT(CheckTls(3, "127.0.0.1:0"), IsOk());
}

TEST(TransportConformanceTest, TlsInsideWebSocketsConforms) {
  EXPECT_THAT(CheckTls(3, "ws://127.0.0.1:0/quern"), IsOk());
}

TEST(TransportConformanceTest, WssConforms) {
  const TempFolder folder;

  EXPECT_THAT(CheckSockets({.websocket = CertificateFor(folder, "localhost")},
                           {.listen_address = "wss://localhost:0/quern"}),
              IsOk());
}

class WssTest : public SimulatedWebSockets {
 protected:
  WebSocketOptions files_ = CertificateFor(folder_, "web-1");
};

TEST_F(WssTest, TheCertificateHasToNameTheDialledHost) {
  for (const char* url : {"wss://web-2/quern", "wss://127.0.0.1/quern", "wss://[::1]/quern"}) {
    ASSERT_THAT(Listen(url, files_), IsOk());
    EXPECT_THAT(Dial(url, files_).status,
                StatusIs(StatusCode::kPermissionDenied, HasSubstr("mismatch")));
  }
  EXPECT_TRUE(accepted_.empty());
  for (const char* url : {kUrl, "wss://WEB-1./quern"}) {
    ASSERT_THAT(Listen(url, files_), IsOk());
    EXPECT_THAT(Dial(url, files_).status, IsOk());
  }
}

TEST_F(WssTest, TheCertificateHasToComeFromATrustedAuthority) {
  ASSERT_THAT(Listen(kUrl, files_), IsOk());

  for (const WebSocketOptions& client : {WebSocketOptions{}, CertificateFor(folder_, "other")}) {
    EXPECT_THAT(Dial(kUrl, client).status,
                StatusIs(StatusCode::kPermissionDenied, HasSubstr("websocket.ca_file")));
  }
}

TEST_F(WssTest, AnUnverifiedServerLearnsTheHostNameButNotTheToken) {
  ASSERT_THAT(Listen(kPort), IsOk());
  files_.token_file = WriteFile(folder_, "token", "sesame");

  Dial(kUrl, files_);

  EXPECT_THAT(accepted_.at(0).received, HasSubstr("web-1"));
  EXPECT_THAT(accepted_.at(0).received, Not(HasSubstr("sesame")));
}

TEST_F(WssTest, ARenewedCertificateIsUsedAndAHalfWrittenOneIsNot) {
  ASSERT_THAT(Listen(kUrl, files_), IsOk());

  WriteFile(folder_, "web-1.pem", "-----BEGIN");
  EXPECT_THAT(Dial(kUrl, files_).status, IsOk());
  EXPECT_THAT(Dial(kUrl, CertificateFor(folder_, "web-1")).status, IsOk());
}

TEST_F(WssTest, TheWrongSchemeFailsAtOnceWithAHint) {
  ASSERT_THAT(Listen("ws://web-1:1", files_), IsOk());
  ASSERT_THAT(Listen("wss://web-1:2", files_), IsOk());

  for (const char* url : {"wss://web-1:1", "ws://web-1:2"}) {
    EXPECT_THAT(Dial(url, files_).status,
                StatusIs(StatusCode::kDeadlineExceeded, HasSubstr("check the scheme")));
  }
}

TEST_F(WssTest, AnUnusableFileIsNamed) {
  const auto names = [](const char* option) {
    return StatusIs(StatusCode::kInvalidArgument,
                    ::testing::AllOf(HasSubstr(option), Not(HasSubstr("BEGIN"))));
  };

  EXPECT_THAT(Listen(kUrl), names("set websocket.certificate_file"));
  EXPECT_THAT(Dial(kUrl, {.ca_file = files_.private_key_file}).status, names("ca_file"));
  files_.private_key_file = CertificateFor(folder_, "other").private_key_file;
  EXPECT_THAT(Listen(kUrl, files_), names("private_key_file"));
  files_.private_key_file = "-----BEGIN and the key itself";
  EXPECT_THAT(Listen(kUrl, files_), names("private_key_file"));
  files_.certificate_file += ".missing";
  EXPECT_THAT(Listen(kUrl, files_), names("No such file"));
}

TEST_F(WssTest, TheHandshakeOfAStrangerIsLimited) {
  ASSERT_THAT(Listen(kUrl, files_), IsOk());
  // The first of these records of 4 KiB announces a ClientHello of nearly 128 KiB.
  std::string record = "\x16\x03\x01\x0f\xfb\x01\x01\xff\xff";
  record.resize(4096);
  RecordedEnd& stranger = Dial(kPort);

  for (size_t i = 0; i < limits::kUpgradeBytesMax / record.size(); ++i) Send(stranger, record);

  EXPECT_EQ(stranger.end, std::nullopt);
  EXPECT_NE(Send(stranger, record).end, std::nullopt);
}

}  // namespace
}  // namespace quern::remoting
