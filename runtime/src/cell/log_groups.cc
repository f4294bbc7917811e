#include "cell/log_groups.h"

#include <vector>

#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include "base/actor_name.h"

namespace quern::internal {

std::string GroupOfPath(std::string path) {
  if (!path.contains(ActorName::kGeneratedMark)) return path;
  std::vector<std::string> names = absl::StrSplit(path, '/');
  for (std::string& name : names) {
    if (name.starts_with(ActorName::kGeneratedMark)) name = "$..";
  }
  return absl::StrJoin(names, "/");
}

}  // namespace quern::internal
