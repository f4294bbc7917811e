#include "options/control_plane_url.h"

#include <algorithm>
#include <string>

#include <absl/strings/str_cat.h>
#include <gtest/gtest.h>

#include "quern/support/url.h"

namespace quern::internal {
namespace {

std::string Parsed(const std::string& text) {
  const auto url = ParseControlPlaneUrl("control_plane", text);
  if (!url.ok()) return std::string(url.status().message());
  switch (url->kind) {
    case ControlPlaneUrl::Kind::kEmbedded:
      return "embedded";
    case ControlPlaneUrl::Kind::kLocal:
      return "local [" + url->address + "]";
    case ControlPlaneUrl::Kind::kEtcd:
      return "etcd [" + url->address + "]";
    case ControlPlaneUrl::Kind::kMembers:
      return "members [" + url->address + "]";
    case ControlPlaneUrl::Kind::kNats:
      break;
  }
  return "nats [" + url->address + "]";
}

TEST(ControlPlaneUrlTest, EachSchemeHasAFormInTheHelpAndHidesItsSecrets) {
  for (const auto& [name, kind, names_servers] : kControlPlaneSchemes) {
    const auto first = *std::ranges::find(kControlPlaneSchemes, kind, &ControlPlaneScheme::kind);
    EXPECT_NE(kControlPlaneForms.find(first.name), std::string_view::npos) << name;
    if (!names_servers) continue;
    const std::string scheme = std::string(name) + "://";
    EXPECT_EQ(support::HideSecrets(absl::StrCat(scheme, "u:p@a,", scheme, "token@b")),
              absl::StrCat(scheme, "***@a,", scheme, "***@b"));
  }
}

TEST(ControlPlaneUrlTest, EachAcceptedFormOfAUrlIsParsed) {
  EXPECT_EQ(Parsed("embedded"), "embedded");
  EXPECT_EQ(Parsed(" Embedded:// "), "embedded");
  EXPECT_EQ(Parsed("local"), "local []");
  EXPECT_EQ(Parsed("LOCAL:/var/lib/Shop"), "local [/var/lib/Shop]");
  EXPECT_EQ(Parsed("local:///var/lib"), "local [/var/lib]");
  EXPECT_EQ(Parsed("nats://10.0.0.5:4222"), "nats [nats://10.0.0.5:4222]");
  EXPECT_EQ(Parsed("NATS://User:Pa:ss@a/,b:4223"), "nats [nats://User:Pa:ss@a/,b:4223]");
  EXPECT_EQ(Parsed("Members://a,b=c:7100,d"), "members [a,b=c:7100,d]");
  EXPECT_EQ(Parsed("tls://a"), "nats [tls://a]");
  EXPECT_EQ(Parsed("etcd://a:2379,b:2379"), "etcd [etcd://a:2379,b:2379]");
  EXPECT_EQ(Parsed("ETCDS://u:P@a"), "etcd [etcds://u:P@a]");
}

TEST(ControlPlaneUrlTest, TheErrorNamesTheFixAndHidesThePassword) {
  const std::string forms =
      "embedded, local, members://HOST,HOST,HOST, nats://HOST:PORT or etcd://HOST:PORT";
  EXPECT_EQ(Parsed(""), "control_plane is empty: write " + forms);
  EXPECT_EQ(Parsed("embeded"), "control_plane is \"embeded\": write " + forms);
  EXPECT_EQ(Parsed("redis://u:secret@a:6379"),
            "control_plane begins with redis://, which is not a control plane: write " + forms);
  EXPECT_EQ(
      Parsed("https://u:secret@a:2379"),
      "control_plane begins with https://: if these are endpoints of etcd, write etcds:// instead");
  EXPECT_EQ(
      Parsed("members"),
      "control_plane needs the three nodes that run a server: write members://web-1,web-2,web-3");
  EXPECT_EQ(Parsed("a:2379"), "control_plane has no scheme: write etcd:// before a:2379");
  EXPECT_EQ(Parsed("127.0.0.1:4222"),
            "control_plane has no scheme: write nats:// before 127.0.0.1:4222");
  EXPECT_EQ(Parsed("localhost:4222"),
            "control_plane has no scheme: write nats:// before localhost:4222");
  EXPECT_EQ(Parsed("local:4222"), "control_plane has no scheme: write nats:// before local:4222");
  EXPECT_EQ(Parsed("user:secret@host"), "control_plane has no scheme: write nats:// before host");
}

}  // namespace
}  // namespace quern::internal
