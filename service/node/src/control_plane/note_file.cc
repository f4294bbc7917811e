#include "control_plane/note_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <utility>

#include "quern/support/fd.h"
#include "quern/support/private_files.h"

#include "options/text_file.h"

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

StatusOr<std::optional<std::string>> ReadNote(const std::string& path) {
  if (std::error_code ignored; !std::filesystem::exists(path, ignored)) return std::nullopt;
  return ReadSmallFile(path);
}

StatusOr<std::unique_ptr<NoteWriter>> NoteWriter::Start(Options options) {
  auto thread = remoting::AsioIo::Start({.name = "quern-note", .spin = Duration::zero()});
  if (!thread.ok()) return thread.status();
  return std::unique_ptr<NoteWriter>(new NoteWriter(std::move(options), *std::move(thread)));
}

NoteWriter::~NoteWriter() {
  thread_->Run([this] { WritePending(); });
  thread_->Stop();
}

void NoteWriter::Keep(std::string text, Duration delay) {
  thread_->Post([this, text = std::move(text), delay] {
    pending_ = text;
    // Texts that have queued up share one write.
    if (delay == Duration::zero()) return thread_->Post([this] { WritePending(); });
    if (std::exchange(is_scheduled_, true)) return;
    thread_->PostAfter(delay, [this] {
      is_scheduled_ = false;
      WritePending();
    });
  });
}

void NoteWriter::WritePending() {
  if (pending_ == options_.text) return;
  const std::error_code error = ReplaceFile(options_.path, pending_);
  if (!error) options_.text = pending_;
  if (std::exchange(has_warned_, bool(error)) || !error) return;
  options_.logger.Log(LogLevel::kWarn,
                      std::string("cannot write to the data folder, so a restart may not notice ") +
                          options_.missed,
                      {{"path", options_.path}, {"why", error.message()}});
}

}  // namespace quern::internal
