// A TrialBoard has the trials of one process, and says which of them its record lists. Suspects are
// listed one at a time, so that a kill names one of them. A state machine without I/O. Owner only.

#ifndef QUERN_NODE_SRC_QUARANTINE_TRIAL_BOARD_H_
#define QUERN_NODE_SRC_QUARANTINE_TRIAL_BOARD_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "quarantine/crash_ledger.h"

namespace quern::internal {

inline constexpr size_t kTrialsListedMax = 256;

class TrialBoard {
 public:
  using Callbacks = std::vector<CrashKeeper::Stored>;

  uint64_t Begin(CrashSite site, CrashKeeper::Stored stored) {
    trials_[++last_number_] = {{std::move(site)}, std::move(stored)};
    return last_number_;
  }

  // Removes a trial, and returns its site.
  CrashSite End(uint64_t number) {
    auto ended = trials_.extract(number);
    if (ended.empty()) return {};
    has_changes_ |= ended.mapped().is_listed;
    return std::move(ended.mapped().mark.site);
  }

  // Lists the waiting trials that fit, and returns their callbacks.
  Callbacks Admit(const CrashLedger& ledger, const std::string& release) {
    size_t count = 0;
    size_t bytes = 0;
    bool has_suspect = false;
    const auto add = [&](const TrialMark& mark) {
      ++count;
      bytes += mark.site.bytes();
      has_suspect |= mark.is_suspect;
    };
    for (const TrialMark& mark : Listed()) add(mark);
    Callbacks admitted;
    for (auto& [number, trial] : trials_) {
      if (count >= kTrialsListedMax || bytes >= kCrashRecordBytesMax / 2) break;
      if (trial.is_listed || trial.stored == nullptr) continue;
      trial.mark.is_suspect = ledger.Suspects(trial.mark.site, release);
      if (trial.mark.is_suspect && has_suspect) continue;
      add(trial.mark);
      trial.is_listed = has_changes_ = true;
      admitted.push_back(std::exchange(trial.stored, nullptr));
    }
    return admitted;
  }

  // Returns the callbacks of all waiting trials, which then run unlisted.
  Callbacks Waive() {
    Callbacks waived;
    for (auto& [number, trial] : trials_) {
      if (trial.stored != nullptr) waived.push_back(std::exchange(trial.stored, nullptr));
    }
    return waived;
  }

  std::vector<TrialMark> Listed() const {
    std::vector<TrialMark> marks;
    for (const auto& [number, trial] : trials_) {
      if (trial.is_listed) marks.push_back(trial.mark);
    }
    return marks;
  }

  // Returns true if Listed() has changed since the last call.
  bool TakeChanges() { return std::exchange(has_changes_, false); }

 private:
  struct Entry {
    TrialMark mark;
    CrashKeeper::Stored stored;  // null once it was returned
    bool is_listed = false;
  };

  std::map<uint64_t, Entry> trials_;
  uint64_t last_number_ = 0;
  bool has_changes_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_QUARANTINE_TRIAL_BOARD_H_
