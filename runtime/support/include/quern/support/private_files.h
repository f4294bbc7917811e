// Keeps stored data from the other users of the machine: folders get the mode 0700, and files 0600.
// Thread-safe; the functions block the thread.

#ifndef QUERN_SUPPORT_PRIVATE_FILES_H_
#define QUERN_SUPPORT_PRIVATE_FILES_H_

#include <sys/types.h>

#include <string>
#include <system_error>

#include "quern/runtime/status.h"

namespace quern::support {

inline constexpr mode_t kPrivateFileMode = 0600;

// Creates the folder and its parents, as far as they are missing.
std::error_code CreatePrivateFolder(const std::string& folder);

// Takes all rights of the group and of others from a file, or from a folder and its contents. A missing
// path is no error.
//   PERMISSION_DENIED  A file stays open to all users. The message has the command that closes it.
Status MakePrivate(const std::string& path);

// Calls MakePrivate() for Quern's files in a data folder, and closes the folder itself. A folder that also
// offers files of other programs to other users, such as /tmp or a checkout, keeps its mode.
Status ProtectDataFolder(const std::string& folder);

}  // namespace quern::support

#endif  // QUERN_SUPPORT_PRIVATE_FILES_H_
