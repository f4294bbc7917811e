#include "tools/backup/progress.h"

#include <unistd.h>

#include <iostream>
#include <utility>

#include "tools/output/terminal.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

constexpr Duration kRedrawEvery = std::chrono::milliseconds(200);
constexpr Duration kProgressLineEvery = std::chrono::seconds(5);
constexpr char kEraseLine[] = "\r\x1b[K";

}  // namespace

Progress::Progress(std::string step, size_t total)
    : step_(std::move(step)),
      total_(total),
      redraws_(Terminal::Of(STDERR_FILENO).redraws),
      next_line_(TimeAfter(SystemClock().Now(), redraws_ ? Duration::zero() : kProgressLineEvery)) {
}

Progress::~Progress() {
  if (redraws_ && records_ > 0) std::cerr << kEraseLine;
}

void Progress::Add(size_t bytes) {
  ++records_;
  bytes_ += bytes;
  const Time now = SystemClock().Now();
  if (now < next_line_) return;
  next_line_ = TimeAfter(now, redraws_ ? kRedrawEvery : kProgressLineEvery);
  std::string line = step_ + ": " + CountText(static_cast<double>(records_), "record") + ", " +
                     BytesText(static_cast<double>(bytes_));
  if (total_ >= records_) line += ", " + std::to_string(100 * records_ / total_) + "%";
  std::cerr << (redraws_ ? kEraseLine + line : line + "\n");
}

}  // namespace quern::tools
