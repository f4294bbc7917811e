#include "tools/backup/backup_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <istream>
#include <ostream>
#include <streambuf>
#include <string_view>
#include <vector>

#include "quern/runtime/random.h"
#include "state/export_format.h"
#include "tools/files.h"

namespace quern::tools {
namespace {

using quern::internal::Fd;

constexpr size_t kFileBufferBytes = 256 << 10;

// Reads or writes a file from its beginning, and keeps the reason of a failure, which a stream would lose.
class FileBuffer final : public std::streambuf {
 public:
  explicit FileBuffer(int fd) : fd_(fd) { setp(bytes_.data(), bytes_.data() + bytes_.size()); }

  int error() const { return error_; }

 private:
  int_type underflow() override {
    const ssize_t count = TEMP_FAILURE_RETRY(pread(fd_, bytes_.data(), bytes_.size(), offset_));
    if (count < 0) error_ = errno;
    if (count <= 0) return traits_type::eof();
    offset_ += count;
    setg(bytes_.data(), bytes_.data(), bytes_.data() + count);
    return traits_type::to_int_type(bytes_.front());
  }

  int_type overflow(int_type next) override {
    if (sync() != 0) return traits_type::eof();
    return next == traits_type::eof() ? 0 : sputc(traits_type::to_char_type(next));
  }

  int sync() override {
    for (const char* rest = pbase(); rest < pptr() && error_ == 0;) {
      const auto size = static_cast<size_t>(pptr() - rest);
      const ssize_t count = TEMP_FAILURE_RETRY(pwrite(fd_, rest, size, offset_));
      if (count < 0) {
        error_ = errno;
      } else {
        rest += count;
        offset_ += count;
      }
    }
    setp(bytes_.data(), bytes_.data() + bytes_.size());
    return error_ == 0 ? 0 : -1;
  }

  const int fd_;
  std::vector<char> bytes_ = std::vector<char>(kFileBufferBytes);
  off_t offset_ = 0;
  int error_ = 0;
};

std::string FolderOf(const std::string& path) {
  return (std::filesystem::path(path).parent_path() / ".").string();
}

// Some file systems, such as NFS, lack O_TMPFILE (open(2)).
StatusOr<Fd> OpenUnnamed(const std::string& folder, const std::string& shown) {
  Fd fd(open(folder.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, kSecretMode));
  if (!fd.valid() && errno == EOPNOTSUPP) {
    std::string name = folder + "/quern-backup.XXXXXX";
    fd = Fd(mkostemp(name.data(), O_CLOEXEC));
    if (fd.valid()) unlink(name.c_str());
  }
  if (!fd.valid()) return absl::ErrnoToStatus(errno, "cannot write " + shown);
  return fd;
}

// Gives an open file a name that does not exist yet, and returns 0 or errno. Only a file from O_TMPFILE can
// be linked, so any other is copied.
int LinkOrCopy(int fd, const std::string& name) {
  const std::string self = "/proc/self/fd/" + std::to_string(fd);
  if (linkat(AT_FDCWD, self.c_str(), AT_FDCWD, name.c_str(), AT_SYMLINK_FOLLOW) == 0) return 0;
  const Fd copy(open(name.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, kSecretMode));
  if (!copy.valid()) return errno;
  FileBuffer from(fd);
  FileBuffer to(copy.get());
  (std::ostream(&to) << &from).flush();
  if (from.error() != 0 || to.error() != 0) return from.error() != 0 ? from.error() : to.error();
  return fsync(copy.get()) == 0 ? 0 : errno;
}

// Returns the end of a sentence about a file whose header is not that of a known backup. The signatures
// are those of gzip (RFC 1952) and zstd (RFC 8878).
const char* WhyUnreadable(int fd) {
  const std::string_view magic = quern::internal::kExportMagic;
  std::string start(magic.size() + sizeof(uint64_t), '\0');
  start.resize(static_cast<size_t>(std::max<ssize_t>(pread(fd, start.data(), start.size(), 0), 0)));
  if (start.empty()) return " is no backup: it is empty";
  if (start.starts_with("\x1f\x8b") || start.starts_with("\x28\xb5\x2f\xfd")) {
    return " is compressed: unpack it first";
  }
  if (!magic.starts_with(std::string_view(start).substr(0, magic.size()))) return " is no backup";
  return start.size() < magic.size() + sizeof(uint64_t) ? " is cut off: use another backup"
                                                        : " needs a newer version of Quern";
}

}  // namespace

StatusOr<BackupFile> BackupFile::Open(const std::string& path) {
  Fd fd(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  struct stat file = {};
  if (!fd.valid() || fstat(fd.get(), &file) != 0) return absl::ErrnoToStatus(errno, path);
  if (S_ISREG(file.st_mode)) return BackupFile(path, std::move(fd));
  return absl::InvalidArgumentError(path + " is not a regular file, so it cannot be read twice");
}

StatusOr<BackupFile> BackupFile::Create(const std::string& path) {
  std::string target = path;
  if (struct stat old = {}; stat(path.c_str(), &old) == 0) {
    std::string start(quern::internal::kExportMagic.size(), '\0');
    if (S_ISREG(old.st_mode)) std::ifstream(path).read(start.data(), std::ssize(start));
    if (!S_ISREG(old.st_mode) || (old.st_size > 0 && start != quern::internal::kExportMagic)) {
      return absl::FailedPreconditionError(path + " exists, and is no backup: name another file");
    }
    std::error_code error;
    if (std::filesystem::is_symlink(path, error)) target = std::filesystem::canonical(path, error);
  }
  StatusOr<Fd> fd = OpenUnnamed(FolderOf(target), path);
  if (!fd.ok()) return fd.status();
  return BackupFile(target, *std::move(fd));
}

StatusOr<BackupFile> BackupFile::CreateTemporary() {
  const char* const named = std::getenv("TMPDIR");
  const std::string folder = named != nullptr && *named != '\0' ? named : "/var/tmp";
  const std::string shown = "a temporary file in " + folder + " (TMPDIR)";
  StatusOr<Fd> fd = OpenUnnamed(folder, shown);
  if (!fd.ok()) return fd.status();
  return BackupFile(shown, *std::move(fd));
}

Status BackupFile::Write(const RecordSource& records) {
  (void)std::signal(SIGXFSZ, SIG_IGN);  // a write beyond `ulimit -f` then fails like any other
  FileBuffer buffer(fd_.get());
  std::ostream out(&buffer);
  quern::internal::ExportWriter writer(out, /*has_parts=*/true);
  Status status = records([&writer](const StoredState& record) { return writer.Add(record); });
  if (status.ok()) status = writer.Finish().status();
  int error = buffer.error();
  if (status.ok() && fsync(fd_.get()) != 0) error = errno;
  if (error == 0) return status;
  return absl::ResourceExhaustedError(
      absl::ErrnoToStatus(error, "cannot write " + path_).message());
}

// link(2) replaces no file, so the new one gets another name first.
Status BackupFile::Publish() {
  const std::string fresh = path_ + "." + std::to_string(SystemRandom().Next());
  int error = LinkOrCopy(fd_.get(), fresh);
  if (error == 0 && rename(fresh.c_str(), path_.c_str()) != 0) error = errno;
  if (error != 0) {
    unlink(fresh.c_str());
    return absl::ErrnoToStatus(error, "cannot write " + path_);
  }
  const Fd folder(open(FolderOf(path_).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!folder.valid() || fsync(folder.get()) == 0 || errno == EINVAL) return absl::OkStatus();
  return absl::ErrnoToStatus(errno, "cannot sync the folder of " + path_);
}

Status BackupFile::Read(const RecordVisitor& visit) const {
  FileBuffer buffer(fd_.get());
  std::istream in(&buffer);
  Status visited;
  size_t count = 0;
  const Status read = quern::internal::ReadExport(in, [&](const StoredState& record) {
    ++count;
    return visited = visit(record);
  });
  if (read.ok() && in.peek() != std::istream::traits_type::eof()) {
    return absl::DataLossError(path_ + " continues after the end of its backup: use another file");
  }
  if (read.ok() || !visited.ok()) return read;
  if (buffer.error() != 0) return absl::ErrnoToStatus(buffer.error(), "cannot read " + path_);
  if (!absl::IsDataLoss(read)) return absl::InvalidArgumentError(path_ + WhyUnreadable(fd_.get()));
  return absl::DataLossError(path_ + (in.eof() ? " is cut off" : " is damaged") + " after " +
                             std::to_string(count) + " records: use another backup");
}

}  // namespace quern::tools
