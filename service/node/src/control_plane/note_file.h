// A note is a small file in a data folder, by which a node recognises its stores after a restart. Several nodes may share
// the folder. Thread-safe.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_NOTE_FILE_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_NOTE_FILE_H_

#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <system_error>

#include "quern/remoting/asio_io.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// Returns nothing if there is no such file. Blocks the thread, and fails as ReadSmallFile().
StatusOr<std::optional<std::string>> ReadNote(const std::string& path);

// Creates the folder if it is missing. A crash leaves the old text or the new one. Blocks the thread.
std::error_code ReplaceFile(const std::filesystem::path& path, const std::string& text);

// Replaces a note on a thread of its own, so that a slow disk delays no caller.
class NoteWriter {
 public:
  struct Options {
    std::string path;
    std::string text;    // that the file has now
    const char* missed;  // what a restart may not notice if the file cannot be written
    Logger& logger;
  };

  static StatusOr<std::unique_ptr<NoteWriter>> Start(Options options);
  // Writes what is pending. Blocks the thread.
  ~NoteWriter();

  // Writes the text after `delay` at the latest, unless a later one replaces it. A failure is logged. Never waits.
  void Keep(std::string text, Duration delay);

 private:
  NoteWriter(Options options, std::unique_ptr<remoting::AsioIo> thread)
      : options_(std::move(options)), thread_(std::move(thread)) {}

  void WritePending();

  // Used by the thread only.
  Options options_;
  std::string pending_ = options_.text;
  bool is_scheduled_ = false;
  bool has_warned_ = false;

  const std::unique_ptr<remoting::AsioIo> thread_;  // last: it uses all members above
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_NOTE_FILE_H_
