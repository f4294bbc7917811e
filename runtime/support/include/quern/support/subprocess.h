// A Subprocess is a program that this process has started. It begins with empty input, with the
// default action for every signal but a SIGHUP that nohup ignores, and with no descriptors above 2
// except those that it is given.
//
//   const auto child = Subprocess::Start({.command = {"/bin/ls"}, .capture = Capture::kPipe});
//   if (child == nullptr) return absl::ErrnoToStatus(errno, "run ls");
//   child->AwaitEnd(1s);
//   for (const std::string& line : child->ReadLines()) ..
//
// It links only the standard library, because the benchmarks of other actor libraries compile it too.
//
// For a single thread. Unless the child is detached, the kernel kills it when the thread that started
// it ends.

#ifndef QUERN_SUPPORT_SUBPROCESS_H_
#define QUERN_SUPPORT_SUBPROCESS_H_

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "quern/support/fd.h"
#include "quern/support/watched_process.h"

namespace quern::support {

class Subprocess : public WatchedProcess {
 public:
  enum class Group : uint8_t {
    kOwn,  // Ctrl-C reaches only the parent, which can then stop its children gracefully
    kOfParent,
    kDetached,  // in its own session and in "/"; it outlives this object and this process
  };

  // The way by which standard output and error reach ReadLines().
  enum class Capture : uint8_t {
    kNone,
    kPipe,
    kTerminal,  // if one is available; the C library holds output to a pipe back
  };

  struct Descriptor {
    int in_parent;
    int in_child;
  };

  struct Options {
    std::vector<std::string> command;  // the path of the program, and its arguments
    bool search_path = false;          // finds the program as a shell does
    std::optional<std::vector<std::string>> environment = {};  // NAME=VALUE; none: inherited
    std::vector<Descriptor> descriptors = {};                  // may replace the standard streams
    Group group = Group::kOwn;
    Capture capture = Capture::kNone;
    size_t line_bytes_max = 4096;    // a longer line is split
    bool has_private_files = false;  // other users cannot read the files that it creates
  };

  // Returns when the program runs. Returns null and sets errno if a step fails, exec included.
  static std::unique_ptr<Subprocess> Start(const Options& options);

  // Kills the child and waits for its end, unless it is detached.
  ~Subprocess();
  Subprocess(const Subprocess&) = delete;
  Subprocess& operator=(const Subprocess&) = delete;

  // Waits for the end of the child. Afterwards its id may be reused. Idempotent. Blocks the thread.
  ProcessEnd Reap();

  // Returns some of the lines that have arrived. After the end of the child it returns all that are
  // left, even an incomplete one. Never blocks.
  std::vector<std::string> ReadLines();

  int output_fd() const { return output_.get(); }  // readable: call ReadLines(); -1 after its end

 private:
  Subprocess(pid_t pid, Fd output, const Options& options);

  const bool is_detached_;
  const size_t line_bytes_max_;
  Fd output_;
  std::string line_;
  std::optional<ProcessEnd> reaped_;
};

// Returns pointers to `words` and a null behind them, as exec takes them.
std::vector<char*> ExecArray(const std::vector<std::string>& words);

}  // namespace quern::support

#endif  // QUERN_SUPPORT_SUBPROCESS_H_
