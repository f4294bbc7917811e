#include "tools/backup/store_address.h"

#include <cstdlib>
#include <filesystem>
#include <string_view>

#include <absl/strings/ascii.h>

#include "control_plane/region_notes.h"
#include "quern/cluster/control_plane.h"
#include "quern/support/url.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

namespace fs = std::filesystem;

constexpr char kStoreForms[] =
    "write postgres://.., nats://.., tls://.., etcd://.., etcds://.., members://.., local, "
    "local:FOLDER, or the "
    "path of a state file or data folder";

std::string AbsolutePath(const fs::path& path) {
  std::error_code error;
  const fs::path resolved = fs::weakly_canonical(fs::absolute(path, error), error);
  return error ? path.string() : resolved.string();
}

// Chooses the folder as a node does (service/node/src/control_plane/nats.cc).
StatusOr<StoreAddress> LocalAddress(std::string folder, const std::string& cluster) {
  const char* const state = std::getenv("XDG_STATE_HOME");
  const char* const home = std::getenv("HOME");
  const std::string own = "/quern/" + cluster::EscapeKeyToken(cluster);
  if (folder.empty() && state != nullptr && *state == '/') folder = state + own;
  if (folder.empty() && home != nullptr && *home == '/') folder = home + ("/.local/state" + own);
  if (folder.empty()) return absl::InvalidArgumentError("there is no home: write local:FOLDER");
  return StoreAddress{StoreAddress::Kind::kLocal, AbsolutePath(folder)};
}

// A path that does not exist yet names a folder, unless it has an extension.
StatusOr<StoreAddress> PathAddress(const fs::path& path) {
  std::error_code ignored;
  const bool exists = fs::exists(path, ignored);
  // It may be a mistyped URL or a connection string of libpq, which later messages must not show.
  if (!exists && path.string().find_first_of("@=") != std::string::npos) {
    return absl::InvalidArgumentError(std::string("the store is malformed: ") + kStoreForms);
  }
  if (exists ? !fs::is_directory(path, ignored) : path.has_extension()) {
    return StoreAddress{StoreAddress::Kind::kSqlite, AbsolutePath(path)};
  }
  if (!fs::exists(path / "jetstream", ignored)) {
    return StoreAddress{StoreAddress::Kind::kSqlite, AbsolutePath(path / "state.db")};
  }
  const std::string folder = path.string();
  return absl::InvalidArgumentError(folder + " has the data of a nats-server: write local:" +
                                    folder + " for the control plane `local`, or name a file");
}

}  // namespace

std::string StoreOwner::Place() const {
  if (!region.empty()) return quern::internal::PlaceOfRegion(cluster, region);
  return datacenter.empty() ? cluster : cluster + "." + datacenter;
}

std::string StoreOwner::ToString() const {
  if (!region.empty()) return "--cluster " + ShellWord(cluster) + " --region " + ShellWord(region);
  if (global) return "--cluster " + ShellWord(cluster) + " --global";
  return "--cluster " + ShellWord(cluster) +
         (datacenter.empty() ? "" : " --datacenter " + ShellWord(datacenter));
}

StatusOr<StoreAddress> StoreAddress::Parse(const std::string& text, const std::string& cluster,
                                           const std::string& data) {
  const std::string trimmed(absl::StripAsciiWhitespace(text));
  std::string_view rest = trimmed;
  const std::string scheme = support::ConsumeScheme(rest);
  const std::string url = scheme + "://" + std::string(rest);
  if (scheme == "postgres" || scheme == "postgresql") return StoreAddress{Kind::kPostgres, url};
  if (scheme == "nats" || scheme == "tls") return StoreAddress{Kind::kNats, url};
  if (scheme == "etcd" || scheme == "etcds") return StoreAddress{Kind::kEtcd, url};
  if (scheme == "members") return StoreAddress{Kind::kMembers, url};
  if (trimmed == "local") return LocalAddress(data, cluster);
  if (scheme == "local" || trimmed.starts_with("local:")) {
    if (scheme.empty()) rest.remove_prefix(rest.find(':') + 1);
    return LocalAddress(rest.empty() ? data : std::string(rest), cluster);
  }
  if (trimmed.find("://") != std::string::npos) {
    return absl::InvalidArgumentError(std::string("the store has an unknown scheme: ") +
                                      kStoreForms);
  }
  if (trimmed != "embedded") return PathAddress(text);
  if (!data.empty()) return StoreAddress{Kind::kSqlite, AbsolutePath(data + "/state.db")};
  return absl::InvalidArgumentError(std::string("no store is named: ") + kStoreForms);
}

std::string StoreAddress::ToString() const {
  if (kind == Kind::kSqlite) return text;
  return kind == Kind::kLocal ? "local:" + text : support::RemoveSecrets(text);
}

}  // namespace quern::tools
