// A value that is made from files, and made again when one of them has changed. Owner only.

#ifndef QUERN_REMOTING_INTERNAL_RELOADED_H_
#define QUERN_REMOTING_INTERNAL_RELOADED_H_

#include <sys/stat.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quern/runtime/status.h"

namespace quern::remoting {

// Identifies the contents of a file. All fields are 0 if there is no such file.
struct FileStamp {
  static FileStamp Of(const std::string& file) {
    struct stat info{};
    if (file.empty() || ::stat(file.c_str(), &info) != 0) return {};
    return {info.st_ino, info.st_size, info.st_ctim.tv_sec, info.st_ctim.tv_nsec};
  }
  bool operator==(const FileStamp&) const = default;

  ino_t inode = 0;
  off_t bytes = 0;
  int64_t changed_s = 0;
  int64_t changed_ns = 0;
};

template <typename T>
class Reloaded {
 public:
  using Load = std::function<StatusOr<std::unique_ptr<T>>()>;

  Reloaded(std::vector<std::string> files, Load load)
      : files_(std::move(files)), load_(std::move(load)) {}

  // Loads the value unless it is up to date. After a failure the previous one stays.
  Status Refresh() {
    std::vector<FileStamp> stamps;  // first, so that no change is missed
    for (const std::string& file : files_) stamps.push_back(FileStamp::Of(file));
    if (value_ != nullptr && stamps == stamps_) return absl::OkStatus();
    StatusOr<std::unique_ptr<T>> loaded = load_();
    if (!loaded.ok()) return loaded.status();
    value_ = *std::move(loaded);
    stamps_ = std::move(stamps);
    return absl::OkStatus();
  }

  // Needs a Refresh() that has succeeded.
  const T* operator->() const { return value_.get(); }

 private:
  const std::vector<std::string> files_;
  const Load load_;
  std::vector<FileStamp> stamps_;
  std::unique_ptr<T> value_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_INTERNAL_RELOADED_H_
