#include "home/claim_record.h"

#include "quern/cluster/control_plane.h"
#include "quern/datacenter/v1/home.pb.h"

namespace quern::datacenter {

std::string ClaimRecord::RootOf(std::string_view cluster) {
  return cluster::EscapeKeyToken(cluster) + ".claim";
}

std::string ClaimRecord::KeyOf(std::string_view cluster, const GrainId& id) {
  return RootOf(cluster) + "." + cluster::EscapeKeyToken(id.kind) + "." +
         cluster::EscapeKeyToken(id.key);
}

std::optional<GrainId> ClaimRecord::IdOf(std::string_view cluster, std::string_view key) {
  const std::string root = RootOf(cluster) + ".";
  if (!key.starts_with(root)) return std::nullopt;
  key.remove_prefix(root.size());
  const size_t dot = key.find('.');
  if (dot == std::string_view::npos) return std::nullopt;
  const StatusOr<std::string> kind = cluster::UnescapeKeyToken(key.substr(0, dot));
  const StatusOr<std::string> name = cluster::UnescapeKeyToken(key.substr(dot + 1));
  if (!kind.ok() || !name.ok()) return std::nullopt;
  return GrainId(*kind, *name);
}

std::optional<ClaimRecord> ClaimRecord::Parse(const std::string& bytes) {
  v1::Claim claim;
  if (!claim.ParseFromString(bytes) || claim.home().empty() ||
      claim.origin() > static_cast<uint32_t>(Origin::kFixed)) {
    return std::nullopt;
  }
  return ClaimRecord{claim.home(), static_cast<Origin>(claim.origin()), claim.left_behind()};
}

std::string ClaimRecord::Encode() const {
  v1::Claim claim;
  claim.set_home(home);
  claim.set_origin(static_cast<uint32_t>(origin));
  claim.set_left_behind(left_behind);
  return claim.SerializeAsString();
}

std::string ClaimRecord::ToString() const {
  if (origin == Origin::kFixed) return "the fixed home " + home;
  if (origin == Origin::kRule) return "the global home " + home;
  return home.empty() ? "no home" : "the home " + home + " of its first call";
}

}  // namespace quern::datacenter
