#include "state/spool.h"

#include <fcntl.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <string>
#include <system_error>

namespace quern::internal {
namespace {

constexpr size_t kSpooledInMemoryMax = 16 << 20;
constexpr size_t kSpoolPieceBytes = 64 << 10;

Status CannotSpool() {
  return absl::ResourceExhaustedError(
      "import states: cannot keep a copy of the input: set TMPDIR to a writable folder with enough "
      "space");
}

}  // namespace

Status Spool::Settle() {
  if (!stream_) return CannotSpool();
  if (file_.is_open() || memory_.view().size() <= kSpooledInMemoryMax) return absl::OkStatus();
  std::error_code error;
  const std::filesystem::path folder = std::filesystem::temp_directory_path(error);
  if (error) return CannotSpool();
  std::string path = folder / "quern-import-XXXXXX";
  const int created = mkostemp(path.data(), O_CLOEXEC);  // only its owner may read it
  if (created < 0) return CannotSpool();
  file_.open(path, std::ios::in | std::ios::out | std::ios::binary);
  unlink(path.c_str());
  close(created);
  if (!file_.is_open()) return CannotSpool();
  stream_.rdbuf(&file_);
  stream_ << std::move(memory_).str();
  return stream_ ? absl::OkStatus() : CannotSpool();
}

Status Spool::Append(std::istream& in) {
  std::string piece(kSpoolPieceBytes, '\0');
  Status status;
  while (in && status.ok()) {
    in.read(piece.data(), static_cast<std::streamsize>(piece.size()));
    stream_.write(piece.data(), in.gcount());
    status = Settle();
  }
  return status;
}

Status Spool::Rewind() {
  return stream_.flush() && stream_.seekg(0) ? absl::OkStatus() : CannotSpool();
}

}  // namespace quern::internal
