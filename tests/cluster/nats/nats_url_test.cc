#include "quern/support/nats_url.h"

#include <absl/strings/str_replace.h>
#include <gtest/gtest.h>

namespace quern::support {
namespace {

std::string TextOf(const std::string& urls) {
  const auto parsed = NatsUrls::Parse(urls);
  return parsed.ok() ? parsed->text() : std::string(parsed.status().message());
}

TEST(NatsUrlTest, OnlyHostAndPortAreShown) {
  EXPECT_EQ(TextOf("nats://127.0.0.1:4222"), "127.0.0.1:4222");
  EXPECT_EQ(TextOf("user:se@cr/et@host:1, nats://token@[::1]:2,tls://host"),
            "host:1,[::1]:2,host:4222");
  EXPECT_EQ(TextOf("nats://user:secret"), "url: entry 1 is not nats://host:port");
  EXPECT_EQ(TextOf(" , "), "url is empty");
}

TEST(NatsUrlTest, TheClientLibraryGetsHostAndPortWithoutThePath) {
  const auto random = SeededRandom(1);
  for (const char* url : {"nats://u:p@a", "nats://u:p@a/", "nats://u:p@a:4222/path"}) {
    EXPECT_EQ(NatsUrls::Parse(url)->InOrder(*random).front().url, "nats://u:p@a:4222") << url;
  }
}

TEST(NatsUrlTest, AnAvoidedServerFollowsTheDiscoveredOnes) {
  const auto random = SeededRandom(1);
  NatsUrls urls = NatsUrls::Parse("nats://a:1").value();
  urls.Connected(urls.InOrder(*random).front());
  EXPECT_FALSE(urls.AvoidLast());
  urls.Discovered({"nats://b:1"});
  EXPECT_EQ(urls.InOrder(*random).front().host_port, "a:1");

  EXPECT_TRUE(urls.AvoidLast());

  EXPECT_EQ(urls.InOrder(*random).front().host_port, "b:1");
  EXPECT_EQ(urls.InOrder(*random).back().host_port, "a:1");
}

TEST(NatsUrlTest, WithdrawnServersAreTriedLastUntilANewOneAppears) {
  const auto random = SeededRandom(1);
  NatsUrls urls = NatsUrls::Parse("nats://a:1").value();
  const auto order = [&] {
    std::string servers;
    for (const NatsUrl& url : urls.InOrder(*random)) servers += url.host_port + " ";
    return servers;
  };
  urls.Discovered({"nats://b:1", "nats://c:1"});

  urls.Discovered({"nats://c:1"});
  EXPECT_EQ(order(), "a:1 c:1 b:1 ");
  urls.Discovered({});
  EXPECT_EQ(order(), "a:1 c:1 b:1 ");
  urls.Discovered({"nats://d:1"});
  EXPECT_EQ(order(), "a:1 d:1 ");
}

TEST(NatsUrlTest, CredentialsMayBePercentEncoded) {
  const auto random = SeededRandom(1);
  const auto first = [&](const char* url) {
    return NatsUrls::Parse(url)->InOrder(*random).front();
  };

  EXPECT_EQ(first("nats://u:p%40s%2fs%2C@a:1").url, "nats://u:p@s/s,@a:1");
  EXPECT_EQ(first("nats://u:p%40s%2fs%2C@a:1").as_typed,
            R"(nats://u:p\u002540s\u00252fs\u00252C@a:1)");
  for (const char* raw : {"nats://u:p@ss:w/rd%1@a:1", "nats://u:100%@a:1", "nats://u:%00@a:1"}) {
    EXPECT_EQ(first(raw).url, absl::StrReplaceAll(raw, {{"%", "\\u0025"}}));
    EXPECT_EQ(first(raw).as_typed, "");
  }
}

TEST(NatsUrlTest, AnEncodedColonDoesNotEndTheUser) {
  EXPECT_EQ(NatsUrls::Parse("to%3Aken@a:1")->configured()[0].url, R"(nats://to\u003aken@a:1)");
  EXPECT_EQ(NatsUrls::Parse("u%3Av:p%3Aq@a:1")->configured()[0].url, R"(nats://u\u003av:p:q@a:1)");
}

TEST(NatsUrlTest, APortAbove65535IsRefused) {
  EXPECT_TRUE(NatsUrls::Parse("nats://a:65535").ok());
  EXPECT_FALSE(NatsUrls::Parse("nats://a:65536").ok());
}

TEST(NatsUrlTest, OneUrlWithTlsDemandsItOfAllServers) {
  EXPECT_TRUE(NatsUrls::Parse("nats://a,TLS://b")->tls());
  EXPECT_FALSE(NatsUrls::Parse("nats://a,b")->tls());
}

// The client library writes credentials into JSON as they are.
TEST(NatsUrlTest, QuotesInAPasswordAreEscaped) {
  const auto random = SeededRandom(1);
  EXPECT_EQ(NatsUrls::Parse("nats://u:a%22b@a:1")->InOrder(*random).front().url,
            R"(nats://u:a\"b@a:1)");
}

TEST(NatsUrlTest, ACertificateHasToNameTheHostOfTheUrl) {
  const auto random = SeededRandom(1);
  const auto name = [&](const char* url) {
    return NatsUrls::Parse(url)->InOrder(*random).front().tls_name;
  };
  EXPECT_EQ(name("tls://u:p@nats.example:4222"), "nats.example");
  EXPECT_EQ(name("tls://nats.example.:4222"), "nats.example");
  EXPECT_EQ(name("tls://[fd00::5]:4222"), "fd00::5");

  auto urls = *NatsUrls::Parse("tls://nats.example:1");
  urls.Connected(urls.InOrder(*random).front());
  urls.Discovered({"nats://10.0.0.6:1", "nats://other.example:1"});
  for (const NatsUrl& url : urls.InOrder(*random)) {
    EXPECT_EQ(url.tls_name, url.host_port == "other.example:1" ? "other.example" : "nats.example");
  }
}

TEST(NatsUrlTest, NoPieceOfAPasswordWithACommaBecomesAServer) {
  for (const char* url : {"nats://u:12,34@host:1", "nats://u:p@q/r?,s@host", "nats://to,k,en@host",
                          "nats://u:12,@host", "nats://u:12,a://b@host", "u:1,2@a,u:1,2@b",
                          "nats://u:p@a,nats://u:12,34@b"}) {
    EXPECT_EQ(TextOf(url),
              "url: a comma stands before an @: write a comma in a password as %2C, and nats:// "
              "before each server that has credentials of its own")
        << url;
  }
}

TEST(NatsUrlTest, AServerNeedsNoSchemeToRepeatTheCredentials) {
  EXPECT_EQ(TextOf("nats://u:p@a, u:p@b,c,TLS://v:q@d"), "a:4222,b:4222,c:4222,d:4222");
}

TEST(NatsUrlTest, TheLastConnectedServerIsTriedLast) {
  const auto random = SeededRandom(1);
  auto urls = *NatsUrls::Parse("nats://u:p@a:1,nats://b:1");
  for (int i = 0; i < 20; ++i) {
    const NatsUrl first = urls.InOrder(*random).front();
    urls.Connected(first);
    EXPECT_EQ(urls.InOrder(*random).back(), first);
  }
}

TEST(NatsUrlTest, DiscoveredServersTakeTheCredentialsOfTheUrl) {
  const auto random = SeededRandom(1);
  auto urls = *NatsUrls::Parse("nats://u:p@a:1");

  urls.Discovered({"nats://a:1", "nats://b:2"});

  const std::vector<NatsUrl> order = urls.InOrder(*random);
  ASSERT_EQ(order.size(), 2u);
  EXPECT_EQ(order[0].url + " " + order[1].url, "nats://u:p@a:1 nats://u:p@b:2");
  EXPECT_EQ(order[1].host_port, "b:2");
}

}  // namespace
}  // namespace quern::support
