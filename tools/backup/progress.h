// A Progress shows on standard error how far a step has come: on a terminal in one line that it redraws
// and finally erases, and otherwise in a line every few seconds. For a single thread.

#ifndef QUERN_TOOLS_BACKUP_PROGRESS_H_
#define QUERN_TOOLS_BACKUP_PROGRESS_H_

#include <cstddef>
#include <string>

#include "quern/runtime/clock.h"

namespace quern::tools {

class Progress {
 public:
  // `total` is the number of records, or 0 if that is unknown.
  explicit Progress(std::string step, size_t total = 0);
  ~Progress();
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;

  // Counts one record.
  void Add(size_t bytes);

 private:
  const std::string step_;
  const size_t total_;
  const bool redraws_;
  Time next_line_;
  size_t records_ = 0;
  size_t bytes_ = 0;
};

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_PROGRESS_H_
