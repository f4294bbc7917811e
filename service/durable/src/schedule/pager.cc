#include "schedule/pager.h"

#include <algorithm>
#include <utility>

namespace quern::schedule {
namespace {

constexpr size_t kPagesPerTurn = 64;      // so that requests do not wait for long
constexpr size_t kNewPagesPerUnload = 8;  // they share a write of the index
static_assert(kImportCheckEvery < kScheduleLoadAhead);

Status AsPagingError(const Status& status) {
  if (status.ok() || absl::IsDataLoss(status) || absl::IsFailedPrecondition(status)) return status;
  return WithReason(absl::UnavailableError(status.message()), Reason::kStorageUnavailable);
}

}  // namespace

Status Pager::Open(uint32_t count, const Forwarder* forwarder) {
  forwarder_ = forwarder;
  if (forwarder != nullptr) ask_homes_at_ = TimeAfter(clock_.Now(), kImportCheckEvery);
  unchecked_ = count;
  StatusOr<PageSummaries> index = store_.Open(count);
  if (!index.ok() || count == 0) return index.status();
  if (Status first = table_.Load(store_.first_page(), clock_.WallNow()); !first.ok()) return first;
  // A time zone that this node lacks is reported now, and not when its tick is due.
  const auto is_known = [](const Timing& timing) { return Recurrence::Of(timing).ok(); };
  PageNumbers needed;
  for (uint32_t number = 1; number < count; ++number) {
    const auto found = index->find(number);
    if (found != index->end() && WallTimeOf(found->second.due) > LoadHorizon() &&
        std::ranges::all_of(found->second.zones, is_known)) {
      table_.Unload(number, std::move(found->second));
    } else {
      needed.push_back(number);
    }
  }
  return Read(needed, kSchedulePageStay);
}

Status Pager::Read(std::span<const uint32_t> pages, Duration stay) {
  StatusOr<std::vector<Page>> read = store_.Claim(pages);
  Status status = read.status();
  for (size_t i = 0; status.ok() && i < pages.size(); ++i) {
    status = table_.Load(pages[i], std::move((*read)[i]), clock_.WallNow());
    stays_[pages[i]] = TimeAfter(clock_.Now(), stay);
  }
  return status;
}

Status Pager::Load(PageNumbers pages, Duration stay) {
  std::erase_if(pages, [this](uint32_t page) { return !table_.cold().contains(page); });
  std::ranges::sort(pages);
  pages.erase(std::unique(pages.begin(), pages.end()), pages.end());
  return AsPagingError(Read(pages, stay));
}

Status Pager::MakeRoom(size_t count) {
  while (const std::optional<uint32_t> page = table_.PageToReuse(count)) {
    if (Status loaded = Load({*page}); !loaded.ok()) return loaded;
  }
  return absl::OkStatus();
}

// A summary shows that a kind has become global. A new home rule may concern single grains, so each page is
// also looked at once, slowly.
Status Pager::LoadDue() {
  PageNumbers pages = table_.cold().DueBy(LoadHorizon(), kPagesPerTurn);
  if (clock_.Now() >= ask_homes_at_) {
    ask_homes_at_ = TimeAfter(clock_.Now(), kImportCheckEvery);
    const auto concerns = [this](const ScheduleId& id) { return ConcernsHomes(id); };
    for (const auto& [number, summary] : table_.cold().summaries()) {
      if (std::ranges::any_of(summary.kinds, concerns)) pages.push_back(number);
    }
    if (unchecked_ > 0) pages.push_back(--unchecked_);
  }
  return Load(std::move(pages));
}

void Pager::OnChanged(uint32_t page) {
  const auto stay = stays_.find(page);
  if (stay != stays_.end()) stay->second = TimeAfter(clock_.Now(), kSchedulePageStay);
}

Status Pager::UnloadIdle() {
  if (!IsTimeToUnload()) return absl::OkStatus();
  const Time now = clock_.Now();
  const WallTime until = WallTimeAfter(clock_.WallNow(), kScheduleUnloadAhead);
  const auto concerns = [this](const Entry& entry) { return ConcernsHomes(entry.id); };
  std::erase_if(stays_, [now](const auto& stay) { return stay.second <= now; });
  PageSummaries idle;
  int64_t latest_sent = 0;
  for (uint32_t number = 1; number < table_.page_count() && idle.size() < kPagesPerTurn; ++number) {
    if (table_.cold().contains(number) || stays_.contains(number) || table_.IsBeingFilled(number)) {
      continue;
    }
    const std::optional<Page> page = table_.IdlePage(number, until);
    if (page.has_value() && std::ranges::none_of(page->entries, concerns)) {
      PageSummary& summary = idle.emplace(number, SummaryOf(*page)).first->second;
      summary.made = Nanoseconds(clock_.WallNow());
      if (forwarder_ != nullptr) forwarder_->ShowStrays(*page, summary);
      latest_sent = page->latest_sent;
    } else {
      stays_[number] = TimeAfter(now, kSchedulePageStay);
    }
  }
  const Status indexed = idle.empty() ? absl::OkStatus() : store_.Index(idle, latest_sent);
  if (!indexed.ok()) return AsPagingError(indexed);
  for (auto& [number, summary] : idle) table_.Unload(number, std::move(summary));
  unload_at_ = idle.size() == kPagesPerTurn ? now : TimeAfter(now, kImportCheckEvery);
  pages_kept_ = pages_in_memory();
  return absl::OkStatus();
}

bool Pager::has_work() const {
  return IsTimeToUnload() || !table_.cold().DueBy(LoadHorizon(), 1).empty();
}

bool Pager::IsTimeToUnload() const {
  return store_.has_index() &&
         (clock_.Now() >= unload_at_ || pages_in_memory() >= pages_kept_ + kNewPagesPerUnload);
}

bool Pager::ConcernsHomes(const ScheduleId& id) const {
  return forwarder_ != nullptr && forwarder_->Concerns(id.receiver());
}

}  // namespace quern::schedule
