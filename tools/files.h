// Whole files, read and replaced.

#ifndef QUERN_TOOLS_FILES_H_
#define QUERN_TOOLS_FILES_H_

#include <sys/types.h>

#include <cstddef>
#include <string>
#include <string_view>

#include "quern/runtime/internal/fd.h"
#include "quern/runtime/status.h"

namespace quern::tools {

inline constexpr size_t kFileBytesMax = 1u << 20;
inline constexpr mode_t kSecretMode = 0600;
inline constexpr mode_t kPublicMode = 0644;

// Returns the contents of a file.
//   NOT_FOUND         There is no such file.
//   INVALID_ARGUMENT  It is larger than kFileBytesMax, so it is another file than was meant.
//   other codes       The system's error.
StatusOr<std::string> ReadFile(const std::string& path);

// Replaces a file, or creates it. Readers see the old contents or the new ones, also after a power
// cut. A link is followed. The owner of the file stays, and so do the users and groups that its
// access control list names; its mode becomes `mode`.
//   FAILED_PRECONDITION  The file is a mount point.
//   other codes          The system's error.
Status WriteFile(const std::string& path, std::string_view text, mode_t mode);

// Keeps other runs of this program from changing the files beside `path` while it lives. It locks the
// folder, because WriteFile() replaces a file. A folder that cannot be opened or locked stays unlocked.
class FolderLock {
 public:
  explicit FolderLock(const std::string& path);

 private:
  quern::internal::Fd fd_;
};

// Returns the error `status` with the file that it is about.
Status InFile(const std::string& path, const Status& status);

// Returns the permission bits of a file, such as 0600; 0 if there is no such file.
mode_t ModeOf(const std::string& path);

// Returns true if the file has an access control list.
bool HasAcl(const std::string& path);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_FILES_H_
