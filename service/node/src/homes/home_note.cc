#include "homes/home_note.h"

#include "quern/cluster/control_plane.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/guarded_call.h"

namespace quern::internal {

std::string HomeNote::KeyOf(std::string_view cluster, std::string_view kind) {
  const std::string prefix = cluster::EscapeKeyToken(cluster) + ".home_rule";
  return kind.empty() ? prefix : prefix + "." + cluster::EscapeKeyToken(kind);
}

StatusOr<HomeNote> HomeNote::Parse(std::string_view bytes) {
  HomeNote note;
  if (Codec<HomeNote>::Decode(bytes, &note).ok() && !note.scope.empty()) return note;
  return absl::DataLossError("it is no record of a home rule");
}

std::string HomeNote::Encode() const {
  std::string bytes;
  Codec<HomeNote>::Encode(*this, &bytes);
  return bytes;
}

std::optional<std::string> AnswerOf(const HomeFunction& rule, const GrainId& id) {
  std::string home;
  if (rule != nullptr && ThrownBy([&] { home = rule(id); }).has_value()) return std::nullopt;
  return home;
}

}  // namespace quern::internal
