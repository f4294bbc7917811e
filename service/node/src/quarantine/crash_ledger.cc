#include "quarantine/crash_ledger.h"

#include <algorithm>
#include <functional>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/runtime/codec.h"

namespace quern::internal {
namespace {

constexpr size_t kLossesKeptMax = 64;

int64_t SecondOf(WallTime time) { return time.time_since_epoch() / std::chrono::seconds(1); }

bool IsOlder(const CrashEntry& entry, Duration age, WallTime now) {
  return entry.second < SecondOf(now - age);
}

auto OfGrain(GrainId id, std::string release) {
  return [id = std::move(id), release = std::move(release)](const CrashEntry& entry) {
    return entry.site.kind == id.kind && entry.site.key == id.key && entry.release == release;
  };
}

auto OfSite(const CrashSite& site, const std::string& release) {
  return [&](const CrashEntry& entry) { return entry.site == site && entry.release == release; };
}

void ForgetOldCounts(CrashLedger& ledger, WallTime now) {
  for (auto* entries : {&ledger.crashes, &ledger.suspects, &ledger.losses}) {
    std::erase_if(*entries, [now](const auto& entry) { return IsOlder(entry, kCrashMemory, now); });
  }
}

void SetAside(CrashLedger& ledger, CrashEntry verdict) {
  const auto is_its = OfGrain(verdict.site.id(), verdict.release);
  std::erase_if(ledger.crashes, is_its);
  std::erase_if(ledger.suspects, is_its);
  if (std::ranges::none_of(ledger.quarantined, is_its))
    ledger.quarantined.push_back(std::move(verdict));
}

}  // namespace

CrashLedger CrashLedger::Parse(const std::string& bytes) {
  CrashLedger ledger;
  return DerivedCodec<CrashLedger>::Decode(bytes, &ledger).ok() ? ledger : CrashLedger();
}

std::string CrashLedger::Encode(const std::string& release, WallTime now) {
  ForgetOldCounts(*this, now);
  std::erase_if(quarantined, [&](const CrashEntry& entry) {
    return entry.release != release && IsOlder(entry, kOtherReleaseMemory, now);
  });
  if (losses.size() > kLossesKeptMax) losses.erase(losses.begin(), losses.end() - kLossesKeptMax);
  // The least evidence goes first. Among equals, the oldest entries are at the end.
  std::ranges::stable_sort(suspects, std::greater(), [](const CrashEntry& entry) {
    return std::pair(entry.count, entry.second);
  });
  for (;;) {
    std::string bytes;
    DerivedCodec<CrashLedger>::Encode(*this, &bytes);
    if (bytes.size() <= kCrashRecordBytesMax) return bytes;
    if (suspects.size() > 1) {
      suspects.resize(suspects.size() / 2);
      continue;
    }
    auto& longest = crashes.size() > quarantined.size() ? crashes : quarantined;
    if (longest.empty()) return bytes;
    longest.erase(longest.begin());
  }
}

void CrashLedger::AddCrash(CrashEntry crash, WallTime now) {
  ForgetOldCounts(*this, now);
  if (std::ranges::count(crashes, crash.source, &CrashEntry::source) > 0) return;
  crash.second = SecondOf(now);
  crash.count = 1 + std::ranges::count_if(crashes, OfGrain(crash.site.id(), crash.release));
  if (crash.count >= kCrashesBeforeQuarantine) return SetAside(*this, std::move(crash));
  crashes.push_back(std::move(crash));
}

// Any of several grains may have ended the process. So they only become suspects, which run one at a time.
void CrashLedger::AddLoss(const ProcessRecord& lost, const std::string& source, WallTime now) {
  ForgetOldCounts(*this, now);
  if (std::ranges::count(losses, source, &CrashEntry::source) > 0) return;
  losses.push_back({.source = source, .second = SecondOf(now)});
  for (const TrialMark& trial : lost.trials) {
    auto suspect = std::ranges::find_if(suspects, OfSite(trial.site, lost.release));
    if (suspect == suspects.end()) {
      suspect = suspects.insert(suspect, {trial.site, lost.release, "a kill or an exit"});
    }
    if (suspect->count == 0 || trial.is_suspect || lost.trials.size() == 1) ++suspect->count;
    suspect->second = SecondOf(now);
    if (suspect->count >= kFailedTrialsBeforeQuarantine) SetAside(*this, *suspect);
  }
}

void CrashLedger::Acquit(const CrashSite& site, const std::string& release) {
  std::erase_if(suspects, OfSite(site, release));
}

bool CrashLedger::Free(const GrainId& id) {
  const auto is_its = [&id](const CrashEntry& entry) { return entry.site.id() == id; };
  std::erase_if(crashes, is_its);
  std::erase_if(suspects, is_its);
  return std::erase_if(quarantined, is_its) > 0;
}

Quarantine::Grains CrashLedger::Quarantined(const std::string& release) const {
  Quarantine::Grains grains;
  for (const CrashEntry& entry : quarantined) {
    if (entry.release != release || !MayBeQuarantined(entry.site.kind)) continue;
    const std::string& step = entry.site.step;
    grains[entry.site.id()] =
        absl::StrCat("it has ended its process ", entry.count, " times (", entry.cause, ", ",
                     step.empty() ? "outside of its handlers" : "handling " + step, ")");
  }
  return grains;
}

bool CrashLedger::Suspects(const CrashSite& site, const std::string& release) const {
  return std::ranges::any_of(suspects, OfSite(site, release));
}

WallTime CrashLedger::TrialsUntil() const {
  if (losses.size() < kLossesBeforeTrials) return WallTime();
  const int64_t second = losses[losses.size() - kLossesBeforeTrials].second;
  return WallTime(std::chrono::seconds(std::clamp<int64_t>(second, 0, UINT32_MAX))) + kCrashMemory;
}

}  // namespace quern::internal
