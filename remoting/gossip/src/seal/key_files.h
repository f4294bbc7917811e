// The sources of a member's keys: a key file that may change, or passphrases. Each object has one
// owner.

#ifndef QUERN_GOSSIP_SRC_SEAL_KEY_FILES_H_
#define QUERN_GOSSIP_SRC_SEAL_KEY_FILES_H_

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/remoting/internal/reloaded.h"
#include "quern/runtime/status.h"
#include "quern/support/fd.h"
#include "seal/crypto.h"

namespace quern::gossip {

// A key file that is read again when it has changed.
class WatchedKeyFile {
 public:
  explicit WatchedKeyFile(std::string path) : path_(std::move(path)) {}

  // Returns the keys of nodes, or why there are none. Returns nothing if the file is as it was at the
  // last call.
  std::optional<StatusOr<std::vector<Secret>>> ReadIfChanged();

 private:
  const std::string path_;
  std::optional<remoting::FileStamp> stamp_;
};

// A key file in memory (memfd_create(2)) with the keys of passphrases. Connections and datagrams read
// it like any other, and no secret reaches a disk.
class PassphraseKeyFile {
 public:
  // Fails as KeyTextOf(), or with RESOURCE_EXHAUSTED if no file descriptor is available.
  static StatusOr<std::unique_ptr<PassphraseKeyFile>> Make(std::span<const std::string> passphrases,
                                                           std::string_view cluster);

  explicit PassphraseKeyFile(int fd) : fd_(fd) {}

  std::string path() const { return "/proc/self/fd/" + std::to_string(fd_.get()); }

 private:
  const support::Fd fd_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SEAL_KEY_FILES_H_
