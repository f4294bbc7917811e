// The CrashLedger of a cluster counts the ends of its processes, and decides which grains are in
// quarantine (docs/internals/cluster.md). All structs here are stored, so fields are only appended.
//
// Values without I/O.

#ifndef QUERN_NODE_SRC_QUARANTINE_CRASH_LEDGER_H_
#define QUERN_NODE_SRC_QUARANTINE_CRASH_LEDGER_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/quarantine.h"

namespace quern::internal {

// Crashes and lost processes count for this long. Supervisors pause for up to five minutes between starts.
inline constexpr Duration kCrashMemory = std::chrono::minutes(30);
// A wild write can crash an innocent grain, so one crash proves nothing.
inline constexpr int64_t kCrashesBeforeQuarantine = 3;
// After so many processes have ended without a note, the nodes hold trials.
inline constexpr size_t kLossesBeforeTrials = 2;
inline constexpr int64_t kFailedTrialsBeforeQuarantine = 4;  // in a row
// The quarantine under another release is kept for this long, for a rollback.
inline constexpr Duration kOtherReleaseMemory = std::chrono::hours(24 * 7);
inline constexpr size_t kCrashRecordBytesMax = size_t{128} << 10;

// One step of a grain.
struct CrashSite {
  std::string kind = {};
  std::string key = {};
  std::string step = {};

  GrainId id() const { return {kind, key}; }
  size_t bytes() const { return kind.size() + key.size() + step.size(); }
  bool operator==(const CrashSite&) const = default;
};

struct TrialMark {
  CrashSite site = {};
  bool is_suspect = false;  // a process runs one suspect at a time
};

// The record that a process keeps from its join to its orderly stop.
struct ProcessRecord {
  std::string process = {};  // a random name
  std::string node = {};
  uint64_t store_id = 0;
  uint64_t incarnation = 0;
  std::string release = {};
  std::vector<TrialMark> trials = {};
};

struct CrashEntry {
  CrashSite site = {};
  std::string release = {};
  std::string cause = {};   // such as "SIGSEGV"
  std::string source = {};  // names the event, so that a repeated write counts it once
  int64_t second = 0;       // since 1970
  int64_t count = 0;
};

struct CrashLedger {
  // Returns an empty ledger for damaged bytes, which costs a few further crashes.
  static CrashLedger Parse(const std::string& bytes);
  // Drops what is too old or too much, and returns the bytes. `release` is that of this program.
  std::string Encode(const std::string& release, WallTime now);

  // Counts a crash that has named its grain. The entry has no time and no count yet.
  void AddCrash(CrashEntry crash, WallTime now);
  // Counts a process that has ended without a note, and the trials that it was holding.
  void AddLoss(const ProcessRecord& lost, const std::string& source, WallTime now);
  void Acquit(const CrashSite& site, const std::string& release);
  // Returns false if the grain is in quarantine under no release.
  bool Free(const GrainId& id);

  Quarantine::Grains Quarantined(const std::string& release) const;
  bool Suspects(const CrashSite& site, const std::string& release) const;
  // Returns the time until which the nodes hold trials.
  WallTime TrialsUntil() const;

  std::vector<CrashEntry> quarantined = {};
  std::vector<CrashEntry> crashes = {};
  std::vector<CrashEntry> suspects = {};
  std::vector<CrashEntry> losses = {};  // without a site
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_QUARANTINE_CRASH_LEDGER_H_
