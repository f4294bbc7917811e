#include "control_plane/replace_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <utility>

#include "quern/support/fd.h"
#include "quern/support/private_files.h"

namespace quern::internal {

std::error_code ReplaceFile(const std::filesystem::path& path, const std::string& text) {
  std::error_code error = support::CreatePrivateFolder(path.parent_path());
  if (error) return error;
  std::string fresh = path.string() + ".XXXXXX";
  const support::Fd file(::mkostemp(fresh.data(), O_CLOEXEC));
  if (!file.valid()) return {errno, std::generic_category()};
  errno = ENOSPC;  // for a short write
  if (std::cmp_equal(::write(file.get(), text.data(), text.size()), text.size()) &&
      ::fsync(file.get()) == 0 && ::rename(fresh.c_str(), path.c_str()) == 0) {
    return {};
  }
  error = {errno, std::generic_category()};
  ::unlink(fresh.c_str());
  return error;
}

}  // namespace quern::internal
